package cluster

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"strings"
	"sync"

	"kith/cert"
	"kith/mtls"
	"kith/node"
	"kith/p2p"
)

// Certificate returns the certificate that the node uses. The error is the reason why changed
// certificate files are not used. Both are nil before Start and if a Transport is set.
func (n *Node) Certificate() (*x509.Certificate, error) {
	r := n.latest()
	if r == nil || r.certs == nil {
		return nil, nil
	}
	return r.certs.Current().Leaf, r.certs.Err()
}

// PeerCertificate returns the certificate of a member, which must not be modified. It is nil for an
// unknown node, for this node itself, and if the Transport has no certificates.
func (n *Node) PeerCertificate(id node.ID) *x509.Certificate {
	r := n.latest()
	if r == nil || id == r.ref.ID {
		return nil
	}
	if p := r.server.Peer(id); p != nil {
		if session, ok := p.Session().(mtls.Certified); ok {
			return session.PeerCertificate()
		}
	}
	return r.gossip.Certificate(id)
}

// A namingTransport has no certificates, but knows the names of the nodes that it authenticates, as that of
// package clustertest does.
type namingTransport interface {
	CallerName(*p2p.Peer) string
}

// callerName returns a port.Mux.CallerName for a transport, or nil if it proves no names.
func callerName(transport p2p.Transport) func(*p2p.Peer) string {
	if t, ok := transport.(namingTransport); ok {
		return t.CallerName
	}
	t, ok := transport.(*mtls.Transport)
	if !ok {
		return nil
	}
	return func(p *p2p.Peer) string {
		if p == nil {
			return t.Credentials.Current().Name
		}
		if s, ok := p.Session().(mtls.Certified); ok {
			return cert.Name(s.PeerCertificate())
		}
		return ""
	}
}

// Reload reads the certificate files now instead of within two seconds. It returns nil if the node
// uses what they contain, otherwise the reason.
func (n *Node) Reload(ctx context.Context) error {
	r, err := n.running()
	if err != nil || r.files == nil {
		return err
	}
	if err := r.files.Reload(ctx); err != nil {
		return err
	}
	return r.certs.Err()
}

// ErrOtherKey means that the certificate files now contain a different key. The node keeps the old
// certificate, because its id cannot change without a restart.
var ErrOtherKey = errors.New("cluster: the certificate files contain a different key; restart the node to use it")

// A certSource is a cert.Source that ignores certificates with a different key.
type certSource struct {
	files *cert.Files
	log   *slog.Logger

	mu       sync.Mutex     // protects the fields below; never held while waiting
	last     *cert.Snapshot // the last one with the right key
	rejected *cert.Snapshot // the newest one, if it has another key
}

func newCertSource(files *cert.Files, log *slog.Logger) *certSource {
	return &certSource{files: files, log: log, last: files.Current()}
}

// Current returns the newest certificates with the right key.
func (s *certSource) Current() *cert.Snapshot {
	now := s.files.Current()
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.ID == s.last.ID {
		s.last, s.rejected = now, nil
		return now
	}
	if s.rejected != now {
		s.rejected = now
		s.log.Error("new certificate files rejected; still using the old ones", "err", ErrOtherKey)
		s.last, _ = s.last.WithLists(now.Trust.Lists()...) // only authorities that last does not trust are rejected
	}
	return s.last
}

// Changed returns a channel that is closed when the files change.
func (s *certSource) Changed() <-chan struct{} { return s.files.Changed() }

// Err returns why the newest certificates are not used, or nil if they are.
func (s *certSource) Err() error {
	s.Current()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rejected != nil {
		return ErrOtherKey
	}
	return s.files.Err()
}

// announceName sends the members the new name if a renewed certificate has one.
func (r *run) announceName() {
	last := r.name
	for {
		changed := r.certs.Changed()
		if now := r.announcedName(r.certs.Current().Name); now != last {
			last = now
			if err := r.gossip.SetName(now); err != nil && r.ctx.Err() == nil {
				r.log.Warn("cannot announce the node's name", "err", err)
			}
		}
		select {
		case <-changed:
		case <-r.ctx.Done():
			return
		}
	}
}

// announcedName shortens a name to the 64 bytes that the gossip allows. Without a name it returns
// the short id.
func (r *run) announcedName(name string) string {
	const maxName = 64
	if len(name) > maxName {
		name = strings.ToValidUTF8(name[:maxName], "")
	}
	return cmp.Or(name, r.ref.ID.Short())
}
