package arrival_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster/clustertest"
	"kith/internal/arrival"
	"kith/port"
)

// A node that has left does not learn from gossip that its peer has left too.
func TestAwait_PeerStopsMeanwhile(t *testing.T) {
	for _, killed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := clustertest.Start(t, nil, "a", "b")
			a, b := c.Node("a"), c.Node("b")
			if err := a.Leave(t.Context()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			if _, err := a.Ping(t.Context(), b.ID()); err != nil {
				t.Fatal(err)
			}
			result := make(chan error)
			go func() { result <- arrival.Await(t.Context(), a, []string{"b"}) }()
			synctest.Wait()
			if killed {
				c.Kill("b")
			} else {
				b.Close()
			}
			if err := <-result; (err != nil) != killed {
				t.Errorf("killed = %v: Await = %v, want an error only for a killed peer", killed, err)
			}
		})
	}
}

// During Shutdown, a peer has left but still receives data.
func TestAwait_PeerHasLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, nil, "a", "b")
		a, b := c.Node("a"), c.Node("b")
		var arrived atomic.Bool
		check(t, b.Handle(1, "log", port.Send, port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) {
			arrived.Store(true)
			return nil, nil
		})))
		client, err := a.ConnectTo(t.Context(), "b", 1)
		check(t, err)
		check(t, b.Leave(t.Context()))
		time.Sleep(time.Second)
		for _, peer := range []string{"b", "@log"} {
			check(t, client.Send(t.Context(), []byte("last")))
			check(t, arrival.Await(t.Context(), a, []string{peer}))
			if !arrived.Swap(false) {
				t.Errorf("Await(%s) has returned before the message has arrived", peer)
			}
		}

		session := a.Server().Peer(b.ID().ID).Session()
		c.Kill("b")
		result := make(chan error)
		go func() { result <- arrival.Await(t.Context(), a, []string{"b"}) }()
		<-session.Done()
		ended := time.Now()
		if err := <-result; err != nil || time.Since(ended) > 0 {
			t.Errorf("Await = %v, %v after the end of the session, want nil at once", err, time.Since(ended))
		}
	})
}

func TestAwait_DuringShutdownOfPeer(t *testing.T) {
	for at := time.Duration(0); at < 5*time.Millisecond; at += 500 * time.Microsecond {
		synctest.Test(t, func(t *testing.T) {
			c := clustertest.Start(t, nil, "a", "b")
			stopped := make(chan error)
			go func() { stopped <- c.Node("b").Shutdown(t.Context()) }()
			time.Sleep(at)
			began := time.Now()
			err := arrival.Await(t.Context(), c.Node("a"), []string{"b"})
			if took := time.Since(began); err != nil || took > 100*time.Millisecond {
				t.Errorf("%v into Shutdown, Await = %v after %v, want nil within 100ms", at, err, took)
			}
			check(t, <-stopped)
		})
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
