package cluster_test

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/cluster/errcode"
	"kith/gossip"
	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/port"
	"kith/topic"
)

// A call in progress finishes, and meanwhile no other call waits for the member or fails.
func TestShutdown_DoesNotStallCallers(t *testing.T) {
	const work = 20 * time.Second
	setup := func(n *cluster.Node) {
		n.Handle(2, "slow", port.Request, port.HandlerFunc(func(ctx context.Context, _ *port.Message) ([]byte, error) {
			time.Sleep(work)
			if err := n.SetMeta("jobs", []byte("0")); err != nil {
				return nil, err
			}
			return n.Service("who").RequestTo(ctx, "b", nil) // a node that has left can still call others
		}))
	}
	inGroup(t, "a b c", setup, func(t *testing.T, c *clustertest.Cluster) {
		s, leaving := c.Node("a").Service("who"), c.Node("c")
		key := keyOf(s, "c")
		ended := make(chan error, 2)
		go func() { _, err := c.Node("a").Service("slow").RequestTo(t.Context(), "c", nil); ended <- err }()
		time.Sleep(time.Second)
		go func() { ended <- leaving.Shutdown(t.Context()) }()
		for i := range 10 {
			began := time.Now()
			if _, err := s.RequestKey(t.Context(), key, nil); err != nil || time.Since(began) > 50*time.Millisecond {
				t.Errorf("RequestKey = %v after %v, want a reply at once", err, time.Since(began))
			}
			time.Sleep(time.Second)
			if answered, failed := askAll(t, t.Context(), c.Node("a")); answered != "a b" || failed != "" {
				t.Errorf("after %d s, %q answer and %q fail, want only a and b", i+1, answered, failed)
			}
		}
		if got := state(c.Node("a"), leaving); got != gossip.Left || !errors.Is(leaving.Ready(), port.ErrDraining) || !leaving.Live() {
			t.Errorf("the member is %v, with Ready() = %v and Live() = %v; want left, draining and live", got, leaving.Ready(), leaving.Live())
		}
		if problems := leaving.Problems(); len(problems) > 0 {
			t.Errorf("a node that shuts down has the problems %v", problems)
		}
		if err := errors.Join(<-ended, <-ended); err != nil || leaving.Err() != cluster.ErrClosed {
			t.Errorf("the call and Shutdown = %v, and Err() = %v; want nil and ErrClosed", err, leaving.Err())
		}
	})
}

// A member that has not run the request must not be missing from replies that all report success.
func TestShutdown_RequestAllNamesTheStoppingMember(t *testing.T) {
	inGroup(t, "a b", nil, func(t *testing.T, c *clustertest.Cluster) {
		a, b := c.Node("a"), c.Node("b")
		askAll(t, t.Context(), a)
		c.Network.SetDelay(25*time.Millisecond, 0)
		var all sync.WaitGroup
		all.Go(func() {
			if err := b.Shutdown(t.Context()); err != nil {
				t.Error(err)
			}
		})
		time.Sleep(20 * time.Millisecond) // the news is still on its way
		replies := slices.Collect(a.Service("who").RequestAll(t.Context(), nil))
		all.Wait()
		if len(replies) != 2 || replies[0].Err != nil {
			t.Fatalf("RequestAll = %+v, want the answer of a and a reply for b", replies)
		}
		if r := replies[1]; r.Name != "b" || !errors.Is(r.Err, port.ErrDraining) || !port.NotRun(r.Err) {
			t.Errorf("the reply of %q has the error %v, want ErrDraining of b for a call that has not run", r.Name, r.Err)
		}
		if answered, failed := askAll(t, t.Context(), a); answered != "a" || failed != "" {
			t.Errorf("afterwards, %q answer and %q fail, want only an answer of a", answered, failed)
		}
	})
}

func TestShutdown_IdleConnection(t *testing.T) {
	inGroup(t, "a b", nil, func(t *testing.T, c *clustertest.Cluster) {
		ln, err := c.Node("b").Listen(4, "raft")
		if err != nil {
			t.Fatal(err)
		}
		go ln.Accept()
		conn, err := c.Node("a").Dial(t.Context(), "b:4")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		began := time.Now()
		err = c.Node("b").Shutdown(timeLimit(t, 3*time.Second))
		if took := time.Since(began); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "1 connections open") || took > 3100*time.Millisecond {
			t.Errorf("Shutdown = %v after %v, want a timeout after 3s that names the connection", err, took)
		}
		if _, err := io.ReadAll(conn); err == nil {
			t.Error("the connection has ended without an error")
		}
	})
}

func TestShutdown_AtAnyTime(t *testing.T) {
	inGroup(t, "a b c", nil, func(t *testing.T, c *clustertest.Cluster) {
		c.Network.Partition([]string{"c"})
		for name, n := range map[string]*cluster.Node{"not started": {}, "running": c.Node("a"), "in a partition": c.Node("c")} {
			for range 2 {
				began := time.Now()
				if err := n.Shutdown(t.Context()); err != nil || n.Err() != cluster.ErrClosed || time.Since(began) > 5*time.Second {
					t.Errorf("%s: Shutdown = %v after %v, and Err() = %v", name, err, time.Since(began), n.Err())
				}
			}
		}
	})
}

// The last message of a handler that is still running arrives too.
func TestShutdown_FlushesTopics(t *testing.T) {
	setup := func(n *cluster.Node) {
		n.Handle(2, "work", port.Send, port.HandlerFunc(func(ctx context.Context, _ *port.Message) ([]byte, error) {
			time.Sleep(10 * time.Second)
			return nil, n.Topics().Publish(ctx, "news", []byte("last"))
		}))
	}
	inGroup(t, "a b", setup, func(t *testing.T, c *clustertest.Cluster) {
		const count = 300
		sub, err := c.Node("a").Topics().Subscribe("news")
		if err != nil {
			t.Fatal(err)
		}
		c.Network.SetDelay(50*time.Millisecond, 0)
		c.Node("a").Unhandle(2)
		c.Wait()
		err = c.Node("a").Service("work").SendAll(t.Context(), nil)
		time.Sleep(time.Second)
		for range count {
			err = errors.Join(err, c.Node("b").Topics().Publish(t.Context(), "news", make([]byte, 1000)))
		}
		if err = errors.Join(err, c.Node("b").Shutdown(timeLimit(t, time.Minute))); err != nil {
			t.Fatal(err)
		}
		received := 0
		for m, err := range sub.Messages(timeLimit(t, time.Minute)) {
			if err != nil {
				t.Fatalf("after %d messages: %v", received, err)
			}
			if received++; string(m.Data) == "last" {
				break
			}
		}
		if received != count+1 {
			t.Errorf("%d messages have arrived, want %d", received, count+1)
		}
	})
}

// A node that has left notices no failures and cannot join, so nothing else would stop the wait for acknowledgements.
func TestShutdown_SubscriberHasFailed(t *testing.T) {
	inGroup(t, "a b", nil, func(t *testing.T, c *clustertest.Cluster) {
		if _, err := c.Node("b").Topics().Subscribe("news"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) // until a has the record of b
		c.Network.Crash("b")
		c.Kill("b")
		if err := c.Node("a").Topics().Publish(t.Context(), "news", nil); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		err := c.Node("a").Shutdown(timeLimit(t, time.Hour))
		if e, ok := errors.AsType[*topic.FlushError](err); !ok || !slices.Equal(e.Subscribers, []string{"b"}) || time.Since(began) > 20*time.Second {
			t.Errorf("Shutdown = %v after %v, want a FlushError for b within 20s", err, time.Since(began))
		}
	})
}

func TestShutdown_ReturnsTheErrorOfClosingTheTopics(t *testing.T) {
	inGroup(t, "a b", nil, func(t *testing.T, c *clustertest.Cluster) {
		if _, err := c.Node("b").Topics().Subscribe("news"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) // until a has the record of b
		c.Network.Crash("b")
		c.Kill("b")
		a := c.Node("a")
		if err := a.Topics().Publish(t.Context(), "news", nil); err != nil {
			t.Fatal(err)
		}
		if a.Close() == nil { // first, so that only Hub.Close waits
			t.Error("Close = nil, want a FlushError")
		}
		err := a.Shutdown(t.Context())
		if e, ok := errors.AsType[*topic.FlushError](err); !ok || !slices.Equal(e.Subscribers, []string{"b"}) {
			t.Errorf("Shutdown = %v, want a FlushError for b", err)
		}
	})
}

// A subscriber with a session may need longer than DialTimeout.
func TestShutdown_WaitsForADistantSubscriber(t *testing.T) {
	setup := func(n *cluster.Node) { n.DialTimeout = 100 * time.Millisecond }
	inGroup(t, "a b", setup, func(t *testing.T, c *clustertest.Cluster) {
		if _, err := c.Node("b").Topics().Subscribe("news"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) // until a has the record of b
		c.Network.SetDelay(time.Second, 0)
		if err := errors.Join(c.Node("a").Topics().Publish(t.Context(), "news", nil), c.Node("a").Shutdown(timeLimit(t, time.Hour))); err != nil {
			t.Errorf("Publish and Shutdown = %v", err)
		}
	})
}

func TestShutdown_UnderCalls(t *testing.T) { stopUnderCalls(t, 5) }

func TestShutdown_500TimesUnderCalls(t *testing.T) {
	tier.Integration(t)
	stopUnderCalls(t, 500)
}

// stopUnderCalls stops one of two providers again and again, at round trips of 2 and 50 ms.
func stopUnderCalls(t *testing.T, stops int) {
	for _, delay := range []time.Duration{time.Millisecond, 25 * time.Millisecond} {
		var unhandled atomic.Int64
		inGroup(t, "a b", func(n *cluster.Node) { offerSinks(t, n, &unhandled) }, func(t *testing.T, c *clustertest.Cluster) {
			c.Network.SetDelay(delay, 0)
			a, random := c.Node("a"), seeded.Rand(t, 1)
			key := keyOf(a.Service("who"), "b")
			for i := 0; i < stops && !t.Failed(); i++ {
				b := c.Node("b")
				var all sync.WaitGroup
				pause := 6*delay + time.Duration(random.Int64N(int64(4*delay)))
				all.Go(func() {
					time.Sleep(pause)
					if err := b.Shutdown(timeLimit(t, time.Second)); err != nil {
						t.Errorf("delay %v, stop %d: %v", delay, i, err)
					}
				})
				for range 16 {
					callInEachWay(t, a, key, &all)
					unhandled.Add(1)
					time.Sleep(delay * 3 / 4)
				}
				all.Wait()
				c.Restart("b")
				c.Wait()
			}
			if n := unhandled.Load(); n != 0 {
				t.Errorf("delay %v: %d messages are lost", delay, n)
			}
		})
	}
}

func offerSinks(t *testing.T, n *cluster.Node, unhandled *atomic.Int64) {
	n.Handle(2, "messages", port.Send, port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) {
		unhandled.Add(-1)
		return nil, nil
	}))
	ln, err := n.Listen(3, "conns")
	if err != nil {
		t.Error(err)
		return
	}
	go func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			conn.Close()
		}
	}()
}

func callInEachWay(t *testing.T, n *cluster.Node, key string, all *sync.WaitGroup) {
	check := func(_ []byte, err error) {
		if err != nil {
			t.Error(err)
		}
	}
	all.Go(func() { check(n.Service("who").Request(t.Context(), nil)) })
	all.Go(func() { check(n.Service("who").RequestKey(t.Context(), key, nil)) })
	all.Go(func() { check(nil, n.Service("messages").Send(t.Context(), nil)) })
	all.Go(func() {
		conn, err := n.Service("conns").Dial(t.Context())
		check(nil, err)
		if err == nil {
			check(io.ReadAll(conn))
			conn.Close()
		}
	})
}

// withCommands runs a test in which a has just sent a one-way message to b, over a link with the given delay.
func withCommands(t *testing.T, delay time.Duration, test func(t *testing.T, c *clustertest.Cluster, arrived *atomic.Int64)) {
	var arrived atomic.Int64
	setup := func(n *cluster.Node) {
		n.Handle(2, "commands", port.Send, port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) {
			arrived.Add(1)
			return nil, nil
		}))
	}
	inGroup(t, "a b", setup, func(t *testing.T, c *clustertest.Cluster) {
		client, err := c.Node("a").ConnectTo(t.Context(), "b", 2)
		if err != nil {
			t.Fatal(err)
		}
		c.Network.SetDelay(delay, 0)
		if err := client.Send(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		test(t, c, &arrived)
	})
}

func TestShutdown_WaitsForSentMessages(t *testing.T) {
	withCommands(t, 5*time.Second, func(t *testing.T, c *clustertest.Cluster, arrived *atomic.Int64) {
		if err := c.Node("a").Shutdown(t.Context()); err != nil || arrived.Load() != 1 {
			t.Errorf("Shutdown = %v after %d messages have arrived, want nil after 1", err, arrived.Load())
		}
	})
}

// A send either fails without having run, or its message is confirmed.
func TestStop_BesideASenderThatNeverStops(t *testing.T) {
	for _, orderly := range []bool{true, false} {
		withCommands(t, 20*time.Millisecond, func(t *testing.T, c *clustertest.Cluster, arrived *atomic.Int64) {
			a := c.Node("a")
			client := must(a.ConnectTo(t.Context(), "b", 2))
			var sent atomic.Int64
			var senders sync.WaitGroup
			for _, send := range []func(context.Context, []byte) error{client.Send, a.Service("commands").Send} {
				senders.Go(func() {
					err := send(t.Context(), nil)
					for ; err == nil; err = send(t.Context(), nil) {
						sent.Add(1)
						time.Sleep(time.Millisecond)
					}
					if !port.NotRun(err) {
						t.Errorf("the last send has failed with %v, which may have run", err)
					}
				})
			}
			time.Sleep(time.Second)
			stop := a.Close
			if orderly {
				stop = func() error { return a.Shutdown(t.Context()) }
			}
			err := stop()
			senders.Wait()
			if want := sent.Load() + 1; err != nil || arrived.Load() != want {
				t.Errorf("orderly %v: the stop returns %v after %d of %d messages have arrived", orderly, err, arrived.Load(), want)
			}
		})
	}
}

// The session ends before the ports do, so a sender that waits for room dials again.
func TestStop_WaitingSendersDoNotBlameTheReceiver(t *testing.T) {
	setup := func(n *cluster.Node) {
		n.Handle(2, "stuck", port.Send, port.HandlerFunc(func(ctx context.Context, _ *port.Message) ([]byte, error) {
			<-ctx.Done()
			return nil, nil
		}))
	}
	inGroup(t, "a b", setup, func(t *testing.T, c *clustertest.Cluster) {
		a := c.Node("a")
		a.Unhandle(2)
		client := must(a.ConnectTo(t.Context(), "b", 2))
		c.Network.SetDelay(20*time.Millisecond, 0)
		var senders sync.WaitGroup
		service := a.Service("stuck")
		for _, send := range []func(context.Context, []byte) error{client.Send, service.Send, service.SendAll} {
			senders.Go(func() {
				var err error
				for err == nil {
					err = send(t.Context(), make([]byte, 1000))
				}
				if code := errcode.Of(err).Socket; code != "ECLOSED" {
					t.Errorf("the last send has failed with %s: %v; want ECLOSED", code, err)
				}
			})
		}
		time.Sleep(time.Second)
		if err := a.Shutdown(t.Context()); err != nil {
			t.Errorf("Shutdown = %v", err)
		}
		senders.Wait()
	})
}

// The message has arrived, but no confirmation can.
func TestShutdown_SilentReceiverIsNoError(t *testing.T) {
	for name, tt := range map[string]struct{ age, timeout, most time.Duration }{
		"until the session closes": {time.Second, time.Hour, 10 * time.Second},
		"half of the time":         {time.Second, 6 * time.Second, 5 * time.Second},
		"until the deadline":       {time.Second, 2 * time.Second, 4 * time.Second},
		"not for an old message":   {31 * time.Second, time.Hour, 3 * time.Second},
	} {
		withCommands(t, time.Millisecond, func(t *testing.T, c *clustertest.Cluster, _ *atomic.Int64) {
			time.Sleep(tt.age)
			c.Network.Partition([]string{"a"}, []string{"b"})
			ctx, cancel := context.WithTimeout(t.Context(), tt.timeout)
			defer cancel()
			began := time.Now()
			if err := c.Node("a").Shutdown(ctx); err != nil || time.Since(began) > tt.most {
				t.Errorf("%s: Shutdown = %v after %v, want nil within %v", name, err, time.Since(began), tt.most)
			}
		})
	}
}
