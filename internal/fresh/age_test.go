package fresh

import (
	"sync/atomic"
	"testing"
	"time"
)

func TestCountingSender_CountsOnlyOutdatedMessages(t *testing.T) {
	var dropped atomic.Uint64
	s := NewCountingSender(time.Second, &dropped)
	first, newest := s.Stamp(0), s.Stamp(0)
	first.Outdated(time.Second)
	newest.Outdated(time.Minute)
	if !first.Outdated(time.Minute) || dropped.Load() != 1 {
		t.Errorf("%d messages are counted, want 1", dropped.Load())
	}
}
