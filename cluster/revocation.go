package cluster

import (
	"cmp"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"kith/cert"
	"kith/cluster/internal/pki"
	"kith/cluster/internal/problem"
	"kith/gossip"
	"kith/internal/deadline"
	"kith/node"
	"kith/p2p"
)

// revocation is the part of a run that spreads revocations.
type revocation struct {
	lists  *pki.Lists  // nil without certificates, or if a custom protocol has the name of its own
	issued *pki.Issued // nil unless the node has lists and is a signer
}

// revocationProtocols returns the protocols with which members exchange revocation lists, and signers
// the certificates that they have issued. It restores the saved lists.
func (r *run) revocationProtocols() (all []p2p.Protocol) {
	if r.certs == nil {
		return nil
	}
	lists := pki.NewLists(r.certs, beside(r.node.statePath(), ".crl"), r.log)
	for _, p := range lists.Protocols() {
		all = append(all, r.unlessCustom(p)...)
	}
	if all == nil {
		return nil
	}
	lists.Restore()
	if r.lists = lists; r.signer == nil {
		return all
	}
	r.issued = &pki.Issued{
		CA: r.signer.CA, Lists: lists, Members: r.changedCertificates(), Log: r.log,
		Source: filepath.Join(filepath.Dir(r.node.CAKey), "issued.pem"), Path: beside(r.node.statePath(), ".issued"),
	}
	r.signer.Renewed = r.issued.Add
	return append(all, r.unlessCustom(r.issued.Protocol())...)
}

func (r *run) startRevocation() {
	if r.lists != nil {
		r.loops.Go(func() { r.lists.Loop(r.ctx) })
		r.loops.Go(r.watchRevocation)
	}
	if r.issued != nil {
		r.loops.Go(func() { r.issued.Loop(r.ctx) })
	}
}

// watchRevocation notes which peers exchange no lists. It also spreads a file ca.crl that revokes this
// node, which cert.Files does not use.
func (r *run) watchRevocation() {
	for spread := error(nil); r.ctx.Err() == nil; deadline.Sleep(r.ctx, deadline.Align(lookInterval)) {
		r.lists.Meet(r.server.Peers(), func(ref node.Ref) bool { return r.living(ref) != nil })
		e, ok := errors.AsType[*cert.FileError](r.listErr())
		if !ok || e == spread || cert.ReasonOf(e) != cert.Revoked {
			continue
		}
		spread = e
		data, errRead := os.ReadFile(e.File)
		lists, errDecode := cert.DecodeLedger(data)
		if err := cmp.Or(errRead, errDecode, r.certs.AddLedger(lists)); err != nil {
			r.log.Warn("revocation list ignored", "file", e.File, "err", err)
		}
	}
}

func (r *run) listErr() error {
	if r.files == nil {
		return nil
	}
	return r.files.ListErr()
}

// living returns a member unless it has failed, left or restarted.
func (r *run) living(ref node.Ref) *gossip.Member {
	if m, ok := r.gossip.Member(ref.ID); ok && m.Ref() == ref && (m.State == gossip.Alive || m.State == gossip.Suspect) {
		return &m
	}
	return nil
}

// changedCertificates returns a function that returns the certificates of this node and of the members
// whose records have changed since its last call.
func (r *run) changedCertificates() func() []*x509.Certificate {
	type version struct {
		node.Ref
		incarnation uint32
	}
	var known map[version]bool
	return func() []*x509.Certificate {
		all, now := []*x509.Certificate{r.certs.Current().Leaf}, make(map[version]bool)
		for _, m := range r.gossip.Members() {
			v := version{m.Ref(), m.Incarnation}
			if now[v] = known[v]; now[v] {
				continue
			}
			if c := r.gossip.Certificate(m.ID); c != nil {
				all, now[v] = append(all, c), true
			}
		}
		known = now
		return all
	}
}

// revocationView returns why revocations may not be in effect everywhere.
func (r *run) revocationView() (v problem.Revocations) {
	if v.FileErr = r.listErr(); r.lists == nil {
		return v
	}
	v.Report, v.Living = r.lists.Report(), r.living
	if r.issued != nil {
		v.SignerErr = r.issued.Err()
	}
	return v
}

// LedgerOf returns what a node knows about a CA, for [cert.Dir.RevokeWith]: its revocation lists, and the
// certificates that it has issued under the given names. These are the certificates of the members, and at
// a node with CAKey also those of absent members and those that other such nodes have issued. The Ledger is
// empty if the node knows nothing about that CA, or has not started.
func LedgerOf(n *Node, ca *x509.Certificate, names ...string) (l cert.Ledger) {
	r := n.latest()
	if r == nil || r.certs == nil {
		return l
	}
	now := r.certs.Current()
	if revocations := now.Trust.RevocationsOf(ca); revocations != nil {
		l.Lists = slices.Clone(revocations.Lists)
	}
	if l.Certs = r.changedCertificates()(); r.issued != nil {
		l.Certs = append(l.Certs, r.issued.Named(names)...)
	}
	l.Certs = slices.DeleteFunc(l.Certs, func(c *x509.Certificate) bool {
		return !slices.Contains(names, cert.Name(c)) || c.CheckSignatureFrom(ca) != nil
	})
	return l
}
