package gossip_test

import (
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"kith/gossip"
	"kith/internal/seeded"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A rig is a cluster on an in-memory network. The first node is the seed of the others.
type rig struct {
	t         *testing.T
	net       *p2ptest.Network
	nodes     []*member
	configure func(g *gossip.Gossip) // if set, changes each node before it starts
	relayed   bool                   // all sessions are relayed
}

type member struct {
	name string
	g    *gossip.Gossip
	srv  *p2p.Server
}

func runCluster(t *testing.T, n int, net *p2ptest.Network, f func(t *testing.T, r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, net: net}
		defer r.close()
		for i := range n {
			r.start(fmt.Sprintf("n%d", i))
		}
		r.within(5*time.Second, "start", r.allSeeAlive(n))
		f(t, r)
	})
}

func (r *rig) close() {
	for _, x := range r.nodes {
		x.srv.Close()
	}
	r.net.Close()
}

func (r *rig) make(name string) *member {
	srv := r.net.Server(name)
	srv.Policy = p2p.OnDemand
	if r.relayed {
		srv.Transport = relayedTransport{srv.Transport}
	}
	g := &gossip.Gossip{
		Key: p2ptest.Key(name), Generation: srv.Epoch, Dialer: srv, Name: name,
		Logger: slog.New(slog.DiscardHandler),
	}
	if name != "n0" {
		g.Seeds = []string{"n0:30303"}
	}
	if r.configure != nil {
		r.configure(g)
	}
	srv.Protocols = append(srv.Protocols, g.Protocol())
	srv.Discovery = []p2p.Discovery{g}
	return &member{name, g, srv}
}

func (r *rig) start(name string) *member {
	r.t.Helper()
	x := r.make(name)
	if err := x.srv.Start(); err != nil {
		r.t.Fatal(err)
	}
	for i, old := range r.nodes {
		if old.name == name {
			r.nodes[i] = x
			return x
		}
	}
	r.nodes = append(r.nodes, x)
	return x
}

// startWithDatagrams starts nodes with another protocol, which opens datagrams on each session.
func (r *rig) startWithDatagrams(names ...string) {
	r.t.Helper()
	opener := p2p.Protocol{Name: "opener", Version: 1, Length: 1, Run: func(p *p2p.Peer, rw p2p.MsgReadWriter) error {
		if !p.Inbound() {
			if err := rw.(p2p.Datagrams).OpenDatagrams(r.t.Context()); err != nil {
				r.t.Error(err)
			}
		}
		_, err := rw.ReadMsg()
		return err
	}}
	for _, name := range names {
		x := r.make(name)
		x.srv.Protocols = append(x.srv.Protocols, opener)
		if err := x.srv.Start(); err != nil {
			r.t.Fatal(err)
		}
		r.nodes = append(r.nodes, x)
	}
}

func (r *rig) node(name string) *member {
	for _, x := range r.nodes {
		if x.name == name {
			return x
		}
	}
	return nil
}

func (x *member) states() map[string]gossip.State {
	m := map[string]gossip.State{}
	for _, v := range x.g.Members() {
		m[v.Name] = v.State
	}
	return m
}

func (r *rig) within(limit time.Duration, what string, done func() bool) time.Duration {
	r.t.Helper()
	start := time.Now()
	for !done() {
		if time.Since(start) > limit {
			r.t.Fatalf("%s: not done within %v", what, limit)
		}
		time.Sleep(10 * time.Millisecond)
	}
	return time.Since(start)
}

func (r *rig) allSeeAlive(n int) func() bool {
	return func() bool {
		for _, x := range r.nodes {
			alive := 0
			for _, s := range x.states() {
				if s == gossip.Alive {
					alive++
				}
			}
			if alive != n {
				return false
			}
		}
		return true
	}
}

func (r *rig) allSee(name string, want gossip.State) func() bool {
	return func() bool {
		for _, x := range r.nodes {
			if s, ok := x.states()[name]; x.name != name && (!ok || s != want) {
				return false
			}
		}
		return true
	}
}

func (x *member) watch(t *testing.T) *[]gossip.Event {
	list := new([]gossip.Event)
	events := x.g.Events(t.Context())
	go func() {
		for ev := range events {
			*list = append(*list, ev)
		}
	}()
	return list
}

func kinds(list *[]gossip.Event, name string) (out []gossip.EventKind) {
	synctest.Wait() // until the goroutine of watch has nothing left to add
	for _, ev := range *list {
		if ev.Name == name {
			out = append(out, ev.Kind)
		}
	}
	return out
}

func lan(t *testing.T) *p2ptest.Network {
	return &p2ptest.Network{Seed: seeded.Scenario(t, 1), Delay: time.Millisecond, Jitter: 4 * time.Millisecond}
}

func wan(t *testing.T) *p2ptest.Network {
	return &p2ptest.Network{Seed: seeded.Scenario(t, 1), Delay: time.Millisecond, Jitter: 99 * time.Millisecond}
}
