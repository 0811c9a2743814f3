package cluster_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/internal/tier"
	"kith/port"
)

// offerWork lets member b offer the service "work".
func offerWork(workers int, work func(context.Context, *cluster.Node) error) func(*cluster.Node) {
	return func(n *cluster.Node) {
		if n.Name == "b" {
			n.Workers = workers
			n.Handle(2, "work", port.Request, port.HandlerFunc(func(ctx context.Context, _ *port.Message) ([]byte, error) {
				return nil, work(ctx, n)
			}))
		}
	}
}

// callWork makes calls with a timeout of one second, and returns how many have succeeded and were rejected.
func callWork(t *testing.T, c *clustertest.Cluster, perSecond, seconds int) (good, busy int) {
	var answered, rejected atomic.Int32
	var all sync.WaitGroup
	for range perSecond * seconds {
		all.Go(func() {
			if _, err := c.Node("a").Service("work").Request(timeLimit(t, time.Second), nil); err == nil {
				answered.Add(1)
			} else if errors.Is(err, port.ErrBusy) && port.NotRun(err) {
				rejected.Add(1)
			}
		})
		time.Sleep(time.Second / time.Duration(perSecond))
	}
	all.Wait()
	return int(answered.Load()), int(rejected.Load())
}

func wantPortProblem(t *testing.T, n *cluster.Node, want string) {
	t.Helper()
	var got string
	for _, p := range n.Problems() {
		if p.Kind != cluster.ProblemCapacity {
			got += strings.TrimPrefix(p.Title, "port 2 (work) ")
		}
	}
	if got != want {
		t.Errorf("the problems are %q, want %q", got, want)
	}
}

// The handler has a pool for 60 calls a second. With 8 workers, the calls wait in front of it.
func TestOverload_AnswersAtCapacity(t *testing.T) {
	tier.Slow(t)
	const capacity = 60
	for _, workers := range []int{0, 8} {
		for _, rate := range []int{1.2 * capacity, 2 * capacity, 10 * capacity} {
			var pool chan struct{}
			inGroup(t, "a b", offerWork(workers, func(ctx context.Context, _ *cluster.Node) error {
				select {
				case pool <- struct{}{}:
					time.Sleep(100 * time.Millisecond)
					<-pool
				case <-ctx.Done():
				}
				return ctx.Err()
			}), func(t *testing.T, c *clustertest.Cluster) {
				pool = make(chan struct{}, capacity/10)
				time.AfterFunc(10*time.Second, func() { wantPortProblem(t, c.Node("b"), "is overloaded") })
				if good, busy := callWork(t, c, rate, 12); good < 0.8*12*capacity || good+busy < 10*rate {
					t.Errorf("%d workers, %d calls a second: %d succeed and %d are rejected in 12s", workers, rate, good, busy)
				}
				if good, _ := callWork(t, c, capacity/2, 2); good != capacity {
					t.Errorf("%d of %d calls succeed after the overload", good, capacity)
				}
			})
		}
	}
}

func TestOverload_TimeoutsAreAProblem(t *testing.T) {
	for want, result := range map[string]error{"does not answer in time": context.DeadlineExceeded, "": nil} {
		inGroup(t, "a b", offerWork(0, func(ctx context.Context, _ *cluster.Node) error {
			<-ctx.Done()
			return result // a long poll has no error
		}), func(t *testing.T, c *clustertest.Cluster) {
			if _, busy := callWork(t, c, 50, 9); busy > 0 {
				t.Errorf("%d calls are rejected", busy)
			}
			wantPortProblem(t, c.Node("b"), want)
			time.Sleep(80 * time.Second)
			wantPortProblem(t, c.Node("b"), "")
		})
	}
}

func TestWorkers_AllowNestedCalls(t *testing.T) {
	inGroup(t, "a b", offerWork(1, func(ctx context.Context, n *cluster.Node) error {
		_, err := n.Service("who").RequestTo(ctx, "b", nil)
		return err
	}), func(t *testing.T, c *clustertest.Cluster) {
		if good, _ := callWork(t, c, 200, 2); good != 400 {
			t.Errorf("%d of 400 calls succeed", good)
		}
	})
}

func TestLimits_ReachTheParts(t *testing.T) {
	inGroup(t, "a b", func(n *cluster.Node) {
		n.Workers = 1
		n.Limits = cluster.Limits{Queue: 1, TopicMaxMessage: 10, MaxPeers: 7}
	}, func(t *testing.T, c *clustertest.Cluster) {
		a := c.Node("a")
		for range 2 { // one runs and one waits
			go a.Service("who").RequestTo(t.Context(), "b", []byte("b"))
			time.Sleep(time.Second)
		}
		if _, err := a.Service("who").RequestTo(t.Context(), "b", nil); !errors.Is(err, port.ErrBusy) {
			t.Errorf("RequestTo = %v, want ErrBusy", err)
		}
		if err := a.Topics().Publish(t.Context(), "news", make([]byte, 11)); err == nil || a.Server().MaxPeers != 7 {
			t.Errorf("Publish = %v and MaxPeers = %d, want an error and 7", err, a.Server().MaxPeers)
		}
	})
}
