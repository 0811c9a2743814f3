package daemon

import (
	"cmp"
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"iter"
	"log/slog"
	"net/netip"
	"sync/atomic"

	"kith/nat"
	"kith/p2p"
)

// newNAT returns what maps the ports of a node as the key nat of its configuration says, or nil. The
// node's private key lets it get its mappings back after a crash; routers receive nothing from which
// the key could be computed.
func newNAT(method string, privateKey []byte) (p2p.NAT, error) {
	m, err := nat.Parse(cmp.Or(method, "none"))
	if err != nil || m == nil {
		return nil, err
	}
	secret, err := hkdf.Key(sha256.New, privateKey, nil, "kith port mapping", sha256.Size)
	return m.WithSecret(secret), err
}

// A loggedNAT logs why a port is not mapped, but only once until one is mapped again. A cluster.Node
// does this itself.
type loggedNAT struct {
	p2p.NAT
	log    *slog.Logger
	logged atomic.Bool
}

func (n *loggedNAT) Map(ctx context.Context, proto string, port uint16) iter.Seq2[netip.AddrPort, error] {
	return func(yield func(netip.AddrPort, error) bool) {
		for at, err := range n.NAT.Map(ctx, proto, port) {
			if err == nil {
				n.logged.Store(false)
			} else if !n.logged.Swap(true) {
				n.log.Warn("the router does not forward the port; nodes outside cannot connect", "proto", proto, "port", port, "err", err)
			}
			if !yield(at, err) {
				return
			}
		}
	}
}
