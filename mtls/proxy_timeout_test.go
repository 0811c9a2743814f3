package mtls

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestProxyDialTimeout_EndsBeforeTheCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = time.Second
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		for _, optional := range []bool{false, true} {
			if got := proxyDialTimeout(ctx, optional); got < limit/2 || got >= limit {
				t.Errorf("optional = %v: the timeout is %v, want less than %v, and at least half of it", optional, got, limit)
			}
		}
	})
}
