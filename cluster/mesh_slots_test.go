//go:build !nosecp256k1

package cluster_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"kith/internal/netsim"
	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/mesh"
	"kith/node"
	"kith/p2p"
	"kith/port"
)

// These tests are about who gets the slots, circuits and relays of a mesh.

func withMaxPeers(n int) func(*meshNode) { return func(m *meshNode) { m.MaxPeers = n } }

func defaultMaxPeers(n *meshNode) { n.MaxPeers = 50 }

const shortIdle = 10 * time.Second

func soonIdle(n *meshNode) { n.IdleTimeout = shortIdle }

func (n *meshNode) byID() *node.Node { return &node.Node{ID: n.id} }

// customProtocol adds a protocol that sends nothing.
func customProtocol(inUse func(*p2p.Peer) bool) func(*meshNode) {
	run := func(_ *p2p.Peer, rw p2p.MsgReadWriter) error {
		_, err := rw.ReadMsg()
		return err
	}
	return func(n *meshNode) {
		n.Protocols = append(n.Protocols, p2p.Protocol{Name: "custom", Version: 1, Length: 1, Run: run, InUse: inUse})
	}
}

func TestMesh_OnlyUnneededPeersYield(t *testing.T) {
	tier.Slow(t)
	subscribe := func(ours, theirs string) func(*simMesh, *meshNode, *meshNode) {
		return func(_ *simMesh, a, b *meshNode) {
			must(a.hub.Subscribe(ours))
			must(b.hub.Subscribe(theirs))
		}
	}
	publish := func(s *simMesh, from, to *meshNode) {
		must(to.hub.Subscribe("news"))
		time.Sleep(time.Second)
		s.check(from.hub.Publish(s.t.Context(), "news", nil))
	}
	for name, c := range map[string]struct {
		options []func(*meshNode)
		use     func(s *simMesh, a, b *meshNode)
		yields  bool
	}{
		"finished call":   {yields: true},
		"other topics":    {use: subscribe("x", "y"), yields: true},
		"unused protocol": {options: []func(*meshNode){customProtocol((*p2p.Peer).Trusted)}, yields: true},
		"custom protocol": {options: []func(*meshNode){customProtocol(nil)}},
		"shared topic":    {use: subscribe("x", "x")},
		"subscriber":      {use: publish},
		"publisher":       {use: func(s *simMesh, a, b *meshNode) { publish(s, b, a) }},
		"static":          {use: func(s *simMesh, a, b *meshNode) { s.check(a.AddPeer(b.byID())) }},
		"lease":           {use: func(s *simMesh, a, b *meshNode) { must(a.Dial(s.t.Context(), b.byID())) }},
		"peer's Client":   {use: func(s *simMesh, a, b *meshNode) { must(b.mux.Connect(s.t.Context(), b.Server, a.byID(), 0, 1)) }},
		"connection": {use: func(s *simMesh, a, b *meshNode) {
			must(a.mux.Listen(2, "shell"))
			must(b.mux.Dial(port.WithResumeTimeout(s.t.Context(), 0), b.Server, a.byID(), 0, 2))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withMesh(t, 1, func(t *testing.T, s *simMesh) {
				a, b := s.online(noRouter, append(c.options, withMaxPeers(1), soonIdle)...), s.online(noRouter, c.options...)
				s.check(a.call(b))
				if c.use != nil {
					c.use(s, a, b)
				}
				time.Sleep(shortIdle / 2)
				if err := s.online(noRouter).call(a); !errors.Is(err, p2p.DiscTooManyPeers) {
					t.Errorf("a call before IdleTimeout = %v, want %v", err, p2p.DiscTooManyPeers)
				}
				time.Sleep(2 * shortIdle)
				err := s.online(noRouter).call(a)
				if err := a.call(s.online(noRouter)); !errors.Is(err, p2p.DiscTooManyPeers) || !strings.Contains(err.Error(), "open.max_peers") {
					t.Errorf("a dial beside a needed peer or a recent caller = %v, want %v with its setting", err, p2p.DiscTooManyPeers)
				}
				if p := a.Peer(b.id); (err == nil) != c.yields || (p == nil) != c.yields {
					t.Errorf("a later call = %v, and the first peer is %v; want that it yields: %v", err, p, c.yields)
				}
			})
		})
	}
}

func TestMesh_Answers200Callers(t *testing.T) {
	tier.Integration(t)
	withMesh(t, 1, func(t *testing.T, s *simMesh) {
		idle := idleTimeout
		if !long() {
			idle /= 10 // each virtual minute of 200 nodes costs seconds of CPU time
		}
		service := s.online(netsim.NoUDP, inSwarm, defaultMaxPeers, func(n *meshNode) { n.IdleTimeout = idle })
		arrivals := time.Tick(idle / 25)
		for i := range 200 {
			if err := s.online([]netsim.NATKind{netsim.NoUDP, noRouter}[i%2]).call(service); err != nil {
				t.Fatalf("caller %d: %v", i, err)
			}
			<-arrivals
		}
	})
}

func TestMesh_Calls200Nodes(t *testing.T) {
	tier.Integration(t)
	withMesh(t, 1, func(t *testing.T, s *simMesh) {
		var others []*meshNode
		for i := range 200 {
			others = append(others, s.start(s.router([]netsim.NATKind{netsim.NoUDP, noRouter}[i%2])))
		}
		s.net.SetConditions(time.Millisecond, 0, 0) // so that replaced sessions still have their circuits
		time.Sleep(time.Second)
		for _, policy := range []p2p.Policy{p2p.Fill, p2p.OnDemand} {
			caller := s.online(netsim.NoUDP, withMaxPeers(0), func(n *meshNode) { n.Policy = policy })
			for i, other := range others {
				if err := caller.call(other); err != nil {
					t.Fatalf("policy %d, call %d: %v", policy, i, err)
				}
			}
			s.stop(caller)
		}
	})
}

func TestMesh_OfficeKeepsCircuitsForDials(t *testing.T) {
	tier.Integration(t)
	t.Run("alone", func(t *testing.T) { testOffice(t, 0) })
	t.Run("with others", func(t *testing.T) { testOffice(t, 20) })
}

func testOffice(t *testing.T, others int) {
	withMesh(t, 1, func(t *testing.T, s *simMesh) {
		for range others {
			s.start(s.router(netsim.NoUDP), inSwarm, defaultMaxPeers)
		}
		router := s.router(netsim.NoUDP)
		var office []*meshNode
		for range 20 {
			time.Sleep(300 * time.Millisecond)
			office = append(office, s.start(router, inSwarm, defaultMaxPeers))
		}
		time.Sleep(10 * time.Second)
		for range 3 {
			service := s.online(netsim.NoUDP, defaultMaxPeers)
			for i, n := range office {
				if err, peers := n.call(service), n.mesh.SwarmPeers("test"); err != nil || len(peers) < 2 {
					t.Errorf("user %d: call = %v with %d peers in the swarm, want nil and at least 2", i, err, len(peers))
				}
			}
		}
	})
}

// Callers keep connections on replaced sessions, close the direct ones, and are removed.
func TestMesh_GuardsCoverAllConnections(t *testing.T) {
	tier.Slow(t)
	seeded.Vary(t)
	const slots = 2
	withMesh(t, 1, func(t *testing.T, s *simMesh) {
		service := s.online(noRouter, withMaxPeers(slots), func(n *meshNode) { n.Policy, n.IdleTimeout = p2p.OnDemand, time.Second })
		ln := must(service.mux.Listen(2, "shell"))
		callers := []*meshNode{s.online(netsim.NoUDP), s.online(netsim.NoUDP), s.online(netsim.NoUDP), s.online(netsim.NoUDP)}
		var open sync.Map // the caller of each connection that the service can still read
		count := func() map[*meshNode]int {
			conns := make(map[*meshNode]int)
			for _, caller := range open.Range {
				conns[caller.(*meshNode)]++
			}
			return conns
		}
		rng := rand.New(rand.NewPCG(seeded.Seed(t, 1), 0))
		for step := range 60 {
			n, before := callers[rng.IntN(len(callers))], count()
			switch rng.IntN(4) {
			case 0:
				service.RemovePeer(n.id)
				time.Sleep(time.Second)
				if left := count()[n]; left > 0 {
					t.Fatalf("step %d: %d connections are open after RemovePeer", step, left)
				}
			case 1:
				if p := n.Peer(service.id); p != nil {
					p.Session().Close(nil)
				}
			default:
				n.Retry(service.id)
				_, err := n.mux.Dial(port.WithResumeTimeout(t.Context(), 0), n.Server, service.byID(), 0, 2)
				if want := before[n] > 0 || len(before) < slots; (err == nil) != want {
					t.Fatalf("step %d: Dial beside %d callers = %v, want success = %v", step, len(before), err, want)
				}
				if err == nil {
					conn := must(ln.Accept())
					open.Store(conn, n)
					go func() {
						defer open.Delete(conn)
						defer conn.Close()
						io.Copy(io.Discard, conn)
					}()
				}
			}
			time.Sleep(3 * time.Second)
			if count()[n] > before[n] && service.Peer(n.id) == nil {
				t.Fatalf("step %d: the new caller is not among the peers", step)
			}
		}
	})
}

func TestMesh_ReturningKeyCountsAtItsNewAddress(t *testing.T) {
	withMesh(t, 0, func(t *testing.T, s *simMesh) {
		s.addRelay(mesh.Limits{Sessions: 1}, 0)
		resident, visitor := s.online(netsim.NoUDP), s.online(netsim.NoUDP)
		restart := func(old *meshNode, r *netsim.Router) error {
			old.m.Crash()
			return s.start(r, func(n *meshNode) { n.PrivateKey = old.PrivateKey }).wait()
		}
		if err := restart(visitor, resident.m.Router); !errors.Is(err, p2p.DiscTooManyPeers) || !strings.Contains(err.Error(), "open.relay_sessions") {
			t.Errorf("Wait at a full address = %v, want %v with its setting", err, p2p.DiscTooManyPeers)
		}
		s.check(restart(resident, resident.m.Router))
	})
}

// relaysOf returns the relays in the order of docs/internals/WIRE.md.
func (s *simMesh) relaysOf(n *meshNode) []*meshNode {
	rank := func(r *meshNode) []byte {
		sum := sha256.Sum256(slices.Concat(n.id[:], r.id[:]))
		return sum[:]
	}
	return slices.SortedFunc(slices.Values(s.relays), func(a, b *meshNode) int { return bytes.Compare(rank(a), rank(b)) })
}

func TestMesh_UsesTheNextRelayAndReturns(t *testing.T) {
	tier.Slow(t)
	for name, c := range map[string]struct {
		failed int
		forAll bool
	}{"five relays fail": {5, true}, "the node cannot reach its two": {2, false}} {
		t.Run(name, func(t *testing.T) {
			withMesh(t, 6, func(t *testing.T, s *simMesh) {
				n, caller := s.online(netsim.NoUDP), s.online(netsim.NoUDP)
				relays := s.relaysOf(n)
				for _, r := range relays[:c.failed] {
					s.net.Block(r.m, n.m)
					if c.forAll {
						s.net.Block(r.m, caller.m)
					}
				}
				time.Sleep(40 * time.Second)
				s.check(errors.Join(n.wait(), caller.call(n)))
				caller.RemovePeer(n.id)
				if c.forAll {
					s.checkMeeting(n, caller)
				}
				s.net.Heal()
				time.Sleep(90 * time.Second)
				for i, r := range relays {
					if connected := n.Peer(r.id) != nil; connected != (i < 2) {
						t.Errorf("after the recovery, a session with the relay of rank %d = %v", i, connected)
					}
				}
				s.check(caller.call(n))
			})
		})
	}
}

// checkMeeting lets two nodes find each other in several swarms, which have different relays.
func (s *simMesh) checkMeeting(a, b *meshNode) {
	for i := range 3 {
		name := fmt.Sprint(i)
		s.check(errors.Join(a.mesh.Join(name), b.mesh.Join(name)))
		time.Sleep(30 * time.Second)
		if peers := a.mesh.SwarmPeers(name); len(peers) != 1 || peers[0] != a.Peer(b.id) {
			s.t.Errorf("SwarmPeers(%s) = %v, want the other member", name, peers)
		}
		s.check(errors.Join(a.mesh.Leave(name), b.mesh.Leave(name)))
		if peers := a.mesh.SwarmPeers(name); peers != nil {
			s.t.Errorf("SwarmPeers(%s) = %v after Leave, want nil", name, peers)
		}
	}
}

func TestMesh_AbsentNodeCostsFewSessions(t *testing.T) {
	withMesh(t, 8, func(t *testing.T, s *simMesh) {
		n := s.online(netsim.NoUDP)
		_, err := n.Dial(t.Context(), &node.Node{ID: node.ID{1}})
		if relays := len(n.Peers()); err == nil || relays > 5 {
			t.Errorf("Dial = %v with %d relays, want an error, the node's two relays and at most three others", err, relays)
		}
	})
}
