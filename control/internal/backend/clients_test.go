package backend

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/oneway"
	"kith/node"
	"kith/port"
)

var self = node.Ref{ID: node.ID{1}, Generation: 7}

type testClients struct {
	clients
	mux     *port.Mux
	created int
}

func newTestClients(t *testing.T) (*port.Mux, *testClients) {
	t.Helper()
	c := &testClients{mux: &port.Mux{Self: self}}
	t.Cleanup(func() { c.close(); c.mux.Close() })
	return c.mux, c
}

func echo(_ context.Context, m *port.Message) ([]byte, error) { return m.Data, nil }

func request(ctx context.Context, c *testClients, number uint16) error {
	connect := func(uint64) (*port.Client, error) {
		c.created++
		return c.mux.Connect(ctx, nil, &node.Node{ID: self.ID}, self.Generation, number)
	}
	return c.use(target{ref: self, number: number}, connect, func(client *port.Client) error {
		_, err := client.Request(ctx, []byte("x"))
		return err
	})
}

func TestClients_Reuse(t *testing.T) {
	mux, c := newTestClients(t)
	if err := mux.Handle(1, "echo", port.Request, port.HandlerFunc(echo)); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if err := request(t.Context(), c, 1); err != nil {
			t.Error(err)
		}
	}
	if c.created != 1 {
		t.Errorf("%d clients were created, want 1", c.created)
	}
}

func TestClients_PortChanges(t *testing.T) {
	mux, c := newTestClients(t)
	offer := func(mode port.Mode) {
		mux.Unhandle(1)
		if err := mux.Handle(1, "echo", mode, port.HandlerFunc(echo)); err != nil {
			t.Fatal(err)
		}
	}
	offer(port.Request)
	if err := request(t.Context(), c, 1); err != nil {
		t.Error(err)
	}
	offer(port.Send)
	if err := request(t.Context(), c, 1); !errors.Is(err, port.ErrWrongMode) {
		t.Errorf("request to a port of mode send: %v", err)
	}
	offer(port.Request)
	if err := request(t.Context(), c, 1); err != nil {
		t.Errorf("request after the mode has changed back: %v", err)
	}
	mux.Unhandle(1)
	if err := request(t.Context(), c, 1); !errors.Is(err, port.ErrNoPort) {
		t.Errorf("request to a port that no longer exists: %v", err)
	}
	if len(c.entries) != 0 {
		t.Errorf("%d clients of missing ports are kept, %d were created", len(c.entries), c.created)
	}
}

func TestClients_EvictOldest(t *testing.T) {
	mux, c := newTestClients(t)
	for number := range uint16(maxClients + 10) {
		if err := mux.Handle(number+1, "echo", port.Request, port.HandlerFunc(echo)); err != nil {
			t.Fatal(err)
		}
		if err := request(t.Context(), c, number+1); err != nil {
			t.Error(err)
		}
	}
	if n := mux.Stats().Clients; n != maxClients {
		t.Errorf("%d clients are open, want %d", n, maxClients)
	}
	if c.entries[target{ref: self, number: 1}] != nil || c.entries[target{ref: self, number: maxClients + 10}] == nil {
		t.Error("the oldest client was not evicted")
	}
	c.close()
	if n := mux.Stats().Clients; n != 0 {
		t.Errorf("%d clients are open after close, want 0", n)
	}
}

func TestClients_KeepTheOrderOfSends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mux, c := newTestClients(t)
		handled := make(chan string, 2)
		if err := mux.Handle(1, "log", port.Send, port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) {
			if string(m.Data) == "first" {
				time.Sleep(3 * idleTimeout)
			}
			handled <- string(m.Data)
			return nil, nil
		})); err != nil {
			t.Fatal(err)
		}
		connect := func(order uint64) (*port.Client, error) {
			c.created++
			return mux.Connect(oneway.WithOrder(t.Context(), order), nil, &node.Node{ID: self.ID}, 0, 1)
		}
		for _, message := range []string{"first", "second"} {
			send := func(client *port.Client) error { return client.Send(t.Context(), []byte(message)) }
			if err := c.use(target{ref: self, number: 1}, connect, send); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * idleTimeout)
		}
		if got := <-handled; got != "first" || c.created != 2 {
			t.Errorf("the %s message was handled first, with %d clients; want the first, with 2", got, c.created)
		}
	})
}

func TestClients_IdleTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mux, c := newTestClients(t)
		if err := mux.Handle(1, "echo", port.Request, port.HandlerFunc(echo)); err != nil {
			t.Fatal(err)
		}
		use := func() {
			if err := request(t.Context(), c, 1); err != nil {
				t.Error(err)
			}
		}
		use()
		time.Sleep(idleTimeout / 2)
		use()
		time.Sleep(idleTimeout * 3 / 4) // more than idleTimeout after the first use only
		synctest.Wait()
		if n := mux.Stats().Clients; n != 1 {
			t.Errorf("%d clients are open, want 1", n)
		}
		time.Sleep(idleTimeout)
		synctest.Wait()
		if n := mux.Stats().Clients; n != 0 {
			t.Errorf("%d idle clients are open, want 0", n)
		}
		c.close()
		mux.Close()
	})
}

// Whatever a call allocates for the idle timeout stays in memory for that long, so it would grow with the rate of calls.
func TestClients_CallsShareOneTimer(t *testing.T) {
	mux, c := newTestClients(t)
	if err := mux.Handle(1, "echo", port.Request, port.HandlerFunc(echo)); err != nil {
		t.Fatal(err)
	}
	if err := request(t.Context(), c, 1); err != nil {
		t.Fatal(err)
	}
	to := target{ref: self, number: 1}
	if n := testing.AllocsPerRun(1000, func() { c.release(to, c.existing(to), false) }); n != 0 {
		t.Errorf("a call allocates %v times to keep its client, want 0", n)
	}
}
