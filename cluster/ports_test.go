package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"kith/cluster"
	"kith/gossip"
	"kith/internal/netsim"
	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/node"
	"kith/p2p/p2ptest"
	"kith/port"
)

func TestConnect_AllModes(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		got := make(chan string, 10)
		receive := port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) {
			got <- string(m.Data)
			return nil, nil
		})
		a, b, _ := startThree(t, net, func(n *cluster.Node) {
			n.Handle(8080, "echo", port.Request, echo)
			n.Handle(8081, "send", port.Send, receive)
			n.Handle(8082, "unreliable", port.Unreliable, receive)
		})
		for _, to := range []node.Ref{b.ID(), {ID: b.ID().ID}, a.ID()} { // this or any generation of b, and a itself
			c, err := a.Connect(t.Context(), to, 8080)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			if out, err := c.Request(t.Context(), []byte("hello")); err != nil || string(out) != "hello" {
				t.Errorf("Request to %v = %q, %v", to, out, err)
			}
			for _, number := range []uint16{8081, 8082} {
				c, err := a.Connect(t.Context(), to, number)
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				if err := c.Send(t.Context(), []byte("hi")); err != nil {
					t.Errorf("Send to port %d of %v: %v", number, to, err)
				}
				if m := <-got; m != "hi" {
					t.Errorf("port %d of %v received %q, want hi", number, to, m)
				}
			}
		}
	})
}

func TestConnect_Errors(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		a, b, _ := startThree(t, net, func(n *cluster.Node) { n.Handle(8080, "echo", port.Request, echo) })
		old := b.ID()
		old.Generation--
		for _, test := range []struct {
			name string
			to   node.Ref
			port uint16
			want error
		}{
			{"an earlier run", old, 8080, port.ErrStale},
			{"an earlier run of the node itself", node.Ref{ID: a.ID().ID, Generation: 1}, 8080, port.ErrStale},
			{"no such port", b.ID(), 8081, port.ErrNoPort},
			{"unknown node", node.Ref{ID: p2ptest.ID("unknown")}, 8080, gossip.ErrUnknown},
		} {
			if c, err := a.Connect(t.Context(), test.to, test.port); !errors.Is(err, test.want) {
				t.Errorf("%s: Connect = %v, %v; want %v", test.name, c, err, test.want)
			}
		}
	})
}

func TestConnect_UnreliableUsesQUIC(t *testing.T) {
	dir := testCerts(t)
	a := onSockets(dir, "a", "127.0.0.1")
	got := make(chan string, 1)
	a.Handle(8080, "unreliable", port.Unreliable, port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) {
		select {
		case got <- string(m.Data):
		default:
		}
		return nil, nil
	}))
	start(t, a)
	b := start(t, onSockets(dir, "b", "127.0.0.1", a.Addr().String()))
	eventually(t, socketTimeout, "b knows a", func() bool { return alive(b) == 2 })
	c, err := b.Connect(t.Context(), a.ID(), 8080)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	eventually(t, socketTimeout, "the session has datagrams", c.Datagrams)
	eventually(t, socketTimeout, "a message arrives", func() bool {
		if err := c.Send(t.Context(), []byte("hi")); err != nil {
			t.Fatal(err)
		}
		return len(got) > 0
	})
	if m := <-got; m != "hi" {
		t.Errorf("a received %q, want hi", m)
	}
	if p := b.Server().Peer(a.ID().ID); p == nil || p.Stats().DatagramCarrier != "quic" {
		t.Error("DatagramCarrier of the session is not quic")
	}
}

func TestHandle_MembersAreNotified(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		a, b, _ := startThree(t, net, nil)
		ports := func() []gossip.Port {
			m, _ := a.Member(b.ID().ID)
			return m.Ports
		}
		if err := b.Handle(8080, "echo", port.Request, echo); err != nil {
			t.Fatal(err)
		}
		eventually(t, time.Second, "a knows b's port", func() bool { return len(ports()) == 1 })
		if p := ports()[0]; p.Number != 8080 || p.Name != "echo" || port.Mode(p.Mode) != port.Request {
			t.Errorf("a knows the port as %+v", p)
		}
		if !b.Unhandle(8080) || b.Unhandle(8080) {
			t.Error("Unhandle does not report whether the port existed")
		}
		eventually(t, time.Second, "a knows that the port was removed", func() bool { return len(ports()) == 0 })
	})
}

// A port that is added right after Start must be announced, whichever goroutine runs first.
func TestHandle_RightAfterStart(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		for i := range 50 {
			n := start(t, inMemory(net, fmt.Sprint("n", i)))
			if err := n.Handle(8080, "echo", port.Request, echo); err != nil {
				t.Fatal(err)
			}
			eventually(t, time.Second, "the port is announced", func() bool {
				self, _ := n.Member(n.ID().ID)
				return len(self.Ports) == 1
			})
		}
	})
}

func TestHandle_KeptWhenStartFails(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		numbers := func(n *cluster.Node) (all []uint16) {
			for _, p := range n.Ports() {
				all = append(all, p.Number)
			}
			return all
		}
		n := inMemory(net, "a")
		n.Handle(2, "two", port.Send, echo)
		n.Handle(1, "one", port.Send, echo)
		failStart(t, n)
		n.Unhandle(1)
		n.Handle(3, "three", port.Send, echo)
		if err := n.Handle(2, "again", port.Send, echo); !errors.Is(err, port.ErrInUse) {
			t.Errorf("Handle of a port in use = %v, want ErrInUse", err)
		}
		if got := numbers(n); !slices.Equal(got, []uint16{2, 3}) {
			t.Errorf("Ports() before Start = %v, want 2 and 3", got)
		}
		start(t, n)
		m, _ := n.Member(n.ID().ID)
		if got := numbers(n); !slices.Equal(got, []uint16{2, 3}) || len(m.Ports) != 2 {
			t.Errorf("Ports() = %v, announced ports = %v; want 2 and 3", got, m.Ports)
		}
	})
}

func TestDrain(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		slow := port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) {
			time.Sleep(3 * time.Second)
			return m.Data, nil
		})
		a, b, _ := startThree(t, net, func(n *cluster.Node) { n.Handle(8080, "slow", port.Request, slow) })
		c, err := a.Connect(t.Context(), b.ID(), 8080)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		answer := make(chan error, 1)
		go func() {
			out, err := c.Request(t.Context(), []byte("x"))
			if string(out) != "x" && err == nil {
				err = fmt.Errorf("reply %q, want x", out)
			}
			answer <- err
		}()
		time.Sleep(time.Second)
		began := time.Now()
		drained := make(chan error, 1)
		go func() { drained <- b.Drain(t.Context()) }()
		time.Sleep(100 * time.Millisecond)
		if _, err := c.Request(t.Context(), nil); !errors.Is(err, port.ErrDraining) {
			t.Errorf("Request during Drain = %v, want ErrDraining", err)
		}
		if _, err := a.Connect(t.Context(), b.ID(), 8080); !errors.Is(err, port.ErrDraining) {
			t.Errorf("Connect during Drain = %v, want ErrDraining", err)
		}
		if _, err := a.Ping(t.Context(), b.ID()); err != nil {
			t.Errorf("Ping during Drain = %v", err)
		}
		if err := <-drained; err != nil {
			t.Errorf("Drain = %v", err)
		}
		if err := <-answer; err != nil {
			t.Errorf("the Request in progress: %v", err)
		}
		if took := time.Since(began); took < 1900*time.Millisecond || took > 2100*time.Millisecond {
			t.Errorf("Drain took %v, want the 2s that the handler still needed", took)
		}
	})
}

// A returning member can be called at once although earlier calls have failed, even if it is not a
// neighbour.
func TestConnect_AfterReturnOfMember(t *testing.T) {
	tier.Slow(t)
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		all := make([]*cluster.Node, 16)
		for i := range all {
			all[i] = inMemory(net, fmt.Sprint("n", i), "n0")
			all[i].Handle(8080, "echo", port.Request, echo)
			start(t, all[i])
		}
		away, others := all[15], all[:15]
		anyRun := node.Ref{ID: away.ID().ID}
		for _, n := range others {
			eventually(t, 5*time.Second, "all nodes are members", func() bool { return alive(n) == len(all) })
		}
		net.Kill("n15")
		away.Close()
		for range 20 { // call it for a minute
			for _, n := range others {
				if _, err := n.Connect(t.Context(), anyRun, 8080); err == nil {
					t.Error("Connect to a killed node succeeds")
				}
			}
			time.Sleep(3 * time.Second)
		}
		back := inMemory(net, "n15", "n0")
		back.Handle(8080, "echo", port.Request, echo)
		start(t, back)
		for _, n := range others {
			eventually(t, time.Second, "the others see the new run", func() bool { return state(n, back) == gossip.Alive })
			began := time.Now()
			if c, err := n.Connect(t.Context(), back.ID(), 8080); err != nil || time.Since(began) > 100*time.Millisecond {
				t.Errorf("the first Connect = %v after %v, want success within 100ms", err, time.Since(began))
			} else {
				c.Close()
			}
		}
	})
}

func TestRequest_DuringPartition(t *testing.T) {
	tier.Slow(t)
	serve := func(n *cluster.Node, _ int) {
		if err := n.Handle(8080, "echo", port.Request, echo); err != nil {
			t.Error(err)
		}
	}
	for _, duration := range []time.Duration{3 * time.Second, time.Minute} {
		withSimCluster(t, 1, 4, serve, func(t *testing.T, c *simCluster) {
			time.Sleep(20 * time.Second)
			a, b := c.all[1], c.all[2]
			client, err := a.Connect(t.Context(), node.Ref{ID: b.ID().ID}, 8080)
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			request := func(i int) error {
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
				defer cancel()
				began := time.Now()
				reply, err := client.Request(ctx, fmt.Append(nil, i))
				if took := time.Since(began); took > 2*time.Second {
					t.Errorf("request %d took %v, want at most 2s", i, took)
				}
				if err == nil && string(reply) != fmt.Sprint(i) {
					t.Errorf("request %d = %q", i, reply)
				}
				return err
			}
			c.net.Partition([]*netsim.Machine{c.all[0].m, a.m})
			failed := 0
			for i, began := 0, time.Now(); time.Since(began) < duration; i++ {
				if err := request(i); err != nil {
					failed++
				}
				time.Sleep(100 * time.Millisecond)
			}
			if failed == 0 {
				t.Error("no request failed during the partition")
			}
			c.net.Heal()
			took := eventually(t, 6*time.Second, "a request succeeds", func() bool { return request(1) == nil })
			t.Logf("partition of %v: %d requests failed; success %v after its end", duration, failed, took)
			for i := range 100 {
				if err := request(i); err != nil {
					t.Errorf("request %d after the partition: %v", i, err)
				}
			}
		})
	}
}

// Nodes under load are killed or drained one after another and return within two seconds. Callers
// that retry once, at the same node or the next, lose no request. The e2e tests do the same with
// processes.
func TestRequest_DuringRollingRestart(t *testing.T) {
	tier.Integration(t)
	seeded.Vary(t)
	serve := func(n *cluster.Node, i int) {
		if i == 0 {
			return // the caller
		}
		n.StateFile = filepath.Join(t.TempDir(), "state") // or it would first wait for a seed's revocation lists
		slow := func(_ context.Context, m *port.Message) ([]byte, error) {
			time.Sleep(time.Duration(seeded.Rand(t, uint64(crc32.ChecksumIEEE(m.Data))).IntN(20)) * time.Millisecond)
			return m.Data, nil
		}
		if err := n.Handle(8080, "slow", port.Request, port.HandlerFunc(slow)); err != nil {
			t.Error(err)
		}
	}
	runs := uint64(4)
	if long() {
		runs = 200
	}
	retried := 0
	for i := range runs {
		kill, slowNetwork := i%2 == 0, i%4 >= 2
		pause := time.Second
		withSimCluster(t, i, 6, serve, func(t *testing.T, c *simCluster) {
			if slowNetwork {
				pause = 8 * time.Second // a dial of a killed node may take 5 s, and the next node must not fail then
				c.useWAN(0.02, netsim.EvenLosses)
			}
			time.Sleep(20 * time.Second)
			l := &loadTest{t: t, caller: c.all[0].Node, servers: c.all[1:]}
			ctx, end := context.WithCancel(t.Context())
			var callers sync.WaitGroup
			for i := range 8 {
				callers.Go(func() { l.run(ctx, i, i%2) })
			}
			random := seeded.Rand(t, i)
			for _, s := range l.servers {
				time.Sleep(pause)
				if kill {
					s.m.Kill()
				} else if err := s.Drain(t.Context()); err != nil {
					t.Error(err)
				}
				s.Close()
				time.Sleep(time.Duration(random.IntN(2000)) * time.Millisecond)
				s.restart()
			}
			time.Sleep(time.Second)
			end()
			callers.Wait()
			retried += l.retried
			t.Logf("%d requests, %d of them retried", l.sent, l.retried)
		})
	}
	if retried == 0 {
		t.Error("no request was retried, so nothing was tested")
	}
}

type loadTest struct {
	t       *testing.T
	caller  *cluster.Node
	servers []*simNode

	mu            sync.Mutex // protects the fields below
	sent, retried int
}

// run sends requests to one server after another until ctx is cancelled. A failed one is retried once, step
// servers further.
func (l *loadTest) run(ctx context.Context, caller, step int) {
	random := seeded.Rand(l.t, uint64(caller))
	for i := caller; ctx.Err() == nil; i++ {
		first, second := l.request(i, i), error(nil)
		if first != nil {
			second = l.request(i+step, i)
		}
		l.mu.Lock()
		l.sent++
		if first != nil {
			l.retried++
		}
		l.mu.Unlock()
		if second != nil {
			l.t.Errorf("request %d of caller %d failed twice: %v; %v", i, caller, first, second)
		}
		time.Sleep(time.Duration(random.IntN(20)) * time.Millisecond)
	}
}

func (l *loadTest) request(server, data int) error {
	s := l.servers[server%len(l.servers)]
	c, err := l.caller.Connect(l.t.Context(), node.Ref{ID: s.cert.ID}, 8080) // a restart replaces s.Node meanwhile
	if err != nil {
		return err
	}
	defer c.Close()
	reply, err := c.Request(l.t.Context(), fmt.Append(nil, data))
	if err == nil && string(reply) != fmt.Sprint(data) {
		err = fmt.Errorf("reply %q, want %d", reply, data)
	}
	return err
}
