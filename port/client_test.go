package port

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/node"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

func TestConnect_Errors(t *testing.T) {
	b := &Mux{Self: node.Ref{ID: p2ptest.ID("b"), Generation: 5}}
	r := newRig(t, new(p2ptest.Network), new(Mux), b)
	handle(t, b, 1, Request, echo)
	generation := r.srvB.Epoch
	for name, test := range map[string]struct {
		node       *node.Node
		generation uint64
		number     uint16
		want       error
	}{
		"no such port":            {r.nodeB, 0, 2, ErrNoPort},
		"port 0":                  {r.nodeB, 0, 0, ErrNoPort},
		"generation in the hello": {r.nodeB, generation - 1, 1, ErrStale},
		"generation in the Mux":   {r.nodeB, generation, 1, ErrStale}, // the generation in b.Self is 5
		"node does not answer":    {&node.Node{ID: node.ID{9}, Hosts: []string{"c:1"}}, 0, 1, nil},
		"node without address":    {&node.Node{ID: node.ID{9}}, 0, 1, nil},
		"future generation":       {r.nodeB, 1 << 62, 1, ErrStale},
		"success":                 {r.nodeB, 0, 1, nil},
	} {
		c, err := r.a.Connect(withTimeout(t), r.srvA, test.node, test.generation, test.number)
		if err == nil {
			c.Close()
		}
		if name == "success" {
			if err != nil {
				t.Errorf("%s: %v", name, err)
			}
			continue
		}
		if err == nil || test.want != nil && !errors.Is(err, test.want) {
			t.Errorf("%s: Connect = %v, want %v", name, err, test.want)
		}
		if err != nil && !strings.HasPrefix(err.Error(), "port: connect to ") {
			t.Errorf("%s: the error is %q", name, err)
		}
	}
}

func TestConnect_AfterItsServerHasClosed(t *testing.T) {
	r := newRig(t, new(p2ptest.Network), new(Mux), new(Mux))
	if err := r.srvA.Close(); err != nil {
		t.Fatal(err)
	}
	_, err := r.a.Connect(withTimeout(t), r.srvA, r.nodeB, 0, 1)
	if _, blamesPeer := errors.AsType[*UnreachableError](err); blamesPeer || !errors.Is(err, ErrClosed) || !NotRun(err) {
		t.Errorf("Connect = %v, want an ErrClosed that has not run", err)
	}
}

// If the Mux does not know its generation, the hello is checked instead.
func TestConnect_StaleGeneration(t *testing.T) {
	r := newRig(t, new(p2ptest.Network), new(Mux), new(Mux))
	handle(t, r.b, 1, Request, echo)
	for _, generation := range []uint64{r.srvB.Epoch - 1, r.srvB.Epoch + 1} {
		if _, err := r.a.Connect(withTimeout(t), r.srvA, r.nodeB, generation, 1); !errors.Is(err, ErrStale) {
			t.Errorf("Connect to generation %d = %v, want ErrStale from generation %d", generation, err, r.srvB.Epoch)
		}
	}
	c, err := r.a.Connect(withTimeout(t), r.srvA, r.nodeB, r.srvB.Epoch, 1)
	if err != nil {
		t.Fatalf("Connect to the current generation = %v", err)
	}
	c.Close()
}

func TestClient_CloseLeaksNothing(t *testing.T) {
	r := newRig(t, new(p2ptest.Network), new(Mux), new(Mux))
	handle(t, r.b, 1, Request, echo)
	keep := r.connect(t, 1)
	goroutines := 0
	for i := range 2000 {
		c, err := r.a.Connect(withTimeout(t), r.srvA, r.nodeB, 0, 1)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Request(withTimeout(t), nil); err != nil {
			t.Fatal(err)
		}
		c.Close()
		if i == 100 {
			goroutines = runtime.NumGoroutine()
		}
	}
	if now := runtime.NumGoroutine(); now > goroutines+10 {
		t.Errorf("%d goroutines, want at most 10 more than the %d after 100 rounds", now, goroutines)
	}
	if _, err := keep.Request(withTimeout(t), nil); err != nil {
		t.Error(err)
	}
	near, far := onlyLink(r.a), onlyLink(r.b)
	near.mu.Lock()
	far.mu.Lock()
	if len(near.clientStreams) != 1 || len(far.serverStreams) != 1 {
		t.Errorf("%d client streams and %d server streams, want 1 each", len(near.clientStreams), len(far.serverStreams))
	}
	far.mu.Unlock()
	near.mu.Unlock()
}

func TestClient_CallsEndWhenPeerFails(t *testing.T) {
	for name, kill := range map[string]func(*p2ptest.Network){
		"killed":      func(n *p2ptest.Network) { n.Kill("b") },
		"crashed":     func(n *p2ptest.Network) { n.Crash("b") },
		"partitioned": func(n *p2ptest.Network) { n.Partition([]string{"a"}, []string{"b"}) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, &p2ptest.Network{Delay: time.Millisecond}, new(Mux), new(Mux))
				release := make(chan struct{})
				handle(t, r.b, 1, Request, blockUntil(release))
				c := r.connect(t, 1)
				var calls sync.WaitGroup
				for i := range 1000 {
					calls.Go(func() {
						ctx, cancel := context.WithTimeout(t.Context(), time.Duration(5+i%20)*time.Second)
						defer cancel()
						began := time.Now()
						limit := min(time.Duration(5+i%20)*time.Second, 10*time.Second)
						_, err := c.Request(ctx, pattern(100, i))
						if !errors.Is(err, ErrClosed) && !errors.Is(err, context.DeadlineExceeded) {
							t.Errorf("Request = %v, want ErrClosed or DeadlineExceeded", err)
						}
						if took := time.Since(began); took > limit {
							t.Errorf("Request ended after %v, want at most %v", took, limit)
						}
					})
				}
				time.Sleep(time.Second)
				kill(r.net)
				calls.Wait()
				close(release)
			})
		})
	}
}

// When the peer restarts, a call in flight fails at once, and the next one succeeds.
func TestClient_Reconnects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := &p2ptest.Network{Delay: 10 * time.Millisecond}
		r := newRig(t, net, new(Mux), new(Mux))
		handle(t, r.b, 1, Request, echo)
		handle(t, r.b, 2, Request, func(ctx context.Context, _ *Message) ([]byte, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		})
		c, slow := r.connect(t, 1), r.connect(t, 2)
		failed := make(chan error, 1)
		go func() {
			_, err := slow.Request(t.Context(), nil)
			failed <- err
		}()
		time.Sleep(time.Second)
		old := c.Peer().Generation
		net.Kill("b")
		if err := <-failed; !errors.Is(err, ErrClosed) {
			t.Errorf("call in flight = %v, want ErrClosed", err)
		}
		r.srvB.Close()
		again := new(Mux)
		handle(t, again, 1, Request, echo)
		r.b.Close()
		r.b, r.srvB = again, r.start(t, "b", again)
		began := time.Now()
		reply, err := c.Request(t.Context(), []byte("hi"))
		if err != nil || string(reply) != "hi" {
			t.Errorf("next call = %q, %v, want hi", reply, err)
		}
		// Dial, hello and open take one round trip each, and so does the request.
		if took := time.Since(began); took > 5*20*time.Millisecond {
			t.Errorf("next call took %v, want at most 100ms", took)
		}
		if got := c.Peer().Generation; got <= old {
			t.Errorf("generation %d, want a higher one than %d", got, old)
		}
	})
}

// Calls that were not sent continue on the next session. One that may have been sent fails.
func TestClient_RetriesUnsentCall(t *testing.T) {
	for name, test := range map[string]struct {
		mode Mode
		sent bool
	}{
		"request":            {Request, false},
		"message":            {Send, false},
		"request, once sent": {Request, true},
	} {
		net := newRig(t, new(p2ptest.Network), new(Mux), new(Mux))
		handle(t, net.b, 1, test.mode, echo)
		c := net.connect(t, 1)
		r, s := newRoundWriter()
		r.full, s.mode, s.queue.ordered = !test.sent, test.mode, test.mode == Send
		old := c.current.Swap(&leasedStream{s, func() {}})
		defer c.releaseStream(old)
		done := make(chan error, 1)
		go func() {
			if test.mode == Send {
				done <- c.Send(withTimeout(t), []byte("hi"))
				return
			}
			_, err := c.Request(withTimeout(t), []byte("hi"))
			done <- err
		}()
		for waits := false; !waits; runtime.Gosched() {
			r.link.mu.Lock()
			waits = r.link.smallQueue.first != nil || s.queue.first != nil || r.anyPosted.Load()
			r.link.mu.Unlock()
		}
		end := closedError(errors.New("reset"))
		r.link.mu.Lock()
		r.link.clientStreams[s.id] = s
		r.link.mu.Unlock()
		r.link.fail(end)
		if err := <-done; test.sent != errors.Is(err, ErrClosed) || !test.sent && err != nil {
			t.Errorf("%s: err = %v", name, err)
		}
	}
}

func TestClient_CallersShareOneDial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, new(p2ptest.Network), new(Mux), new(Mux))
		handle(t, r.b, 1, Request, echo)
		dials := &countingDialer{Dialer: r.srvA}
		c, err := r.a.Connect(t.Context(), dials, r.nodeB, 0, 1)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		r.net.Crash("b")
		time.Sleep(10 * time.Second) // until the session has timed out
		before := dials.n.Load()
		var calls sync.WaitGroup
		began := time.Now()
		for range 1000 {
			calls.Go(func() {
				if _, err := c.Request(t.Context(), nil); err == nil {
					t.Error("Request to a failed peer succeeded")
				}
			})
		}
		calls.Wait()
		if took := time.Since(began); took > connectWait {
			t.Errorf("callers waited %v, want at most %v", took, connectWait)
		}
		if n := dials.n.Load() - before; n != 1 {
			t.Errorf("%d dials, want 1", n)
		}
	})
}

type countingDialer struct {
	p2p.Dialer
	n atomic.Int32
}

func (d *countingDialer) Dial(ctx context.Context, n *node.Node) (*p2p.Lease, error) {
	d.n.Add(1)
	return d.Dialer.Dial(ctx, n)
}

// In the rig, a waits up to 5 s for nodes. The client calls the echo port of b.
func newPatientRig(t *testing.T) (*rig, *Client) {
	r := newRig(t, &p2ptest.Network{Delay: time.Millisecond}, &Mux{Patience: 5 * time.Second}, new(Mux))
	handle(t, r.b, 1, Request, echo)
	return r, r.connect(t, 1)
}

func (r *rig) kill(t *testing.T) {
	t.Helper()
	r.net.Kill("b")
	if err := errors.Join(r.srvB.Close(), r.b.Close()); err != nil {
		t.Fatal(err)
	}
}

func (r *rig) restart(t *testing.T) {
	t.Helper()
	r.b = new(Mux)
	handle(t, r.b, 1, Request, echo)
	r.srvB = r.start(t, "b", r.b)
}

// request sends a request with c, or with a new Client if c is nil.
func (r *rig) request(ctx context.Context, c *Client) (took time.Duration, err error) {
	began := time.Now()
	if c == nil {
		if c, err = r.a.Connect(ctx, r.srvA, r.nodeB, 0, 1); err != nil {
			return time.Since(began), err
		}
		defer c.Close()
	}
	_, err = c.Request(ctx, nil)
	return time.Since(began), err
}

func TestPatience_SecondCallWaitsForRestart(t *testing.T) {
	for _, open := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			r, c := newPatientRig(t)
			if !open {
				c = nil
			}
			r.kill(t)
			if took, err := r.request(t.Context(), c); err == nil || took > 100*time.Millisecond {
				t.Errorf("open client %v: first call = %v after %v, want an error at once", open, err, took)
			}
			var restart sync.WaitGroup
			restart.Go(func() {
				time.Sleep(4 * time.Second)
				r.restart(t)
			})
			took, err := r.request(t.Context(), c)
			if err != nil || took < 3900*time.Millisecond || took > 4300*time.Millisecond {
				t.Errorf("open client %v: second call = %v after %v, want success soon after the restart at 4s", open, err, took)
			}
			restart.Wait()
			if took, err := r.request(t.Context(), c); err != nil || took > 100*time.Millisecond {
				t.Errorf("open client %v: third call = %v after %v, want success at once", open, err, took)
			}
		})
	}
}

func TestPatience_SecondCallWaitsAfterDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, c := newPatientRig(t)
		if err := r.b.Drain(t.Context()); err != nil {
			t.Fatal(err)
		}
		if took, err := r.request(t.Context(), c); !errors.Is(err, ErrDraining) || took > 100*time.Millisecond {
			t.Errorf("first call = %v after %v, want ErrDraining at once", err, took)
		}
		var restart sync.WaitGroup
		restart.Go(func() {
			time.Sleep(time.Second)
			r.kill(t)
			r.restart(t)
		})
		if _, err := r.request(t.Context(), c); err != nil {
			t.Errorf("second call = %v", err)
		}
		restart.Wait()
	})
}

// The node accepts a connection that was dialled before it began to drain.
func TestPatience_EarlierDialDoesNotEndTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, c := newPatientRig(t)
		ln, err := r.b.ListenDeferred(80, "web")
		if err != nil {
			t.Fatal(err)
		}
		var others sync.WaitGroup
		others.Go(func() {
			if conn, err := r.a.Dial(t.Context(), r.srvA, r.nodeB, 0, 80); err != nil {
				t.Errorf("Dial before the drain = %v", err)
			} else {
				conn.Close()
			}
		})
		accepted, err := ln.Accept()
		if err != nil {
			t.Fatal(err)
		}
		others.Go(func() {
			if err := r.b.Drain(t.Context()); err != nil {
				t.Error(err)
			}
			time.Sleep(time.Second)
			r.kill(t)
			r.restart(t)
		})
		synctest.Wait()
		if _, err := r.request(t.Context(), c); !errors.Is(err, ErrDraining) {
			t.Errorf("first call = %v, want ErrDraining", err)
		}
		accepted.Close()
		time.Sleep(100 * time.Millisecond) // until Dial has returned
		if _, err := r.request(t.Context(), c); err != nil {
			t.Errorf("second call = %v, want it to wait for the restart", err)
		}
		others.Wait()
	})
}

// A port that is withdrawn also answers ErrDraining, and its node stays.
func TestPatience_LaterDialEndsTheWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, c := newPatientRig(t)
		c.noteFailure(ErrDraining)
		if _, err := r.request(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		r.kill(t)
		if took, err := r.request(t.Context(), c); err == nil || took > 100*time.Millisecond {
			t.Errorf("first call after the node has stopped = %v after %v, want an error at once", err, took)
		}
	})
}

func TestPatience_UnreliableNeverWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := newPatientRig(t)
		handle(t, r.b, 2, Unreliable, echo)
		c := r.connect(t, 2)
		r.kill(t)
		time.Sleep(time.Second) // until the end of the session is noticed
		for i := range 3 {
			began := time.Now()
			if err := c.Send(t.Context(), nil); err == nil || time.Since(began) > 100*time.Millisecond {
				t.Errorf("Send %d to an absent node = %v after %v, want an error at once", i, err, time.Since(began))
			}
		}
	})
}

func TestPatience_Limits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, c := newPatientRig(t)
		pinned, err := r.a.Connect(t.Context(), r.srvA, r.nodeB, r.srvB.Epoch, 1)
		if err != nil {
			t.Fatal(err)
		}
		defer pinned.Close()
		r.kill(t)
		r.request(t.Context(), c)
		if took, err := r.request(t.Context(), pinned); err == nil || took > 100*time.Millisecond {
			t.Errorf("call to an ended generation = %v after %v, want an error at once", err, took)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if took, err := r.request(ctx, c); !errors.Is(err, context.DeadlineExceeded) || !errors.As(err, new(*UnreachableError)) || took != time.Second {
			t.Errorf("call with a timeout of 1s = %v after %v, want DeadlineExceeded and the reason", err, took)
		}
		if took, err := r.request(t.Context(), nil); err == nil || errors.Is(err, context.DeadlineExceeded) || took < 3*time.Second || took > 5*time.Second {
			t.Errorf("next call = %v after %v, want an error when Patience has passed", err, took)
		}
		if took, err := r.request(t.Context(), c); err == nil || took > 100*time.Millisecond {
			t.Errorf("call after Patience = %v after %v, want an error at once", err, took)
		}
	})
}

func TestAbsentNodes_Limit(t *testing.T) {
	a, now := make(absentNodes), time.Now()
	id := func(i int) node.ID { return node.ID{byte(i), byte(i >> 8), 1} }
	for i := range maxAbsent {
		a.add(id(i), now, time.Second, nil)
	}
	a.add(id(0), now.Add(time.Second), time.Second, nil) // is not counted as a new failure
	if a.awaited(id(0), now.Add(time.Second), time.Second) {
		t.Error("a second failure extends the wait")
	}
	a.add(node.ID{2}, now.Add(time.Second), time.Second, nil)
	if len(a) != 1 {
		t.Errorf("%d nodes after all others have expired, want 1", len(a))
	}
	for i := range 2 * maxAbsent {
		a.add(id(i), now, time.Hour, nil)
	}
	if len(a) > maxAbsent {
		t.Errorf("%d nodes, want at most %d", len(a), maxAbsent)
	}
}

// Nodes without a known id must not be confused with each other.
func TestPatience_AddressWithoutID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := newPatientRig(t)
		for _, host := range []string{"c:1", "d:1"} {
			began := time.Now()
			_, err := r.a.Connect(t.Context(), r.srvA, &node.Node{Hosts: []string{host}}, 0, 1)
			if took := time.Since(began); err == nil || took > 100*time.Millisecond {
				t.Errorf("first call to %s = %v after %v, want an error at once", host, err, took)
			}
		}
	})
}
