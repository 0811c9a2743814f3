package cluster_test

import (
	"context"
	"testing"
	"time"

	"kith/cluster"
	"kith/mtls"
	"kith/port"
)

func TestBacklog_IsCancelledByALaterRevocation(t *testing.T) {
	source := new(listSource)
	configure := func(n *cluster.Node, i int) {
		if transport := n.Transport.(*mtls.Transport); i == 0 {
			source.now, source.changed = transport.Credentials.Current(), make(chan struct{})
			transport.Credentials = source
		}
	}
	withSimCluster(t, 1, 2, configure, func(t *testing.T, c *simCluster) {
		receiver, sender := c.all[0], c.all[1]
		cancelled := make(chan time.Time, 1)
		err := receiver.Handle(1, "jobs", port.Send, port.HandlerFunc(func(ctx context.Context, _ *port.Message) ([]byte, error) {
			<-ctx.Done()
			cancelled <- time.Now()
			return nil, ctx.Err()
		}))
		if err != nil {
			t.Fatal(err)
		}
		if err := must(sender.ConnectTo(t.Context(), receiver.name, 1)).Send(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		if err := sender.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		revoked := time.Now()
		source.add(t, must(c.ca.Revoke(nil, revoked, sender.pair.Cert)))
		if took := (<-cancelled).Sub(revoked); took != 0 {
			t.Errorf("the handler was cancelled %v after the revocation, want at once", took)
		}
	})
}
