//go:build !nosecp256k1

package cluster_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"iter"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/crypto"
	"kith/internal/netsim"
	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/mesh"
	"kith/node"
	"kith/p2p"
	"kith/port"
	"kith/relay"
	"kith/topic"
)

// These are the tests of package mesh that need routers. It shares the NAT traversal of clusters, and so their netsim.Net.

var (
	meshChatNodes = flag.Int("mesh.chat", 30, "the number of nodes in TestMesh_Chat")
	meshIdleNodes = flag.Int("mesh.idle", 100, "the number of nodes in TestMesh_IdleNodes")
)

// A simMesh is an open network with round trips of 40 ms.
type simMesh struct {
	t       *testing.T
	net     *netsim.Net
	relays  []*meshNode
	all     []*meshNode
	routers int
	noUDP   bool // for all chatters
}

// A meshNode echoes requests to port 1.
type meshNode struct {
	*p2p.Server
	mesh mesh.Network
	m    *netsim.Machine
	id   node.ID
	mux  port.Mux
	hub  topic.Hub
	log  logBuffer
}

func (n *meshNode) logged(text string) int {
	return strings.Count(n.log.String(), text)
}

func withMesh(t *testing.T, relays int, test func(*testing.T, *simMesh)) {
	synctest.Test(t, func(t *testing.T) {
		s := &simMesh{t: t, net: netsim.New(seeded.Scenario(t, 1))}
		s.net.SetConditions(19*time.Millisecond, 2*time.Millisecond, 0)
		defer func() {
			s.stop(s.all...)
			time.Sleep(time.Minute) // for the timers of the netsim.Net
		}()
		for range relays {
			s.addRelay(mesh.Limits{}, 0)
		}
		test(t, s)
	})
}

func (s *simMesh) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *simMesh) addRelay(limits mesh.Limits, maxPeers int) *meshNode {
	r := s.start(nil, func(n *meshNode) {
		n.mesh.Relays, n.mesh.Serve = nil, &limits
		n.Protocols, n.MaxPeers = nil, maxPeers
	})
	s.relays = append(s.relays, r)
	return r
}

// noRouter is the NATKind of a public node.
const noRouter netsim.NATKind = -1

func (s *simMesh) router(kind netsim.NATKind) *netsim.Router {
	if kind == noRouter {
		return nil
	}
	s.routers++
	return s.net.Route(fmt.Sprintf("198.19.%d.%d", s.routers%256, 1+s.routers/256), kind)
}

// start starts a node behind the router, or a public one.
func (s *simMesh) start(r *netsim.Router, options ...func(*meshNode)) *meshNode {
	s.t.Helper()
	i := len(s.all)
	addr := netip.AddrFrom4([4]byte{10, byte(i / 256), byte(i), 2})
	if r == nil {
		addr = netip.AddrFrom4([4]byte{198, 18, byte(i), byte(1 + i/256)})
	}
	key, err := crypto.ParseKey(seeded.Key(s.t, fmt.Sprint(i)).Seed())
	s.check(err)
	n := &meshNode{m: s.net.Boot(addr), id: node.V4ID(key.Public())}
	n.m.PlaceBehind(r)
	n.hub.PrivateKey = key
	n.mesh.Net = n.m
	for _, r := range s.relays {
		n.mesh.Relays = append(n.mesh.Relays, r.Self())
	}
	s.check(n.mux.Handle(1, "echo", port.Request, port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) { return m.Data, nil })))
	n.Server = &p2p.Server{
		PrivateKey: key, ListenAddr: addr.String() + ":30303", Mesh: &n.mesh, MaxPeers: 10,
		Protocols: []p2p.Protocol{n.mux.Protocol(), n.hub.Protocol()}, Logger: n.log.logger(),
	}
	for _, apply := range options {
		apply(n)
	}
	s.all = append(s.all, n)
	s.check(n.Start())
	return n
}

// online is start behind a new router, and waits for a relay.
func (s *simMesh) online(kind netsim.NATKind, options ...func(*meshNode)) *meshNode {
	s.t.Helper()
	n := s.start(s.router(kind), options...)
	s.check(n.wait())
	return n
}

func (s *simMesh) stop(nodes ...*meshNode) {
	var closing sync.WaitGroup
	for _, n := range nodes {
		closing.Go(func() {
			n.Close()
			n.mux.Close()
			n.hub.Close()
		})
	}
	closing.Wait()
}

func (n *meshNode) wait() error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	return n.mesh.Wait(ctx)
}

func (n *meshNode) call(to *meshNode) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	c, err := n.mux.Connect(ctx, n.Server, &node.Node{ID: to.id}, 0, 1)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Request(ctx, []byte("hello"))
	return err
}

func inSwarm(n *meshNode) { n.mesh.Swarm = "test" }

func TestMesh_Paths(t *testing.T) {
	tier.Slow(t)
	for _, c := range []struct {
		name     string
		from, to netsim.NATKind
		carrier  string
	}{
		{"public to public", noRouter, noRouter, "tcp"},
		{"home to public", netsim.PortRestricted, noRouter, "tcp"},
		{"public to home", noRouter, netsim.PortRestricted, "tcp"},
		{"home to home", netsim.PortRestricted, netsim.PortRestricted, "quic"},
		{"mobile to full cone", netsim.Symmetric, netsim.FullCone, "quic"},
		{"mobile to home", netsim.Symmetric, netsim.PortRestricted, "relay"},
		{"no UDP to home", netsim.NoUDP, netsim.PortRestricted, "relay"},
	} {
		t.Run(c.name, func(t *testing.T) {
			withMesh(t, 2, func(t *testing.T, s *simMesh) {
				b, a := s.online(c.to), s.start(s.router(c.from))
				for range 100 { // during and after the change of the path
					s.check(a.call(b))
					time.Sleep(100 * time.Millisecond)
				}
				path := a.mesh.Path(a.Peer(b.id))
				if path.Carrier != c.carrier || (path.Carrier == "relay") != (path.NoDirect != "") {
					t.Errorf("Path = %+v, want the carrier %s", path, c.carrier)
				}
				public := s.online(noRouter)
				s.check(a.call(public))
				time.Sleep(time.Second)
				if p := a.Peer(public.id); p == nil || !p.Relay().IsZero() {
					t.Errorf("a public node is the peer %v, want a direct one", p)
				}
			})
		})
	}
}

func TestMesh_CallsContinue(t *testing.T) {
	tier.Slow(t)
	usedRelay := func(s *simMesh, a, b *meshNode) *netsim.Machine {
		return s.relays[max(0, slices.IndexFunc(s.relays, func(r *meshNode) bool { return r.id == a.Peer(b.id).Relay() }))].m
	}
	for name, fault := range map[string]func(s *simMesh, a, b *meshNode){
		"caller's router": func(s *simMesh, a, _ *meshNode) { s.net.Renumber(a.m.Router, "203.0.113.1") },
		"server's router": func(s *simMesh, _, b *meshNode) { s.net.Renumber(b.m.Router, "203.0.113.1") },
		"caller roams":    func(s *simMesh, a, _ *meshNode) { a.m.Roam(s.router(a.m.Router.Kind), "192.168.7.7") },
		"server roams":    func(s *simMesh, _, b *meshNode) { b.m.Roam(s.router(netsim.PortRestricted), "192.168.7.7") },
		"relay is killed": func(s *simMesh, a, b *meshNode) { usedRelay(s, a, b).Kill() },
		"relay crashes":   func(s *simMesh, a, b *meshNode) { usedRelay(s, a, b).Crash() },
	} {
		for carrier, kind := range map[string]netsim.NATKind{"quic": netsim.PortRestricted, "relay": netsim.Symmetric} {
			t.Run(name+"/"+carrier, func(t *testing.T) {
				withMesh(t, 2, func(t *testing.T, s *simMesh) {
					a, b := s.online(kind), s.online(netsim.PortRestricted)
					s.check(a.call(b))
					time.Sleep(20 * time.Second)
					fault(s, a, b)
					began := time.Now()
					for a.call(b) != nil && time.Since(began) < time.Minute {
						time.Sleep(100 * time.Millisecond)
					}
					t.Log("pause:", time.Since(began))
					if took := time.Since(began); took > 15*time.Second {
						t.Errorf("calls continue after %v, want at most 15s", took)
					}
					time.Sleep(10 * time.Second)
					if path := a.mesh.Path(a.Peer(b.id)); path.Carrier != carrier {
						t.Errorf("Path = %+v, want %s again", path, carrier)
					}
				})
			})
		}
	}
}

// A slowResolver never answers.
type slowResolver struct{}

func (slowResolver) Start(*node.Local) error                    { return nil }
func (slowResolver) Close() error                               { return nil }
func (slowResolver) Nodes(context.Context) iter.Seq[*node.Node] { return nil }

func (slowResolver) Resolve(ctx context.Context, _ node.ID) (*node.Node, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestMesh_PunchesDuringLookup(t *testing.T) {
	withMesh(t, 1, func(t *testing.T, s *simMesh) {
		b := s.online(netsim.PortRestricted)
		a := s.online(netsim.PortRestricted, func(n *meshNode) { n.Discovery = []p2p.Discovery{slowResolver{}} })
		s.check(a.call(b))
		time.Sleep(time.Second)
		if path := a.mesh.Path(a.Peer(b.id)); path.Carrier != "quic" {
			t.Errorf("Path = %+v, want quic", path)
		}
	})
}

func TestMesh_RunStartsAgain(t *testing.T) {
	withMesh(t, 1, func(t *testing.T, s *simMesh) {
		var started, failed atomic.Int32
		quit := make(chan struct{})
		custom := func(n *meshNode) {
			n.Protocols = []p2p.Protocol{{Name: "relay", Version: 1, Length: 1, Run: func(p *p2p.Peer, rw p2p.MsgReadWriter) error {
				started.Add(1)
				if p.Relay().IsZero() {
					<-quit
					return nil
				}
				_, err := rw.ReadMsg()
				failed.Add(1)
				return err
			}}}
		}
		a, b := s.online(netsim.PortRestricted, custom), s.online(netsim.PortRestricted, custom)
		_, err := a.Dial(t.Context(), &node.Node{ID: b.id})
		time.Sleep(10 * time.Second)
		if err != nil || started.Load() != 4 || failed.Load() != 2 {
			t.Errorf("Dial = %v, %d Runs have started and %d failed, want nil, 4 and 2", err, started.Load(), failed.Load())
		}
		close(quit)
		time.Sleep(2 * time.Second)
		if p := a.Peer(b.id); p != nil {
			t.Errorf("%v stays after Run has returned, want it disconnected as over RLPx", p)
		}
		if err := s.online(netsim.PortRestricted).call(b); !errors.Is(err, p2p.DiscUselessPeer) {
			t.Errorf("call without a shared protocol = %v, want %v", err, p2p.DiscUselessPeer)
		}
	})
}

func TestMesh_IdleServiceStaysReachable(t *testing.T) {
	withMesh(t, 1, func(t *testing.T, s *simMesh) {
		service := s.online(netsim.PortRestricted, func(n *meshNode) { n.Policy, n.ListenAddr = p2p.OnDemand, "" })
		caller := s.online(netsim.PortRestricted)
		s.check(caller.call(service))
		time.Sleep(4 * time.Minute)
		if st := service.Stats(); st.Peers != 1 || st.Connected != 2 {
			t.Errorf("Stats = %+v, want that only the first session with the relay is left", st)
		}
		s.check(caller.call(service))
	})
}

func TestMesh_KeepsOnlyItsOwnRelays(t *testing.T) {
	withMesh(t, 4, func(t *testing.T, s *simMesh) {
		n := s.online(netsim.NoUDP, func(n *meshNode) { n.MaxPeers = 64 })
		for _, step := range []struct {
			change func(string) error
			relays int
		}{{n.mesh.Join, 4}, {n.mesh.Leave, 2}} {
			for i := range 32 {
				s.check(step.change(fmt.Sprint(i)))
			}
			time.Sleep(70 * time.Second)
			if got := len(n.Peers()); got != step.relays {
				t.Errorf("the node has sessions with %d relays, want %d", got, step.relays)
			}
		}
	})
}

// A meshChatter counts the messages in its rooms.
type meshChatter struct {
	*meshNode
	rooms    []string
	received atomic.Int64
}

// chatter starts a node at home or, for every fifth, in a mobile network.
func (s *simMesh) chatter(rooms []string) *meshChatter {
	kind := netsim.PortRestricted
	if len(s.all)%25 < 5 {
		kind = netsim.Symmetric
	}
	var options []func(*meshNode)
	if s.noUDP {
		kind = netsim.NoUDP
		options = append(options, defaultMaxPeers)
	}
	c := &meshChatter{meshNode: s.start(s.router(kind), options...), rooms: rooms}
	for _, room := range rooms {
		s.check(c.mesh.Join(room))
		sub, err := c.hub.Subscribe(room)
		s.check(err)
		go func() {
			for _, err := range sub.Messages(context.Background()) {
				if err == nil {
					c.received.Add(1)
				}
			}
		}()
	}
	return c
}

// chat lets the swarms settle, and ten nodes publish in each of their rooms.
func (s *simMesh) chat(all []*meshChatter) {
	s.t.Helper()
	time.Sleep(15 * time.Second)
	var sessions int
	for _, c := range all {
		c.received.Store(0)
		sessions -= int(c.Stats().Connected)
	}
	sent := make(map[string]int64)
	for _, c := range slices.Concat(all[:5], all[len(all)-5:]) {
		for _, room := range c.rooms {
			s.check(c.hub.Publish(s.t.Context(), room, []byte("hello")))
			sent[room]++
		}
	}
	time.Sleep(10 * time.Second)
	for i, c := range all {
		sessions += int(c.Stats().Connected)
		var want int64
		for _, room := range c.rooms {
			want += sent[room]
		}
		peers := slices.DeleteFunc(c.Peers(), (*p2p.Peer).Trusted)
		if got := c.received.Load(); got != want || len(peers) > c.MaxPeers {
			s.t.Errorf("node %d has %d messages and %d peers, want %d and at most %d; %+v", i, got, len(peers), want, c.MaxPeers, c.mesh.Status().Swarms)
		}
	}
	if sessions > len(all) {
		s.t.Errorf("the settled nodes count %d new sessions, want hardly any", sessions)
	}
}

func TestMesh_Chat(t *testing.T) {
	tier.Integration(t)
	rooms := []string{"a", "b", "c", "d", "e"}
	for name, roomsOf := range map[string]func(i int) []string{
		"one room":      func(int) []string { return rooms[:1] },
		"all relayed":   func(int) []string { return rooms[:1] },
		"one of five":   func(i int) []string { return rooms[i%5:][:1] },
		"three of five": func(i int) []string { return []string{rooms[i%5], rooms[(i+1)%5], rooms[(i+2)%5]} },
	} {
		t.Run(name, func(t *testing.T) {
			withMesh(t, 3, func(t *testing.T, s *simMesh) {
				s.noUDP = name == "all relayed"
				all := make([]*meshChatter, *meshChatNodes)
				for i := range all {
					all[i] = s.chatter(roomsOf(i))
				}
				s.chat(all)
				var killed []*meshNode
				for i, c := range all[:len(all)/3] {
					c.m.Kill()
					killed = append(killed, c.meshNode)
					all[i] = s.chatter(roomsOf(i))
				}
				s.relays[0].m.Kill()
				s.stop(killed...)
				s.chat(all)
			})
		})
	}
}

func TestMesh_JoinAndLeave(t *testing.T) {
	withMesh(t, 1, func(t *testing.T, s *simMesh) {
		a := s.online(netsim.NoUDP, inSwarm)
		time.Sleep(time.Minute)
		if n := a.logged("the relays know no other member"); n != 1 {
			t.Errorf("the only member has logged the cause %d times, want once", n)
		}
		b, c, r := s.online(netsim.NoUDP, inSwarm), s.online(netsim.NoUDP), s.relays[0]
		expect := func(toB, toC bool, swarms string) {
			t.Helper()
			time.Sleep(3 * time.Second)
			got := fmt.Sprint(a.Peer(b.id) != nil, a.Peer(c.id) != nil, a.mesh.Status().Swarms)
			if want := fmt.Sprint(toB, toC, " ", swarms); got != want {
				t.Errorf("sessions and swarms = %s, want %s", got, want)
			}
		}
		s.check(errors.Join(a.mesh.Join("other"), c.mesh.Join("other"), r.mesh.Join("other")))
		expect(true, true, "[{other 2} {test 1}]")
		s.check(a.mesh.Leave("test"))
		expect(false, true, "[{other 2}]")
		s.check(errors.Join(c.mesh.Leave("other"), r.mesh.Leave("other")))
		expect(false, false, "[{other 0}]")
		s.check(a.mesh.Join("test"))
		expect(true, false, "[{other 0} {test 1}]")
	})
}

func TestMesh_SwarmLetsCallersIn(t *testing.T) {
	tier.Slow(t)
	withMesh(t, 1, func(t *testing.T, s *simMesh) {
		service := s.online(netsim.NoUDP, inSwarm, func(n *meshNode) { n.MaxPeers = 6 })
		for range 7 {
			s.online(netsim.NoUDP, inSwarm, func(n *meshNode) { n.MaxPeers = 50 })
		}
		time.Sleep(3 * time.Second)
		if peers := service.mesh.Status().Swarms[0].Peers; peers < 5 {
			t.Fatalf("the swarm has %d slots, want 6, or 5 during a change", peers)
		}
		for range 4 {
			s.check(s.online(netsim.NoUDP).call(service))
		}
		if err := s.online(netsim.NoUDP).call(service); !errors.Is(err, p2p.DiscTooManyPeers) {
			t.Errorf("the fifth caller gets %v, want that two slots stay with the swarm", err)
		}
	})
}

func TestMesh_OneAddressCannotFillRelay(t *testing.T) {
	tier.Slow(t)
	withMesh(t, 0, func(t *testing.T, s *simMesh) {
		r := s.addRelay(mesh.Limits{TotalCircuits: 8}, 24)
		service := s.online(netsim.NoUDP)
		shared := s.router(netsim.NoUDP)
		var sessions, circuits int
		for range 16 {
			switch n := s.start(shared); {
			case errors.Is(n.wait(), p2p.DiscTooManyPeers):
			case n.call(service) == nil:
				circuits++
				fallthrough
			default:
				sessions++
			}
		}
		if sessions != 12 || circuits != 4 {
			t.Errorf("one address has %d sessions and %d circuits, want 12 and 4", sessions, circuits)
		}
		s.check(s.online(netsim.NoUDP).call(service))
		if st, warnings := r.mesh.Status(), r.logged("sessions per address"); st.RejectedSessions < 4 || warnings != 1 {
			t.Errorf("the relay has %+v and %d warnings, want rejected sessions and one warning", st, warnings)
		}
	})
}

func TestMesh_FullRelayReportsAbsentNode(t *testing.T) {
	withMesh(t, 0, func(t *testing.T, s *simMesh) {
		s.addRelay(mesh.Limits{TotalCircuits: 1, Circuits: -1}, 24)
		service, caller := s.online(netsim.NoUDP), s.online(netsim.NoUDP)
		s.check(s.online(netsim.NoUDP).call(service))
		if _, err := caller.Dial(t.Context(), &node.Node{ID: node.ID{1}}); !errors.Is(err, relay.NoSession) {
			t.Errorf("Dial of an absent node = %v, want NoSession", err)
		}
		if err := caller.call(service); !errors.Is(err, relay.Busy) {
			t.Errorf("the call of a connected node = %v, want Busy", err)
		}
	})
}

func TestMesh_IdleNodes(t *testing.T) {
	tier.Integration(t)
	memory := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // empties the pools
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc+m.StackInuse) / *meshIdleNodes
	}
	withMesh(t, 1, func(t *testing.T, s *simMesh) {
		empty := memory()
		for range *meshIdleNodes {
			s.start(s.router(netsim.PortRestricted), inSwarm, func(n *meshNode) { n.Filter = func(*node.Node) bool { return false } })
		}
		time.Sleep(20 * time.Second)
		early := memory() - empty
		time.Sleep(2 * time.Minute)
		late := memory() - empty
		t.Logf("a whole node and its session at the relay: %d bytes, later %d", early, late)
		if late > 512<<10 || late > early+early/10 {
			t.Errorf("a node and its session take %d bytes and later %d, want at most 512 KiB and no growth", early, late)
		}
		r := s.relays[0]
		if st := r.Stats(); st.Peers != *meshIdleNodes || int(st.Connected) != st.Peers {
			t.Errorf("the relay has %+v, want one session for each node", st)
		}
		s.check(s.all[1].call(s.all[2]))
		s.stop(s.all[1:]...)
		time.Sleep(2 * time.Second)
		if st := r.mesh.Status(); st.Sessions != 0 || st.Circuits.Forwarded != 0 {
			t.Errorf("the relay has %+v after all nodes have left, want nothing", st)
		}
	})
}
