package script_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kith/internal/tier"
	"kith/port"
)

// Thousands of handlers wait at once, and then call their own node while it stops.
func TestProgram_CompletesManyNestedCalls(t *testing.T) {
	tier.Integration(t)
	inVirtualTime(t, func(t *testing.T) {
		r, b := withPeer(t, `exports.handle = async (reply, msg) => {
  if (msg.length === 0) return "quick";
  await new Promise((resolve) => setTimeout(resolve, 3000));
  if (reply.index === 0) return (await reply.p2p.connect("self", 1)).request(0, "");
  return reply.p2p.service("n").request("");
}`, "", unlimitedTurn)
		c, err := b.Connect(t.Context(), r.node.ID(), 1)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		var calls sync.WaitGroup
		var report sync.Once
		for i := range uint32(2000) {
			calls.Go(func() {
				if reply, err := c.RequestIndex(t.Context(), i, []byte("wait")); string(reply) != "quick" {
					report.Do(func() { t.Errorf("request %d = %q, %v", i, reply, err) })
				}
			})
		}
		time.Sleep(time.Second)
		if _, err := request(t, b, r.node, 1, "", time.Millisecond); err != nil {
			t.Errorf("a quick request beside them: %v", err)
		}
		r.interrupt()
		calls.Wait()
		r.expect(0, "")
	})
}

// The handler has a pool for 10 calls a second, which skips those whose callers have given up, or does not.
func TestProgram_ShedsOverload(t *testing.T) {
	tier.Integration(t)
	t.Run("skips", func(t *testing.T) { testOverload(t, "Date.now() >= reply.deadline", 20) })
	t.Run("ignores deadlines", func(t *testing.T) { testOverload(t, "false", 40) }) // each timeout delays further calls
}

func testOverload(t *testing.T, skips string, maxFailed int32) {
	for _, rate := range []int{12, 20, 100} {
		inVirtualTime(t, func(t *testing.T) {
			r, b := withPeer(t, `let last = Promise.resolve();
exports.handle = (reply) => (last = last.then(() => `+skips+` ? "" : new Promise((resolve) => setTimeout(resolve, 100, "done"))));`, "", unlimitedTurn)
			c, err := b.Connect(t.Context(), r.node.ID(), 1)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			var calls sync.WaitGroup
			var answered, failed atomic.Int32
			for i := range 40 * rate {
				calls.Go(func() {
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					defer cancel()
					switch _, err := c.Request(ctx, nil); {
					case i < 20*rate:
					case err == nil:
						answered.Add(1)
					case !errors.Is(err, port.ErrBusy):
						failed.Add(1)
					}
				})
				time.Sleep(time.Second / time.Duration(rate))
			}
			calls.Wait()
			if answered.Load() < 160 || failed.Load() > maxFailed {
				t.Errorf("%d calls a second: %d of 200 possible answers, and %d errors other than busy", rate, answered.Load(), failed.Load())
			}
		})
	}
}
