package topic_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"kith/internal/tier"
	"kith/topic"
)

func TestRoom_FinishedTopicsYield(t *testing.T) {
	tier.Integration(t)
	inPair(t, nil, func(t *testing.T, p pair) {
		const names = 100_000
		sub, seen := p.subscribe("orders.*"), map[string]bool{}
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		time.Sleep(time.Second)
		done := make(chan struct{})
		go func() {
			defer close(done)
			for m, err := range sub.Messages(ctx) {
				if err != nil || seen[m.Topic] {
					t.Errorf("after %d messages: %q, %v", len(seen), m.Topic, err)
					return
				}
				seen[m.Topic] = true
				if len(seen) == names {
					return
				}
			}
		}()
		p.publishOrders(0, names)
		if err := p.Node("pub").Topics().Flush(ctx); err != nil {
			t.Error(err)
		}
		<-done
		p.publish("orders.7", "x")
		if got := p.messagesOn(sub, "orders.7"); got != "2x" {
			t.Errorf("a topic that has yielded continues with %q, want 2x", got)
		}
	})
}

// Unread messages do not yield, and a member that subscribes unnoticed gets a gap for those that do.
func TestRoom_NothingIsLostSilently(t *testing.T) {
	tier.Integration(t)
	inPair(t, nil, func(t *testing.T, p pair) {
		hub := p.Node("pub").Topics()
		stuck := mustSubscribe(t, hub, "orders.*")
		for i := range topic.MaxStreams + 1 {
			err := hub.Publish(t.Context(), fmt.Sprint("orders.", i), nil)
			if errors.Is(err, topic.ErrBusy) != (i == topic.MaxStreams) {
				t.Fatalf("Publish on topic %d beside a stuck reader = %v", i, err)
			}
		}
		time.Sleep(2 * time.Second)
		p.Network.Cut("pub", "sub")
		unnoticed := p.subscribe("orders.7")
		stuck.Close()
		for i := range topic.MaxStreams {
			p.publish(fmt.Sprint("orders.", i), "x")
		}
		p.publish("another", "x")
		p.Network.Heal()
		p.expect(unnoticed, 10*time.Second, "(0 unreachable)")
	})
}
