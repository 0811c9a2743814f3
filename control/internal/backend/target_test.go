package backend

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster/clustertest"
	"kith/control/internal/admin"
	"kith/port"
)

func TestWatchTarget_HoweverTheProviderLeaves(t *testing.T) {
	for _, to := range []admin.Target{{Peer: "@web"}, {Peer: "b", Port: 80}, {Peer: "web.service.kith", Port: 80}} {
		synctest.Test(t, func(t *testing.T) {
			c := clustertest.Start(t, nil, "a", "b")
			b := New(c.Node("a"), nil, Info{})
			defer b.Close()
			go b.WatchTarget(t.Context(), "localhost:8080", to)
			after := func(event, want string) {
				t.Helper()
				time.Sleep(15 * time.Second)
				wantState(t, c.Node("a"), "after "+event, want)
			}
			offerStream(t, c.Node("b"), 80)
			after("the offer", "up")
			c.Node("b").Unhandle(80)
			after("the withdrawal", "down")
			answer := port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) { return nil, nil })
			if err := c.Node("b").Handle(80, "web", port.Request, answer); err != nil {
				t.Fatal(err)
			}
			after("an offer in another mode", "down")
			offerStream(t, c.Restart("b"), 80)
			after("a restart", "up")
			c.Kill("b")
			after("a crash", "down")
			offerStream(t, c.Restart("b"), 80)
			after("the return", "up")
			if err := c.Node("b").Shutdown(t.Context()); err != nil {
				t.Fatal(err)
			}
			after("a shutdown", "down")
		})
	}
}
