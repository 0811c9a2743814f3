package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/internal/tier"
	"kith/p2p/p2ptest"
	"kith/port"
)

// offer lets a node answer requests for a service with its name.
func offer(t *testing.T, n *cluster.Node, service string, delay time.Duration) {
	t.Helper()
	err := n.Handle(8080, service, port.Request, port.HandlerFunc(func(ctx context.Context, _ *port.Message) ([]byte, error) {
		select {
		case <-time.After(delay):
			return []byte(n.Name), nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}))
	if err != nil {
		t.Fatal(err)
	}
}

func TestService_KnowsOwnPortAtOnce(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		a, _, _ := startThree(t, net, nil)
		for i := range 20 {
			name := fmt.Sprint("service-", i)
			service := a.Service(name)
			if _, err := service.Request(t.Context(), nil); !errors.Is(err, cluster.ErrNoProvider) {
				t.Fatalf("before Handle, Request = %v, want ErrNoProvider", err)
			}
			offer(t, a, name, 0)
			if reply, err := service.Request(t.Context(), nil); string(reply) != "a" {
				t.Fatalf("after Handle, Request = %q, %v, want a", reply, err)
			}
			a.Unhandle(8080)
		}
	})
}

func TestService_DistributesCalls(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		a, b, c := startThree(t, net, nil)
		for _, n := range []*cluster.Node{b, c} {
			offer(t, n, "orders", 10*time.Millisecond)
		}
		eventually(t, 2*time.Second, "a knows both providers", func() bool { return len(a.Service("orders").Providers()) == 2 })
		replies := map[string]int{}
		for range 10 {
			reply, err := a.Service("orders").Request(t.Context(), nil)
			if err != nil {
				t.Fatal(err)
			}
			replies[string(reply)]++
		}
		if replies["b"] != 5 || replies["c"] != 5 {
			t.Errorf("one caller: replies = %v, want 5 of each", replies)
		}
		var calls sync.WaitGroup
		for range 40 {
			calls.Go(func() {
				if _, err := a.Service("orders").Request(t.Context(), nil); err != nil {
					t.Error(err)
				}
			})
		}
		calls.Wait()
		for _, p := range a.Service("orders").Providers() {
			if p.Calls != 25 {
				t.Errorf("%s has received %d calls, want 25 of 50", p.Name, p.Calls)
			}
		}
	})
}

func TestService_NoProvider(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		if _, err := inMemory(net, "x").Service("orders").Request(t.Context(), nil); !errors.Is(err, cluster.ErrNotStarted) {
			t.Errorf("before Start: %v", err)
		}
		a, b, _ := startThree(t, net, nil)
		offer(t, b, "orders", 0)
		eventually(t, 2*time.Second, "a knows the provider", func() bool { return len(a.Service("orders").Providers()) == 1 })
		for name, call := range map[string]func() error{
			"no such service": func() error { _, err := a.Service("x").Request(t.Context(), nil); return err },
			"another mode":    func() error { return a.Service("orders").Send(t.Context(), nil) },
		} {
			if err := call(); !errors.Is(err, cluster.ErrNoProvider) || !port.NotRun(err) {
				t.Errorf("%s: %v, want ErrNoProvider, and that the call did not run", name, err)
			}
		}
	})
}

// A member that stops takes only the calls with it that may have run there.
func TestService_MemberFails(t *testing.T) {
	for _, graceful := range []bool{false, true} {
		t.Run(fmt.Sprint("graceful=", graceful), func(t *testing.T) {
			onLAN(t, func(t *testing.T, net *p2ptest.Network) {
				a, b, c := startThree(t, net, nil)
				d := start(t, inMemory(net, "d", "a"))
				for _, n := range []*cluster.Node{b, c, d} {
					offer(t, n, "orders", 20*time.Millisecond)
				}
				eventually(t, 2*time.Second, "a knows the providers", func() bool { return len(a.Service("orders").Providers()) == 3 })
				var ok, lost, failed atomic.Int32
				var callers sync.WaitGroup
				end := time.Now().Add(3 * time.Second)
				for range 12 {
					callers.Go(func() {
						for time.Now().Before(end) {
							began := time.Now()
							switch _, err := a.Service("orders").Request(t.Context(), nil); {
							case err == nil:
								ok.Add(1)
							case port.NotRun(err):
								failed.Add(1)
								t.Errorf("a call failed that could have run elsewhere: %v", err)
							case time.Since(began) > time.Second || !strings.Contains(err.Error(), `may have run on "d"`):
								t.Errorf("a lost call took %v and returned %q, want that it may have run", time.Since(began), err)
								fallthrough
							default:
								lost.Add(1)
							}
						}
					})
				}
				time.Sleep(time.Second)
				if graceful {
					if err := d.Drain(t.Context()); err != nil {
						t.Error(err)
					}
				}
				d.Close()
				callers.Wait()
				if graceful != (lost.Load() == 0) || lost.Load() > 4 || ok.Load() < 1000 {
					t.Errorf("%d calls answered, %d lost, %d failed", ok.Load(), lost.Load(), failed.Load())
				}
				left := a.Service("orders").Providers()
				if len(left) != 2 || left[0].Calls*10 < left[1].Calls*9 || left[1].Calls*10 < left[0].Calls*9 {
					t.Errorf("the two others have an uneven share: %+v", left)
				}
			})
		})
	}
}

func TestService_Dial(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		a, b, c := startThree(t, net, nil)
		for _, n := range []*cluster.Node{b, c} {
			ln, err := n.Listen(80, "web")
			if err != nil {
				t.Fatal(err)
			}
			go func() { // returns when the node closes
				for {
					conn, err := ln.Accept()
					if err != nil {
						return
					}
					_, _ = conn.Write([]byte(n.Name))
					conn.Close()
				}
			}()
		}
		eventually(t, 2*time.Second, "a knows both providers", func() bool { return len(a.Service("web").Providers()) == 2 })
		var names string
		for range 6 {
			conn, err := a.Service("web").Dial(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			name, err := io.ReadAll(conn)
			if err != nil {
				t.Fatal(err)
			}
			conn.Close()
			names += string(name)
		}
		if strings.Count(names, "b") != 3 || strings.Count(names, "c") != 3 {
			t.Errorf("the connections went to %s, want 3 to each", names)
		}
		if _, err := a.Service("web").Request(t.Context(), nil); !errors.Is(err, cluster.ErrNoProvider) || !strings.Contains(err.Error(), "has mode stream") {
			t.Errorf("Request to a service of mode stream = %v, want ErrNoProvider with the mode", err)
		}
		if all := a.Services(); len(all) != 1 || all[0].Name() != "web" {
			t.Errorf("Services = %v, want web", all)
		}
	})
}

// The handler of c fails at once, so it never has a call in progress.
func TestService_FailingHandler(t *testing.T) {
	tier.Slow(t)
	for _, callers := range []int{1, 4, 100} {
		onLAN(t, func(t *testing.T, net *p2ptest.Network) {
			a, b, c := startThree(t, net, nil)
			offer(t, b, "orders", 100*time.Millisecond)
			var repaired atomic.Bool
			err := c.Handle(8080, "orders", port.Request, port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) {
				if !repaired.Load() {
					return nil, errors.New("no database")
				}
				time.Sleep(100 * time.Millisecond)
				return []byte("c"), nil
			}))
			if err != nil {
				t.Fatal(err)
			}
			eventually(t, 2*time.Second, "a knows both providers", func() bool { return len(a.Service("orders").Providers()) == 2 })
			if all, ofC := callFor(t, a, callers, 20*time.Second); ofC > callers/2+15 {
				t.Errorf("%d callers: the broken member has received %d of %d calls", callers, ofC, all)
			}
			if p := c.Problems(); len(p) != 1 || p[0].Kind != cluster.ProblemPort || !strings.Contains(p[0].Why, "no database") {
				t.Errorf("%d callers: problems = %+v, want that of the port, with the error", callers, p)
			}
			repaired.Store(true)
			callFor(t, a, callers, 5*time.Second)
			if all, ofC := callFor(t, a, callers, 2*time.Second); 10*ofC < 4*all {
				t.Errorf("%d callers: the repaired member has received %d of %d calls, want half", callers, ofC, all)
			}
		})
	}
}

// callFor returns the number of requests, and of those that b has not answered.
func callFor(t *testing.T, n *cluster.Node, callers int, d time.Duration) (all, notB int) {
	var calls, others atomic.Int32
	var running sync.WaitGroup
	end := time.Now().Add(d)
	for range callers {
		running.Go(func() {
			for time.Now().Before(end) {
				calls.Add(1)
				if reply, _ := n.Service("orders").Request(t.Context(), nil); string(reply) != "b" {
					others.Add(1)
				}
			}
		})
	}
	running.Wait()
	return int(calls.Load()), int(others.Load())
}

func TestService_DialAvoidsADeadServer(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		a, b, c := startThree(t, net, nil)
		down := map[string]*atomic.Bool{"b": {}, "c": {}}
		for _, n := range []*cluster.Node{b, c} {
			ln, err := n.ListenDeferred(80, "web")
			if err != nil {
				t.Fatal(err)
			}
			go func() { // returns when the node closes
				for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
					if down[n.Name].Load() {
						conn.(*port.Conn).Fail(errors.New("no server"))
						continue
					}
					_, _ = conn.Write([]byte(n.Name))
					conn.Close()
				}
			}()
		}
		eventually(t, 2*time.Second, "a knows both providers", func() bool { return len(a.Service("web").Providers()) == 2 })
		dialFor20s := func() (names string) {
			for range 40 {
				time.Sleep(500 * time.Millisecond)
				conn, err := a.Service("web").Dial(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				name, _ := io.ReadAll(conn)
				conn.Close()
				names += string(name)
			}
			return names
		}
		down["c"].Store(true)
		if names := dialFor20s(); names != strings.Repeat("b", 40) || len(c.Problems()) != 1 {
			t.Errorf("the connections went to %s, and c has the problems %v; want b, and one", names, c.Problems())
		}
		down["c"].Store(false)
		if names := dialFor20s(); strings.Count(names, "c") < 15 {
			t.Errorf("after the repair they went to %s, want both", names)
		}
		down["b"].Store(true)
		down["c"].Store(true)
		if conn, err := a.Service("web").Dial(t.Context()); conn != nil || !port.NotRun(err) || !strings.Contains(err.Error(), "no server") {
			t.Errorf("Dial without any server = %v, %v, want the reason", conn, err)
		}
	})
}

func TestService_RequestIndex(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		a := start(t, inMemory(net, "a"))
		err := a.Handle(8080, "index", port.Request, port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) {
			return fmt.Append(nil, m.Index), nil
		}))
		if err != nil {
			t.Fatal(err)
		}
		eventually(t, 2*time.Second, "a knows its port", func() bool { return len(a.Service("index").Providers()) == 1 })
		if reply, err := a.Service("index").RequestIndex(t.Context(), 7, nil); string(reply) != "7" {
			t.Errorf("RequestIndex(7) = %q, %v", reply, err)
		}
	})
}

func TestService_RequestInto(t *testing.T) {
	inGroup(t, "a", nil, func(t *testing.T, c *clustertest.Cluster) {
		room := append(make([]byte, 0, 8), '>')
		if reply, err := c.Node("a").Service("who").RequestInto(t.Context(), nil, room); string(reply) != ">a" || &reply[0] != &room[0] {
			t.Errorf("RequestInto = %q, %v; want >a in the same memory", reply, err)
		}
		if reply, err := c.Node("a").Service("x").RequestInto(t.Context(), nil, room); string(reply) != ">" || err == nil {
			t.Errorf("RequestInto without a provider = %q, %v; want its argument and an error", reply, err)
		}
	})
}

// callsOf returns the number of calls that a provider has received.
func callsOf(s *cluster.Service, member string) uint64 {
	all := s.Providers()
	return all[slices.IndexFunc(all, func(p cluster.Provider) bool { return p.Name == member })].Calls
}

func TestService_PrefersNearProviders(t *testing.T) {
	for _, every := range []time.Duration{300 * time.Millisecond, 10 * time.Millisecond} {
		inGroup(t, "a near1 near2 mid far", nil, func(t *testing.T, c *clustertest.Cluster) {
			c.Node("a").Unhandle(1)
			c.Wait()
			c.Network.SetDelay(40*time.Millisecond, 0, "mid")
			c.Network.SetDelay(100*time.Millisecond, 0, "far")
			s := c.Node("a").Service("who")
			var calls sync.WaitGroup
			for range 100 {
				calls.Go(func() { must(s.Request(t.Context(), nil)) })
				time.Sleep(every)
			}
			calls.Wait()
			first, second := callsOf(s, "near1"), callsOf(s, "near2")
			t.Logf("with a call every %v, %d of the first 100 stay near", every, first+second)
			if first+second < 95 || min(first, second) < 45 {
				t.Errorf("the near providers have %d and %d of 100 calls, want 95 in equal parts", first, second)
			}
		})
	}
}

func TestService_AvoidsTimeouts(t *testing.T) {
	inGroup(t, "a b stuck", nil, func(t *testing.T, c *clustertest.Cluster) {
		s := c.Node("a").Service("who")
		for range 300 {
			s.Request(timeLimit(t, time.Second), []byte("stuck"))
			time.Sleep(10 * time.Millisecond)
		}
		if n := callsOf(s, "stuck"); n > 5 {
			t.Errorf("%d of 300 calls have timed out, want at most 5", n)
		}
	})
}

func TestService_ExpectedErrorsDoNotCount(t *testing.T) {
	inGroup(t, "a b", nil, func(t *testing.T, c *clustertest.Cluster) {
		c.Node("b").Unhandle(1)
		c.Node("b").Handle(1, "who", port.Request, port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) {
			return nil, &port.Error{Code: 404, Message: "no such user"}
		}))
		time.Sleep(time.Second)
		s := c.Node("a").Service("who")
		for range 20 {
			s.Request(t.Context(), nil)
		}
		if n := callsOf(s, "b"); n != 10 {
			t.Errorf("b has received %d of 20 calls, want 10", n)
		}
	})
}

func TestService_RetryBudget(t *testing.T) {
	var attempts atomic.Int32
	var busy atomic.Bool
	setup := func(n *cluster.Node) {
		n.Handle(2, "work", port.Request, port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) {
			attempts.Add(1)
			switch {
			case busy.Load():
				return nil, port.ErrBusy
			case n.Name != "f":
				return nil, port.ErrDraining
			}
			return nil, nil
		}))
	}
	inGroup(t, "a b c d e f", setup, func(t *testing.T, c *clustertest.Cluster) {
		s := c.Node("a").Service("work")
		busy.Store(true)
		for range 200 {
			if _, err := s.Request(t.Context(), nil); !errors.Is(err, port.ErrBusy) {
				t.Fatalf("Request = %v, want ErrBusy", err)
			}
		}
		if n := attempts.Load(); n < 210 || n > 250 {
			t.Errorf("200 calls made %d attempts, want 210 to 250", n)
		}
		busy.Store(false)
		for range 10 {
			if _, err := s.Request(t.Context(), nil); err != nil {
				t.Errorf("Request while five providers drain = %v", err)
			}
		}
	})
}

func TestService_OwnPortsAreTheLastResort(t *testing.T) {
	inGroup(t, "a b", nil, func(t *testing.T, c *clustertest.Cluster) {
		a := c.Node("a")
		offer(t, a, "local", 0)
		c.Wait()
		key := keyOf(a.Service("who"), "a")
		must(0, a.Leave(t.Context()))
		cluster.MarkDraining(a)
		for name, want := range map[string]string{"who": "b", "local": "a"} {
			s := a.Service(name)
			got := slices.Concat(must(s.Request(t.Context(), nil)), must(s.Request(t.Context(), nil)), must(s.RequestKey(t.Context(), key, nil)))
			for r := range s.RequestAll(t.Context(), nil) {
				got = append(got, r.Data...)
			}
			if string(got) != strings.Repeat(want, 4) {
				t.Errorf("the calls to %s have reached %s, want only %s", name, got, want)
			}
			must(s.RequestTo(t.Context(), "self", nil))
		}
	})
}
