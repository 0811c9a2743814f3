package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/internal/tier"
	"kith/port"
	"kith/topic"
)

func offerIsolationServices(t *testing.T) func(*cluster.Node) {
	nothing := port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) { return nil, nil })
	return func(n *cluster.Node) {
		n.Logger = slog.New(slog.DiscardHandler)
		if err := errors.Join(n.Handle(1, "ask", port.Request, nothing), n.Handle(2, "tell", port.Send, nothing)); err != nil {
			t.Fatal(err)
		}
	}
}

// startIsolationGroup starts members that all offer two services. Only n0 subscribes to a topic.
func startIsolationGroup(t *testing.T, size int) *clustertest.Cluster {
	var names []string
	for i := range size {
		names = append(names, fmt.Sprint("n", i))
	}
	c := clustertest.Start(t, offerIsolationServices(t), names...)
	if _, err := c.Node("n0").Topics().Subscribe("t"); err != nil {
		t.Fatal(err)
	}
	time.Sleep(5 * time.Second)
	return c
}

// reachesAll checks whether the operations on all members succeed.
func reachesAll(t *testing.T, n *cluster.Node, name string, want bool) {
	t.Helper()
	for op, f := range map[string]func(context.Context) error{
		"Flush": func(ctx context.Context) error {
			return errors.Join(n.Topics().Publish(ctx, name, nil), n.Topics().Flush(ctx))
		},
		"SendAll": func(ctx context.Context) error { return n.Service("tell").SendAll(ctx, nil) },
		"RequestAll": func(ctx context.Context) (err error) {
			own := false
			for r := range n.Service("ask").RequestAll(ctx, nil) {
				own = own || r.Member == n.ID() && r.Err == nil
				err = errors.Join(err, r.Err)
			}
			if !own {
				t.Error("RequestAll has not called the node itself")
			}
			return err
		},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		if err := f(ctx); (err == nil) != want {
			t.Errorf("%s = %v, want success: %v", op, err, want)
		}
		cancel()
	}
}

func TestCutOff(t *testing.T) {
	partition := func(c *clustertest.Cluster) { c.Network.Partition([]string{"n1"}) }
	for name, tc := range map[string]struct {
		size     int
		fault    func(*clustertest.Cluster)
		succeeds bool
	}{
		"one of two":           {2, partition, false},
		"one of eight":         {8, partition, false},
		"all sessions reset":   {3, func(c *clustertest.Cluster) { c.Kill("n0"); c.Kill("n2") }, false},
		"dead among living":    {3, func(c *clustertest.Cluster) { c.Kill("n0") }, true},
		"the others have left": {2, func(c *clustertest.Cluster) { c.Node("n0").Close() }, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startIsolationGroup(t, tc.size)
				tc.fault(c)
				time.Sleep(40 * time.Second)
				reachesAll(t, c.Node("n1"), "without.subscribers", tc.succeeds)
				reachesAll(t, c.Node("n1"), "t", tc.succeeds)
			})
		})
	}
}

func TestCutOff_FlushWaitsForTheReturn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startIsolationGroup(t, 4)
		hub := c.Node("n1").Topics()
		c.Network.Partition([]string{"n1"})
		time.AfterFunc(35*time.Second, c.Network.Heal)
		err := errors.Join(hub.Publish(t.Context(), "t", nil), hub.Flush(t.Context()))
		if got, _ := c.Node("n0").Topics().TopicStats("t"); err != nil || got.Received.Messages != 1 {
			t.Errorf("Flush = %v when the subscriber has %d messages", err, got.Received.Messages)
		}
		c.Wait()
		time.Sleep(10 * time.Second)
		reachesAll(t, c.Node("n1"), "t", true)
	})
}

func TestCutOff_NoSuccessBeforeAllAreFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 8
		c := startIsolationGroup(t, size)
		c.Network.SetDelay(10*time.Millisecond, 0)
		c.Network.SetDelay(100*time.Millisecond, 0, "n7")
		c.Network.Partition([]string{"n1"})
		time.Sleep(40 * time.Second)
		c.Network.Heal()
		for healed := time.Now(); time.Since(healed) < time.Minute; time.Sleep(time.Millisecond) {
			replies := slices.Collect(c.Node("n1").Service("ask").RequestAll(t.Context(), nil))
			if slices.ContainsFunc(replies, func(r cluster.Reply) bool { return r.Err != nil }) {
				continue
			}
			if len(replies) != size {
				t.Errorf("RequestAll succeeds with %d of %d members", len(replies), size)
			}
			return
		}
		t.Error("RequestAll still fails a minute after the partition")
	})
}

// A call that has chosen its providers before the member returns must not conclude afterwards that none is missing.
func TestCutOff_MemberReturnsDuringACall(t *testing.T) {
	tier.Integration(t) // it needs real time
	t.Parallel()
	c := clustertest.Start(t, offerIsolationServices(t), "n0", "n1")
	n := c.Node("n1")
	c.Kill("n0")
	c.Wait()
	resume := cluster.PauseIsolationChecks(n)
	defer resume()
	done := make(chan []cluster.Reply, 1)
	go func() { done <- slices.Collect(n.Service("ask").RequestAll(t.Context(), nil)) }()
	c.Restart("n0")
	c.Wait()
	resume()
	replies := <-done
	if len(replies) < 2 && !slices.ContainsFunc(replies, func(r cluster.Reply) bool { return r.Err != nil }) {
		t.Errorf("RequestAll succeeds with %d of 2 members", len(replies))
	}
}

// Gossip stops listing the dead after minutes, and forgets them after a day.
func TestCutOff_Lasts(t *testing.T) {
	outage := 10 * time.Minute
	if os.Getenv("KITH_LONG") != "" {
		outage = 25 * time.Hour
	}
	synctest.Test(t, func(t *testing.T) {
		c := startIsolationGroup(t, 2)
		c.Kill("n0")
		time.Sleep(outage)
		reachesAll(t, c.Node("n1"), "t", false)
	})
}

func TestShutdown_ReportsADeclinedStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startIsolationGroup(t, 2)
		c.Node("n0").SetAllow(0, []string{"another"})
		time.Sleep(2 * time.Second)
		n := c.Node("n1")
		if err := errors.Join(n.Topics().Publish(t.Context(), "t", nil), n.Shutdown(t.Context())); !errors.Is(err, topic.ErrRejected) {
			t.Errorf("Shutdown = %v, want topic.ErrRejected", err)
		}
	})
}
