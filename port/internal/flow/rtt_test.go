package flow

import (
	"testing"
	"time"
)

func TestRTTStats(t *testing.T) {
	const busy = 1 << 20
	var r RTTStats
	now := time.Unix(0, 0)
	answer := func(took time.Duration) {
		now = now.Add(pingEvery)
		token, ok := r.Ping(now)
		if _, again := r.Ping(now); !ok || again {
			t.Errorf("ping = %v, second ping = %v, want one at a time", ok, again)
		}
		r.Pong(token-1, busy, now)
		r.Pong(token, busy, now.Add(took))
		r.Pong(token, busy, now)
	}
	if r.Min() != 0 || r.congested() {
		t.Errorf("before the first pong: Min %v, congested %v", r.Min(), r.congested())
	}
	answer(9 * time.Millisecond)
	answer(2 * time.Millisecond)
	answer(7 * time.Millisecond)
	if r.Min() != 2*time.Millisecond || !r.congested() {
		t.Errorf("Min %v, congested %v, want 2ms, true", r.Min(), r.congested())
	}
	now = now.Add(minSpan)
	answer(7 * time.Millisecond)
	if r.Min() != 2*time.Millisecond {
		t.Errorf("Min after 5 minutes = %v, want 2ms", r.Min())
	}
	now = now.Add(minSpan)
	answer(8 * time.Millisecond)
	if r.Min() != 7*time.Millisecond || r.congested() {
		t.Errorf("after 10 minutes: Min %v, congested %v, want 7ms, false", r.Min(), r.congested())
	}
}
