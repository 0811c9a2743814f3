package arrival_test

import (
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster/clustertest"
	"kith/internal/arrival"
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
