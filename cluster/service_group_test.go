package cluster_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/gossip"
	"kith/internal/tier"
	"kith/p2p/p2ptest"
	"kith/port"
)

// inGroup runs f on virtual time, with members that offer the service "who". Its handler answers with the name of
// the member, unless the request is that name: then it waits until the call is cancelled.
func inGroup(t *testing.T, names string, setup func(*cluster.Node), f func(*testing.T, *clustertest.Cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f(t, clustertest.Start(t, func(n *cluster.Node) {
			n.Logger = discard()
			n.Handle(1, "who", port.Request, port.HandlerFunc(func(ctx context.Context, m *port.Message) ([]byte, error) {
				if string(m.Data) == n.Name {
					<-ctx.Done()
				}
				return []byte(n.Name), ctx.Err()
			}))
			if setup != nil {
				setup(n)
			}
		}, strings.Fields(names)...))
	})
}

func timeLimit(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// askAll returns the sorted names of the members that have answered, and of those whose calls have failed.
func askAll(t *testing.T, ctx context.Context, n *cluster.Node) (answered, failed string) {
	t.Helper()
	names := map[bool][]string{}
	for r := range n.Service("who").RequestAll(ctx, nil) {
		if r.Err == nil && string(r.Data) != r.Name {
			t.Errorf("the reply of %s is %q", r.Name, r.Data)
		}
		names[r.Err == nil] = append(names[r.Err == nil], r.Name)
	}
	slices.Sort(names[true])
	slices.Sort(names[false])
	return strings.Join(names[true], " "), strings.Join(names[false], " ")
}

func awaitState(t *testing.T, c *clustertest.Cluster, observer, name string, want gossip.State) {
	t.Helper()
	eventually(t, time.Minute, fmt.Sprint(name, " is ", want), func() bool { return state(c.Node(observer), c.Node(name)) == want })
}

func TestRequestAll_FollowsMembers(t *testing.T) {
	inGroup(t, "a b c d", nil, func(t *testing.T, c *clustertest.Cluster) {
		expect := func(when, wantAnswered, wantFailed string) {
			t.Helper()
			began := time.Now()
			answered, failed := askAll(t, t.Context(), c.Node("a"))
			if took := time.Since(began); answered != wantAnswered || failed != wantFailed || took > 50*time.Millisecond {
				t.Errorf("%s: %q answered and %q failed in %v, want %q and %q at once", when, answered, failed, took, wantAnswered, wantFailed)
			}
		}
		expect("at first", "a b c d", "")
		c.Kill("d")
		expect("after a kill", "a b c", "d")
		awaitState(t, c, "a", "d", gossip.Suspect)
		expect("with a suspect member", "a b c", "d")
		c.Wait()
		expect("with a dead member", "a b c", "")
		c.Restart("d")
		c.Node("b").Unhandle(1)
		c.Wait()
		expect("after a restart, and without the port of b", "a c d", "")
	})
}

// Starting 100 members takes 4 s of processor time, and ten times that with the race detector.
var groupSize = flag.Int("group", 30, "the number of members in TestRequestAll_OneRoundTrip")

func TestRequestAll_OneRoundTrip(t *testing.T) {
	tier.Slow(t)
	const roundTrip = 20 * time.Millisecond
	var names string
	for i := range *groupSize {
		names += fmt.Sprint(" m", i)
	}
	inGroup(t, names, nil, func(t *testing.T, c *clustertest.Cluster) {
		c.Network.SetDelay(roundTrip/2, 0)
		began := time.Now()
		if _, failed := askAll(t, t.Context(), c.Node("m0")); failed != "" {
			t.Fatalf("the first call has failed for %s", failed)
		}
		t.Logf("the first call, which opens the sessions, took %.1f round trips", float64(time.Since(began))/float64(roundTrip))
		began, replies := time.Now(), 0
		for r := range c.Node("m0").Service("who").RequestAll(timeLimit(t, 10*roundTrip), []byte("m7")) {
			replies++
			took := time.Since(began)
			if r.Name != "m7" && (r.Err != nil || took > roundTrip) {
				t.Errorf("%s has answered %v after %v, want a reply within %v", r.Name, r.Err, took, roundTrip)
			}
			if r.Name == "m7" && (!errors.Is(r.Err, context.DeadlineExceeded) || port.NotRun(r.Err) || replies != *groupSize) {
				t.Errorf("the stuck member has reply %d, with %v; want the last, with a timeout", replies, r.Err)
			}
		}
		if replies != *groupSize {
			t.Errorf("%d replies, want %d", replies, *groupSize)
		}
	})
}

func TestRequestAll_BreakCancels(t *testing.T) {
	inGroup(t, "a b c", nil, func(t *testing.T, c *clustertest.Cluster) {
		askAll(t, t.Context(), c.Node("a"))
		for r := range c.Node("a").Service("who").RequestAll(t.Context(), []byte("c")) {
			if r.Name == "b" {
				break
			}
		}
		if err := c.Node("c").Drain(timeLimit(t, time.Second)); err != nil {
			t.Errorf("the handler of c is still running: %v", err)
		}
	})
}

// groupCalls returns the calls to a service that wait for the join. Each returns its first error.
func groupCalls(s *cluster.Service) map[string]func(context.Context) error {
	return map[string]func(context.Context) error{
		"RequestAll": func(ctx context.Context) (err error) {
			for r := range s.RequestAll(ctx, nil) {
				if err == nil {
					err = r.Err
				}
			}
			return err
		},
		"SendAll":    func(ctx context.Context) error { return s.SendAll(ctx, nil) },
		"RequestKey": func(ctx context.Context) error { _, err := s.RequestKey(ctx, "k", nil); return err },
		"RequestTo":  func(ctx context.Context) error { _, err := s.RequestTo(ctx, "a", nil); return err },
	}
}

func TestGroup_CannotCall(t *testing.T) {
	inGroup(t, "a b", nil, func(t *testing.T, c *clustertest.Cluster) {
		c.Kill("b")
		for want, n := range map[error]*cluster.Node{cluster.ErrNotStarted: {}, cluster.ErrClosed: c.Node("b"), port.ErrNoPort: c.Node("a")} {
			for name, call := range groupCalls(n.Service("missing")) {
				if err := call(t.Context()); !errors.Is(err, want) || !port.NotRun(err) {
					t.Errorf("%s = %v, want %v, and that the call did not run", name, err, want)
				}
			}
			if got := n.Service("missing").Owners("k"); len(got) != 0 {
				t.Errorf("Owners() = %v, want none", got)
			}
		}
	})
}

// A node that has just started does not take itself for the whole group.
func TestGroup_WaitsForJoin(t *testing.T) {
	setup := func(n *cluster.Node) { n.Handle(2, "who", port.Send, echo) }
	inGroup(t, "a b c d", setup, func(t *testing.T, c *clustertest.Cluster) {
		c.Network.Partition([]string{"d"})
		s := c.Restart("d").Service("who")
		if got := s.Owners("k"); len(got) != 0 {
			t.Errorf("Owners() before the join = %v, want none", got)
		}
		if _, err := c.Node("d").Service("missing").Request(t.Context(), nil); !errors.Is(err, cluster.ErrNoProvider) || !strings.Contains(err.Error(), "not joined") {
			t.Errorf("Request before the join = %v, want ErrNoProvider with the reason", err)
		}
		var calls sync.WaitGroup
		for name, call := range groupCalls(s) {
			err := call(timeLimit(t, time.Second))
			if _, ok := errors.AsType[*gossip.JoinError](err); !ok || !errors.Is(err, context.DeadlineExceeded) || !port.NotRun(err) {
				t.Errorf("%s in a partition = %v, want a timeout with the JoinError, and that the call did not run", name, err)
			}
			calls.Go(func() {
				if err := call(t.Context()); err != nil {
					t.Errorf("%s = %v", name, err)
				}
			})
		}
		c.Network.Heal()
		if answered, _ := askAll(t, t.Context(), c.Node("d")); answered != "a b c d" {
			t.Errorf("RequestAll has reached %q, want all", answered)
		}
		calls.Wait()
	})
}

func TestSendAll(t *testing.T) {
	var mu sync.Mutex
	received := map[string]string{}
	setup := func(n *cluster.Node) {
		n.Handle(2, "notes", port.Send, port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) {
			time.Sleep(time.Duration('z'-m.Data[0]) * time.Millisecond) // later messages would overtake
			mu.Lock()
			defer mu.Unlock()
			received[n.Name] += string(m.Data)
			return nil, nil
		}))
	}
	inGroup(t, "a b c d", setup, func(t *testing.T, c *clustertest.Cluster) {
		s := c.Node("a").Service("notes")
		for _, b := range []byte("abcdefghijkl") {
			if err := s.SendAll(t.Context(), []byte{b}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second)
		c.Kill("c")
		c.Node("d").SetAllow(2, nil)
		time.Sleep(10 * time.Millisecond)
		err := s.SendAll(t.Context(), []byte("m"))
		e, ok := errors.AsType[*cluster.SendAllError](err)
		if !ok || e.Sent != 2 || len(e.Failed) != 2 || e.Failed[0].Name != "c" || !errors.Is(err, port.ErrNotAllowed) || port.NotRun(err) {
			t.Errorf("SendAll = %v, want a SendAllError for c and d, and that it may not be repeated", err)
		}
		for _, want := range []string{`service "notes": not sent to 2 of 4 members`, `port 2 of "c": unreachable`, `port 2 of "d": not allowed`} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("SendAll = %q, want it to contain %q", err, want)
			}
		}
		time.Sleep(time.Second)
		mu.Lock()
		defer mu.Unlock()
		if got, want := fmt.Sprint(received), "map[a:abcdefghijklm b:abcdefghijklm c:abcdefghijkl d:abcdefghijkl]"; got != want {
			t.Errorf("the members have handled %s, want %s", got, want)
		}
	})
}

func TestRequestTo(t *testing.T) {
	inGroup(t, "a b dead left other", nil, func(t *testing.T, c *clustertest.Cluster) {
		s, b := c.Node("a").Service("who"), c.Node("b").ID()
		c.Kill("dead")
		c.Node("left").Close()
		c.Node("other").Unhandle(1)
		for range 2 { // a second call to an absent member does not wait either
			began := time.Now()
			if _, err := s.RequestTo(t.Context(), "dead", nil); err == nil || time.Since(began) > 50*time.Millisecond {
				t.Errorf("RequestTo(a killed member) = %v after %v, want an error at once", err, time.Since(began))
			}
		}
		c.Wait()
		for _, pause := range []time.Duration{0, 0, 2 * time.Minute} { // at last the absent members are in Past
			time.Sleep(pause)
			for peer, want := range map[string]string{
				"b": "b", "self": "a", b.String(): "b", b.ID.String(): "b", fmt.Sprint("b/", b.Generation): "b",
				"b/1":                         `member "b/1": stale generation`,
				"dead":                        `member "dead": unreachable: it has failed`,
				"left":                        `member "left": unreachable: it has left`,
				"other":                       `member "other": it takes no requests`,
				"nobody":                      `no member "nobody"`,
				"":                            `no member ""`,
				p2ptest.ID("nobody").String(): "no such member",
			} {
				began := time.Now()
				reply, err := s.RequestTo(t.Context(), peer, nil)
				if string(reply) != want && (!port.NotRun(err) || !strings.Contains(err.Error(), want)) || time.Since(began) > 50*time.Millisecond {
					t.Errorf("RequestTo(%q) = %q, %v after %v; want %q at once", peer, reply, err, time.Since(began), want)
				}
			}
		}
		c.Restart("b")
		c.Wait()
		if reply, err := s.RequestTo(t.Context(), "b", nil); string(reply) != "b" {
			t.Errorf("RequestTo(b) after its restart = %q, %v", reply, err)
		}
	})
}

// placement returns the member that answers for each of 1000 keys.
func placement(t *testing.T, n *cluster.Node) (members []string) {
	t.Helper()
	for key := range 1000 {
		members = append(members, n.Service("who").Owners(fmt.Sprint(key))[0].Name)
	}
	return members
}

// Only the keys of the killed member move, and only calls that were sent to it fail.
func TestRequestKey_OneOfFiveIsKilled(t *testing.T) {
	tier.Slow(t)
	inGroup(t, "a b c d e", nil, func(t *testing.T, c *clustertest.Cluster) {
		before, s := placement(t, c.Node("b")), c.Node("a").Service("who")
		var heirs []string
		for key := range before {
			heirs = append(heirs, s.Owners(fmt.Sprint(key))[1].Name)
		}
		var calls, lost atomic.Int32
		var callers sync.WaitGroup
		kill, end := time.Now().Add(100*time.Millisecond), time.Now().Add(12*time.Second)
		for first := range 10 {
			callers.Go(func() {
				for key := first; time.Now().Before(end); key = (key + 10) % len(before) {
					began := time.Now()
					reply, err := s.RequestKey(t.Context(), fmt.Sprint(key), nil)
					calls.Add(1)
					switch owner := before[key]; {
					case time.Since(began) > 50*time.Millisecond:
						t.Errorf("key %d took %v", key, time.Since(began))
					case string(reply) == owner, owner == "e" && string(reply) == heirs[key] && !time.Now().Before(kill):
					case err != nil && owner == "e" && strings.Contains(err.Error(), `may have run on "e"`) && began.Sub(kill) <= time.Millisecond:
						lost.Add(1)
					default:
						t.Errorf("key %d of %s, %v after the kill: %q, %v", key, owner, began.Sub(kill), reply, err)
					}
					if began.Sub(kill) > 100*time.Millisecond {
						time.Sleep(50 * time.Millisecond)
					}
				}
			})
		}
		time.Sleep(time.Until(kill))
		c.Kill("e")
		awaitState(t, c, "a", "e", gossip.Suspect)
		if !slices.Equal(placement(t, c.Node("a")), before) {
			t.Error("keys have moved while their owner is only suspect")
		}
		awaitState(t, c, "a", "e", gossip.Dead)
		callers.Wait()
		moved := 0
		for key, owner := range placement(t, c.Node("c")) {
			if owner != before[key] {
				moved++
			}
			if owner == "e" || owner != before[key] && (before[key] != "e" || owner != heirs[key]) {
				t.Errorf("key %d belonged to %s and now to %s", key, before[key], owner)
			}
		}
		t.Logf("%d of %d keys have moved; %d of %d calls have failed", moved, len(before), lost.Load(), calls.Load())
		c.Restart("e")
		if c.Wait(); !slices.Equal(placement(t, c.Node("a")), before) {
			t.Error("the restarted member has not got its keys back")
		}
	})
}

// keyOf returns a key that a member owns.
func keyOf(s *cluster.Service, member string) string {
	for key := 0; ; key++ {
		if s.Owners(fmt.Sprint(key))[0].Name == member {
			return fmt.Sprint(key)
		}
	}
}

func TestRequestKey_RejectedKeysStay(t *testing.T) {
	setup := func(n *cluster.Node) {
		switch n.Name {
		case "busy":
			n.Unhandle(1)
			n.Handle(1, "who", port.Request, port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) { return nil, port.ErrBusy }))
		case "private":
			n.Allow = map[uint16][]string{1: {"busy"}}
		case "small":
			n.MaxMessage = 1 << 10
		}
	}
	inGroup(t, "a busy private small", setup, func(t *testing.T, c *clustertest.Cluster) {
		s := c.Node("a").Service("who")
		for owner, want := range map[string]error{"busy": port.ErrBusy, "private": port.ErrNotAllowed, "small": port.ErrTooLarge} {
			for range 2 {
				if reply, err := s.RequestKey(t.Context(), keyOf(s, owner), make([]byte, 1<<16)); !errors.Is(err, want) || !port.NotRun(err) {
					t.Errorf("RequestKey(a key of %s) = %q, %v; want %v", owner, reply, err, want)
				}
			}
		}
	})
}

func TestRequestKey_AbsentOwner(t *testing.T) {
	for name, remove := range map[string]func(*testing.T, *clustertest.Cluster){
		"draining":     func(t *testing.T, c *clustertest.Cluster) { c.Node("c").Drain(t.Context()) },
		"without port": func(_ *testing.T, c *clustertest.Cluster) { c.Node("c").Unhandle(1) },
		"crashed":      func(_ *testing.T, c *clustertest.Cluster) { c.Network.Crash("c") },
	} {
		inGroup(t, "a b c", nil, func(t *testing.T, c *clustertest.Cluster) {
			s := c.Node("a").Service("who")
			key := keyOf(s, "c")
			want := s.Owners(key)[1].Name
			remove(t, c)
			if reply, err := s.RequestKey(t.Context(), key, nil); string(reply) != want {
				t.Errorf("the owner is %s: RequestKey = %q, %v; want %s", name, reply, err, want)
			}
		})
	}
}
