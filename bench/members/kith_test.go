package members

import (
	"log/slog"
	"testing"
	"time"

	"kith/gossip"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

// A kith is a cluster of gossip nodes on a simulated network.
type kith struct {
	t     *testing.T
	net   *p2ptest.Network
	nodes map[string]*kithNode
}

type kithNode struct {
	g   *gossip.Gossip
	srv *p2p.Server
}

// The delay in one direction on the simulated local network of both systems is 0.1 to 0.5 ms.
const (
	delay  = 100 * time.Microsecond
	jitter = 400 * time.Microsecond
)

func newKith(t *testing.T) cluster {
	return &kith{t, &p2ptest.Network{Seed: *seed, Delay: delay, Jitter: jitter, Loss: float64(which.Loss) / 100}, map[string]*kithNode{}}
}

func (k *kith) start(name string) {
	srv := k.net.Server(name)
	srv.Policy = p2p.OnDemand
	g := &gossip.Gossip{Key: p2ptest.Key(name), Generation: srv.Epoch, Dialer: srv, Name: name, Logger: slog.New(slog.DiscardHandler)}
	if name != "n0" {
		g.Seeds = []string{"n0:30303"}
	}
	srv.Protocols = append(srv.Protocols, g.Protocol())
	srv.Discovery = []p2p.Discovery{g}
	if err := srv.Start(); err != nil {
		k.t.Fatal(err)
	}
	k.nodes[name] = &kithNode{g, srv}
}

func (k *kith) crash(name string) { k.net.Crash(name) }

func (k *kith) lists(at, name string) bool {
	m, ok := k.nodes[at].g.Member(p2ptest.ID(name))
	return ok && (m.State == gossip.Alive || m.State == gossip.Suspect)
}

func (k *kith) count(at string) (n int) {
	for _, m := range k.nodes[at].g.Members() {
		if m.State == gossip.Alive || m.State == gossip.Suspect {
			n++
		}
	}
	return n
}

// sent adds 60 bytes per message for the headers of IP, UDP or TCP, and TLS or QUIC.
func (k *kith) sent() (sum uint64) {
	for _, x := range k.nodes {
		s := x.g.Stats()
		sum += s.BytesSent + 60*s.Sent
	}
	return sum
}

func (k *kith) close() {
	for _, x := range k.nodes {
		x.srv.Close()
	}
	k.net.Close()
}
