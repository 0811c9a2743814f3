package clustertest_test

import (
	"context"
	"testing"
	"testing/synctest"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/port"
)

// failover checks that a service answers after one of its two providers has crashed.
func failover(t *testing.T) {
	c := clustertest.Start(t, func(n *cluster.Node) {
		if n.Name == "client" {
			return
		}
		name := func(context.Context, *port.Message) ([]byte, error) { return []byte(n.Name), nil }
		if err := n.Handle(1, "name", port.Request, port.HandlerFunc(name)); err != nil {
			t.Fatal(err)
		}
	}, "client", "a", "b")
	c.Kill("a")
	c.Wait()
	reply, err := c.Node("client").Service("name").Request(t.Context(), nil)
	if err != nil || string(reply) != "b" {
		t.Errorf("Request = %q, %v, want b", reply, err)
	}
}

func Example() {
	var t *testing.T           // the parameter of your test
	synctest.Test(t, failover) // on virtual time
}
