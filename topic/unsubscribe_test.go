package topic

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// A subscriber that wants one message unsubscribes before the probe of Flush arrives.
func TestOpen_FlushAfterTheNeighbourHasUnsubscribed(t *testing.T) {
	for _, followed := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			h := openHub(t)
			n := newNeighbour(t, h)
			if err := h.Publish(t.Context(), "t", nil); err != nil {
				t.Fatal(err)
			}
			if synctest.Wait(); followed {
				n.send(record{kind: kindFollow, stream: 1, next: 1, credit: 1000})
			}
			n.send(record{kind: kindUnwant, name: "t"})
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if err := h.Flush(ctx); (err == nil) != followed {
				t.Errorf("Flush = %v after %d batches were sent", err, n.count(kindData))
			}
		})
	}
}
