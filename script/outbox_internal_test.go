package script

import (
	"errors"
	"testing"

	"kith/port"
)

func TestOutbox_Limits(t *testing.T) {
	for _, c := range []struct{ size, fit int }{{64, 233016}, {1 << 20, 127}} {
		b := &outbox{sending: true} // as if its first message were still waiting for credit
		for i := range c.fit + 10 {
			if err := b.add(nil, outgoing{size: c.size}); i < c.fit && err != nil || i >= c.fit && !errors.Is(err, port.ErrBusy) {
				t.Fatalf("add of message %d of %d bytes = %v, want room for %d", i+1, c.size, err, c.fit)
			}
		}
		if b.queue.Len() != c.fit {
			t.Errorf("%d messages of %d bytes wait, want %d", b.queue.Len(), c.size, c.fit)
		}
	}
}
