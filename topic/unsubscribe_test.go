package topic

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// A subscriber that wants one message unsubscribes before the probe of Flush arrives. Only its last
// ack shows that what was sent has arrived.
func TestOpen_FlushAfterTheNeighbourHasUnsubscribed(t *testing.T) {
	for _, acked := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			h := openHub(t)
			n := newNeighbour(t, h)
			if err := h.Publish(t.Context(), "t", nil); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			n.send(record{kind: kindFollow, stream: 1, next: 1, credit: 1000})
			if n.send(record{kind: kindUnwant, name: "t"}); acked {
				n.send(record{kind: kindAck, stream: 1, next: 2})
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if err := h.Flush(ctx); (err == nil) != acked {
				t.Errorf("Flush = %v after %d batches were sent", err, n.count(kindData))
			}
		})
	}
}
