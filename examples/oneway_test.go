package examples

import (
	"context"
	"testing"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/internal/deadline"
	"kith/port"
)

// offerReports gives each report a minute, even if its sender has exited.
func offerReports(n *cluster.Node, store func(context.Context, []byte) error) error {
	return n.Handle(0, "reports", port.Send, port.HandlerFunc(func(ctx context.Context, m *port.Message) ([]byte, error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
		return nil, store(ctx, m.Data)
	}))
}

func TestOneWay_SlowWorkOutlivesItsSender(t *testing.T) {
	withThreeMembers(t, func(t *testing.T, c *clustertest.Cluster) {
		result := make(chan error, 1)
		mustSucceed(t, offerReports(c.Node("a"), func(ctx context.Context, _ []byte) error {
			deadline.Sleep(ctx, 30*time.Second)
			result <- ctx.Err()
			return ctx.Err()
		}))
		c.Wait()
		mustSucceed(t, c.Node("b").Service("reports").Send(t.Context(), nil))
		mustSucceed(t, c.Node("b").Shutdown(t.Context()))
		mustSucceed(t, <-result)
	})
}
