package cluster_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/port"
)

// The Service closes its idle client during the pause, while the first handler is still running.
func TestService_KeepsTheOrderAfterAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		handled := make(chan string, 2)
		log := func(_ context.Context, m *port.Message) ([]byte, error) {
			if string(m.Data) == "first" {
				time.Sleep(3 * time.Minute)
			}
			handled <- string(m.Data)
			return nil, nil
		}
		c := clustertest.Start(t, func(n *cluster.Node) {
			if n.Name == "b" {
				if err := n.Handle(1, "log", port.Send, port.HandlerFunc(log)); err != nil {
					t.Fatal(err)
				}
			}
		}, "a", "b")
		a := c.Node("a")
		for _, message := range []string{"first", "second"} {
			if err := a.Service("log").Send(t.Context(), []byte(message)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Minute)
			if n := a.Stats().Ports.Clients; n != 0 {
				t.Errorf("%d idle clients are open", n)
			}
		}
		if got := <-handled; got != "first" {
			t.Errorf("the %s message was handled before the first", got)
		}
	})
}
