package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kith/cluster"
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
			go func() { // ends with the node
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
