package retry

import (
	"testing"
	"time"
)

func TestBackoff(t *testing.T) {
	b := Backoff{First: time.Second, Max: 5 * time.Second}
	seen := map[time.Duration]bool{}
	for range 100 {
		for i, seconds := range []int{1, 2, 4, 5, 5} {
			most := time.Duration(seconds) * time.Second
			got := b.Next()
			if got < most*3/4 || got > most {
				t.Fatalf("pause %d = %v, want %v to %v", i, got, most*3/4, most)
			}
			seen[got] = true
		}
		b.Reset()
	}
	if len(seen) < 100 {
		t.Errorf("%d of 500 pauses are different, want nearly all", len(seen))
	}
}
