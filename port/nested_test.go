package port

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/tier"
	"kith/node"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

// newCircle starts members of which each has a Client for port 1 of the next. One member calls
// itself.
func newCircle(t *testing.T, members []*Mux) []*Client {
	t.Helper()
	net := new(p2ptest.Network)
	servers := make([]*p2p.Server, len(members))
	nodes := make([]*node.Node, len(members))
	for i, m := range members {
		name := fmt.Sprint("m", i)
		nodes[i] = net.Transport(name).Node(p2ptest.Port)
		m.Self = node.Ref{ID: nodes[i].ID}
		servers[i] = (&rig{net: net}).start(t, name, m)
	}
	t.Cleanup(func() {
		for i, m := range members {
			if err := errors.Join(servers[i].Close(), m.Close()); err != nil {
				t.Error(err)
			}
		}
		net.Close()
	})
	clients := make([]*Client, len(members))
	for i, m := range members {
		next := (i + 1) % len(members)
		c, err := m.Connect(t.Context(), servers[i], nodes[next], 0, 1)
		if err != nil {
			t.Fatal(err)
		}
		clients[i] = c
	}
	return clients
}

// callAll makes concurrent calls and returns the number of those that were answered with ErrBusy,
// and how long all took.
func callAll(t *testing.T, calls int, call func() error) (busy int, took time.Duration) {
	t.Helper()
	began := time.Now()
	var rejected atomic.Int32
	var all sync.WaitGroup
	for range calls {
		all.Go(func() {
			err := call()
			if err == nil {
				return
			}
			rejected.Add(1)
			if !strings.Contains(err.Error(), ErrBusy.Error()) {
				t.Errorf("call = %.300v, want ErrBusy", err)
			}
		})
	}
	all.Wait()
	return int(rejected.Load()), time.Since(began)
}

// innermost returns the error of the last handler in a row.
func innermost(err error) error {
	if remote, ok := errors.AsType[*RemoteError](err); ok {
		return errors.New(remote.Message)
	}
	return err
}

// The handler does not pass its context on.
func TestNested_AllCallsEnd(t *testing.T) {
	tier.Integration(t)
	for _, test := range []struct{ members, calls, depth int }{
		{2, 300, 3},
		{2, 300, 50},
		{2, 3000, 3},
		{2, 3000, 50},
		{3, 300, 3},
		{3, 300, 50},
		{3, 3000, 3},
		{3, 3000, 50},
		{1, 300, 3},
		{1, 300, 50},
		{1, 3000, 3},
		{1, 3000, 50},
	} {
		t.Run(fmt.Sprintf("%d members, %d calls, depth %d", test.members, test.calls, test.depth), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var clients []*Client
				members := make([]*Mux, test.members)
				for i := range members {
					members[i] = new(Mux)
					handle(t, members[i], 1, Request, func(_ context.Context, m *Message) ([]byte, error) {
						if m.Data[0] == 1 {
							return nil, nil
						}
						time.Sleep(5 * time.Millisecond)
						reply, err := clients[i].Request(t.Context(), []byte{m.Data[0] - 1})
						return reply, innermost(err)
					})
				}
				clients = newCircle(t, members)
				busy, took := callAll(t, test.calls, func() error {
					_, err := clients[0].Request(t.Context(), []byte{byte(test.depth)})
					return err
				})
				t.Logf("%d of %d calls rejected after %v", busy, test.calls, took)
				if test.calls*test.depth/test.members < maxNested/2 && busy > 0 {
					t.Errorf("%d of %d calls were rejected, want none", busy, test.calls)
				}
				if most := time.Second + time.Duration(test.depth)*100*time.Millisecond; took > most {
					t.Errorf("all calls ended after %v, want at most %v", took, most)
				}
			})
		})
	}
}

// While a handler holds the mutex, the others wait for it without a call of their own.
func TestNested_MutexHeldDuringCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := new(Mux), new(Mux)
		var clients []*Client
		holder := make(chan struct{}, 1) // a mutex that synctest can wait for
		handle(t, a, 1, Request, func(_ context.Context, m *Message) ([]byte, error) {
			if len(m.Data) > 0 {
				return nil, nil
			}
			holder <- struct{}{}
			defer func() { <-holder }()
			time.Sleep(5 * time.Millisecond)
			reply, err := clients[0].Request(t.Context(), nil)
			return reply, innermost(err)
		})
		handle(t, b, 1, Request, func(context.Context, *Message) ([]byte, error) {
			return clients[1].Request(t.Context(), []byte("again"))
		})
		clients = newCircle(t, []*Mux{a, b})
		busy, took := callAll(t, 600, func() error {
			_, err := clients[1].Request(t.Context(), nil)
			return err
		})
		t.Logf("%d calls rejected after %v", busy, took)
		if busy > 600-defaultWorkers/2 || took > 3*nestedWait {
			t.Errorf("%d of 600 calls rejected, all ended after %v", busy, took)
		}
	})
}

// Mux.Workers is a fixed limit, so handlers that call each other may use it up.
func TestNested_FixedWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		members := []*Mux{{Workers: 8}, {Workers: 8}}
		var clients []*Client
		var running, most atomic.Int32
		for i, m := range members {
			handle(t, m, 1, Request, func(_ context.Context, m *Message) ([]byte, error) {
				if n := running.Add(1); n > most.Load() {
					most.Store(n)
				}
				defer running.Add(-1)
				if m.Data[0] == 1 {
					return nil, nil
				}
				time.Sleep(5 * time.Millisecond)
				reply, err := clients[i].Request(t.Context(), []byte{m.Data[0] - 1})
				return reply, innermost(err)
			})
		}
		clients = newCircle(t, members)
		busy, took := callAll(t, 300, func() error {
			_, err := clients[0].Request(t.Context(), []byte{3})
			return err
		})
		t.Logf("%d calls rejected after %v", busy, took)
		if took > 3*nestedWait || most.Load() > 12 {
			t.Errorf("all calls ended after %v, %d handlers ran at once; want at most 12", took, most.Load())
		}
	})
}

// A job may take much longer than nestedWait. Calls of this node that are answered do not matter.
func TestNested_SlowHandlersRejectNothing(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		b := &Mux{Workers: 2}
		var clients []*Client
		handle(t, b, 1, Request, func(_ context.Context, m *Message) ([]byte, error) {
			for range 60 {
				time.Sleep(time.Second)
				if _, err := clients[1].Request(t.Context(), nil); err != nil {
					t.Error(err)
				}
			}
			return nil, nil
		})
		a := new(Mux)
		handle(t, a, 1, Request, func(context.Context, *Message) ([]byte, error) {
			time.Sleep(time.Second)
			return nil, nil
		})
		clients = newCircle(t, []*Mux{a, b})
		if busy, took := callAll(t, 20, func() error {
			_, err := clients[0].Request(t.Context(), nil)
			return err
		}); busy > 0 {
			t.Errorf("%d calls rejected after %v, want none", busy, took)
		}
	})
}
