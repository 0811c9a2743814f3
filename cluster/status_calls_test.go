package cluster_test

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/gossip"
	"kith/internal/retry"
	"kith/port"
)

// repeatCall makes a call after each pause, and returns the error of the last.
func repeatCall(times int, pause time.Duration, call func() error) (err error) {
	for range times {
		err = call()
		time.Sleep(pause)
	}
	return err
}

func wantReports(t *testing.T, n *cluster.Node, want ...string) {
	t.Helper()
	var got []string
	now := n.Status()
	for _, p := range now.MemberProblems() {
		got = append(got, p.Title)
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s has the reports %q, want %q", n.Name, got, want)
	}
}

func lastProblemEvent(n *cluster.Node) cluster.ProblemEvent {
	all := n.Status().History.Problems
	return all[len(all)-1]
}

func TestFailingCalls_AreAProblemAtEveryMember(t *testing.T) {
	type caller func(t *testing.T, a *cluster.Node) (call func() error)
	var (
		byName caller = func(t *testing.T, a *cluster.Node) func() error {
			return func() error { _, err := a.Service("upper").Request(t.Context(), nil); return err }
		}
		connecting caller = func(t *testing.T, a *cluster.Node) func() error {
			return func() error {
				client, err := a.ConnectTo(t.Context(), "bee", 8080)
				if err != nil {
					return err
				}
				return client.Close()
			}
		}
		connected caller = func(t *testing.T, a *cluster.Node) func() error {
			client := must(a.ConnectTo(t.Context(), "bee", 8080))
			return func() error { _, err := client.Request(t.Context(), nil); return err }
		}
		dialling caller = func(t *testing.T, a *cluster.Node) func() error {
			return func() error {
				conn, err := a.Dial(t.Context(), "bee:81")
				if err != nil {
					return err
				}
				return conn.Close()
			}
		}
	)
	for name, test := range map[string]struct {
		caller  caller
		rejects uint16 // the port that admits no member; without one, 8080 is closed
		want    string
	}{
		"no provider":              {byName, 0, "service: @upper has no provider"},
		"no port for a new client": {connecting, 0, "calls: calls to port 8080 of bee find no such port"},
		"no port for an old one":   {connected, 0, "calls: calls to port 8080 of bee find no such port"},
		"a service rejects":        {byName, 8080, upperNotAllowed},
		"a port rejects":           {connected, 8080, "calls: calls to port 8080 of bee are not allowed"},
		"a listener rejects":       {dialling, 81, "calls: calls to port 81 of bee are not allowed"},
	} {
		t.Run(name, func(t *testing.T) {
			withUpper(t, func(t *testing.T, c *clustertest.Cluster, a *cluster.Node) {
				bee, call := c.Node("bee"), test.caller(t, a)
				must(bee.Listen(81, ""))
				repair := func() { bee.SetAllow(test.rejects, []string{"*"}) }
				if test.rejects == 0 {
					bee.Unhandle(8080)
					repair = func() { offer(t, bee, "upper", 0) }
				} else {
					bee.SetAllow(test.rejects, []string{"c"})
				}
				repeatCall(8, time.Second, call) // as during a restart
				expectProblems(t, a, 0, "")
				repeatCall(12, time.Second, call)
				expectProblems(t, a, 0, test.want)
				wantReports(t, c.Node("c"), "a reports calls that keep failing")

				repair()
				if err := repeatCall(2, time.Second, call); err != nil {
					t.Fatal(err)
				}
				expectProblems(t, a, 0, "")
				time.Sleep(35 * time.Second)
				wantReports(t, c.Node("c"))
				if e := lastProblemEvent(a); !e.Ended || e.CallsStopped || (test.rejects != 0 && !e.Solved) {
					t.Errorf("the last event is %+v, want the end by a repair", e)
				}
			})
		})
	}
}

func TestFailingCalls_AreNotHiddenByAnotherProvider(t *testing.T) {
	for name, test := range map[string]struct {
		call func(ctx context.Context, s *cluster.Service, i int)
		want string
	}{
		"key": {func(ctx context.Context, s *cluster.Service, i int) { s.RequestKey(ctx, strconv.Itoa(i), nil) }, upperNotAllowed},
		"named": {func(ctx context.Context, s *cluster.Service, i int) {
			s.RequestTo(ctx, []string{"bee", "c"}[i%2], nil)
		}, upperNotAllowed},
		"all": {func(ctx context.Context, s *cluster.Service, _ int) {
			for range s.RequestAll(ctx, nil) {
			}
		}, upperNotAllowed},
		"any, which turns to the other": {func(ctx context.Context, s *cluster.Service, _ int) { s.Request(ctx, nil) }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			withUpper(t, func(t *testing.T, c *clustertest.Cluster, a *cluster.Node) {
				offer(t, c.Node("c"), "upper", 0)
				c.Node("bee").SetAllow(8080, []string{"c"})
				callFor20s := func() {
					for i := range 100 {
						test.call(t.Context(), a.Service("upper"), i)
						time.Sleep(200 * time.Millisecond)
					}
				}
				callFor20s()
				expectProblems(t, a, 0, test.want)
				c.Node("bee").SetAllow(8080, []string{"*"})
				callFor20s()
				expectProblems(t, a, 0, "")
			})
		})
	}
}

const upperNotAllowed = "calls: calls to @upper are not allowed"

func TestFailingCalls_ToAMemberThatHasLeft(t *testing.T) {
	const hasLeft = "calls: calls to port 8080 of bee find that it has left"
	for name, test := range map[string]struct {
		call func(ctx context.Context, a *cluster.Node, old *port.Client) error
		want string
	}{
		"an old client": {func(ctx context.Context, _ *cluster.Node, old *port.Client) error {
			_, err := old.Request(ctx, nil)
			return err
		}, hasLeft},
		"a new client": {func(ctx context.Context, a *cluster.Node, _ *port.Client) error {
			_, err := a.ConnectTo(ctx, "bee", 8080)
			return err
		}, hasLeft},
		"a connection": {func(ctx context.Context, a *cluster.Node, _ *port.Client) error {
			_, err := a.Dial(ctx, "bee:8080")
			return err
		}, hasLeft},
		"a named provider": {func(ctx context.Context, a *cluster.Node, _ *port.Client) error {
			_, err := a.Service("upper").RequestTo(ctx, "bee", nil)
			return err
		}, "service: @upper has no provider"},
	} {
		t.Run(name, func(t *testing.T) {
			withUpper(t, func(t *testing.T, c *clustertest.Cluster, a *cluster.Node) {
				old := must(a.ConnectTo(t.Context(), "bee", 8080))
				c.Node("bee").Close()
				call := func() error {
					ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
					defer cancel()
					return test.call(ctx, a, old)
				}
				repeatCall(3, time.Second, call) // as during a restart
				expectProblems(t, a, 0, "")
				repeatCall(20, time.Second, call)
				expectProblems(t, a, 0, test.want)
			})
		})
	}
}

func TestFailingCalls_SlowCallerThatStops(t *testing.T) {
	withUpper(t, func(t *testing.T, _ *clustertest.Cluster, a *cluster.Node) {
		repeatCall(3, 20*time.Second, func() error { _, err := a.Service("db").Request(t.Context(), nil); return err })
		expectProblems(t, a, 0, "service: @db has no provider")
		expectProblems(t, a, 45*time.Second, "")
		time.Sleep(2 * time.Second)
		if e := lastProblemEvent(a); !e.CallsStopped || e.Solved {
			t.Errorf("the last event is %+v, want that the calls have stopped", e)
		}
	})
}

func TestFailingCalls_ChangeTheRecordTwice(t *testing.T) {
	withUpper(t, func(t *testing.T, c *clustertest.Cluster, a *cluster.Node) {
		changes := func() uint64 { return c.Node("c").Status().EventCounts[gossip.Changed] }
		before := changes()
		for targets := range uint16(3) {
			repeatCall(10, 4*time.Second, func() error {
				for i := range targets {
					a.ConnectTo(t.Context(), "bee", 1+i)
				}
				_, err := a.Service("db").Request(t.Context(), nil)
				return err
			})
		}
		m, _ := c.Node("c").Member(a.ID().ID)
		if p := m.Problems; len(a.Problems()) != 3 || len(p) != 1 || p[0] != (gossip.Problem{Kind: "calls", Since: p[0].Since}) {
			t.Errorf("a has the problems %q and announces %v, want three and one warning", titles(a), p)
		}
		time.Sleep(2 * time.Minute)
		if n := changes() - before; n != 2 {
			t.Errorf("the record has changed %d times, want 2", n)
		}
	})
}

func TestFailingCalls_PingsAndRepetitionsAreNone(t *testing.T) {
	withUpper(t, func(t *testing.T, c *clustertest.Cluster, a *cluster.Node) {
		ctx := t.Context()
		for range 20 {
			a.Service("db").Send(ctx, nil)
			ctx = retry.Repeated(t.Context())
			must(a.Ping(t.Context(), c.Node("bee").ID()))
			a.Dial(port.WithName(t.Context(), "db"), "bee:81") // as gRPC dials each provider
			time.Sleep(time.Second)
		}
		expectProblems(t, a, 0, "")
		wantCalls(t, a, "db", map[string]uint64{"no_provider": 1})
	})
}

func TestFailingCalls_ToOfflineDevicesAreNone(t *testing.T) {
	for name, end := range map[string]func(*clustertest.Cluster){
		"killed": func(c *clustertest.Cluster) { c.Kill("a") },
		"left":   func(c *clustertest.Cluster) { c.Node("a").Close() },
	} {
		t.Run(name, func(t *testing.T) {
			withHub(t, 0, func(t *testing.T, c *clustertest.Cluster) {
				hub := c.Node("hub")
				offer(t, c.Node("a"), "sensor", 0)
				time.Sleep(10 * time.Second)
				end(c)
				repeatCall(30, 3*time.Second, func() error {
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					defer cancel()
					hub.ConnectTo(ctx, "a", 8080)
					_, err := hub.Service("sensor").Request(t.Context(), nil)
					return err
				})
				if all := hub.Status().History.Problems; len(all) > 0 || statsOf(t, hub, "sensor").Calls["no_provider"] < 10 {
					t.Errorf("after the calls %v, the hub has had the problems %+v", statsOf(t, hub, "sensor").Calls, all)
				}
			})
		})
	}
}

func TestFailingCalls_OfDevicesAreNotAnnounced(t *testing.T) {
	withHub(t, 0, func(t *testing.T, c *clustertest.Cluster) { wantOnlyOwnProblem(t, c.Node("a"), c.Node("hub"), "hub") })
}

func TestFailingCalls_OfGuestsAreNotAnnounced(t *testing.T) {
	forBothRoles(t, time.Hour, func(t *testing.T, o cluster.InvitationOptions) {
		withSigner(t, func(t *testing.T, w *joinWorld) {
			guest := w.startGuests(1, o)[0].knows(2)
			wantOnlyOwnProblem(t, guest.Node, w.pub.Node, w.pub.ID().ID.String())
		})
	})
}

func wantOnlyOwnProblem(t *testing.T, caller, server *cluster.Node, peer string) {
	t.Helper()
	repeatCall(20, time.Second, func() error { _, err := caller.ConnectTo(t.Context(), peer, 9999); return err })
	synctest.Wait()
	if m, known := server.Member(caller.ID().ID); len(caller.Problems()) != 1 || !known || len(m.Problems) > 0 {
		t.Errorf("the caller has the problems %q and announces %v, want one and none", titles(caller), m.Problems)
	}
}
