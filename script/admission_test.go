package script_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kith/port"
)

// The messages together are twice as large as the heap.
func TestHandler_WaitsWhileTheHeapIsShort(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		h := newHandler(t, `exports.handle = (_, msg) => new Promise((resolve) => setTimeout(resolve, 100, msg))`, "handle")
		h.Limits.Memory = 8 << 20
		if err := h.Start(); err != nil {
			t.Fatal(err)
		}
		var calls sync.WaitGroup
		var failed atomic.Int32
		for range 1000 {
			calls.Go(func() {
				if reply, _ := h.Handle(t.Context(), &port.Message{Data: make([]byte, 16<<10), Mode: port.Request}); len(reply) != 16<<10 {
					failed.Add(1)
				}
			})
		}
		began := time.Now()
		calls.Wait()
		if took := time.Since(began); failed.Load() > 0 || took > 2*time.Second {
			t.Errorf("%d calls have failed, and all took %v", failed.Load(), took)
		}
	})
}
