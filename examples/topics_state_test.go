package examples

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/topic"
)

// This file tests how docs/TOPICS.md keeps a copy of a state.

// mirror keeps a copy of a state: load reads all of it, and apply makes one change.
func mirror(ctx context.Context, sub *topic.Subscription, load func() error, apply func([]byte)) error {
	if err := load(); err != nil { // after Subscribe, so that no change is missed
		return err
	}
	for m, err := range sub.Messages(ctx) {
		var gap *topic.GapError
		switch {
		case errors.As(err, &gap):
			if err := load(); err != nil {
				return err
			}
		case err != nil:
			return err
		default:
			apply(m.Data)
		}
	}
	return nil
}

// announceOrder publishes on the topic of one order, such as orders.1234.
func announceOrder(ctx context.Context, n *cluster.Node, id, event string) error {
	name := "orders." + id
	if err := n.Topics().Publish(ctx, name, []byte(event)); err != nil {
		return err
	}
	return n.Topics().FlushTopic(ctx, name)
}

// unconfirmed waits up to two seconds, and names the subscribers that may lack a message.
func unconfirmed(ctx context.Context, n *cluster.Node) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	err := n.Topics().Flush(ctx)
	if failed, ok := errors.AsType[*topic.FlushError](err); ok {
		return failed.Subscribers, err
	}
	return nil, err
}

// subscribeToOrders returns a subscription of b, whose node has received one message from a.
func subscribeToOrders(t *testing.T, c *clustertest.Cluster) *topic.Subscription {
	sub, err := c.Node("b").Topics().Subscribe("orders.*")
	mustSucceed(t, err)
	time.Sleep(5 * time.Second) // FlushTopic waits only for the subscribers that a knows
	mustSucceed(t, announceOrder(t.Context(), c.Node("a"), "1234", "paid"))
	return sub
}

func TestTopics_MirrorLoadsAgainAfterAGap(t *testing.T) {
	withThreeMembers(t, func(t *testing.T, c *clustertest.Cluster) {
		sub := subscribeToOrders(t, c)
		c.Restart("a")
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		var steps []string
		load := func() error {
			steps = append(steps, "load")
			return nil
		}
		err := mirror(ctx, sub, load, func(data []byte) { steps = append(steps, string(data)) })
		if want := []string{"load", "paid", "load"}; !errors.Is(err, context.DeadlineExceeded) || !slices.Equal(steps, want) {
			t.Errorf("mirror = %v after %q, want a timeout after %q", err, steps, want)
		}
	})
}

func TestTopics_FlushNamesTheSilentSubscriber(t *testing.T) {
	withThreeMembers(t, func(t *testing.T, c *clustertest.Cluster) {
		subscribeToOrders(t, c)
		c.Network.Cut("a", "b")
		mustSucceed(t, c.Node("a").Topics().Publish(t.Context(), "orders.1234", []byte("sent")))
		if names, err := unconfirmed(t.Context(), c.Node("a")); err == nil || !slices.Equal(names, []string{"b"}) {
			t.Errorf("unconfirmed = %q, %v, want b and an error", names, err)
		}
	})
}
