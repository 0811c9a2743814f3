package retry

import (
	"math/rand/v2"
	"time"
)

// A Backoff is the schedule of a loop that redials a node. Its pauses double from First to Max. Each is
// shortened at random by up to a quarter, so that nodes which have lost a peer at the same moment do not keep
// dialling it together, and Max remains an upper bound.
type Backoff struct {
	First, Max time.Duration

	pause time.Duration // the last one, without jitter
}

// Next returns the pause before the next attempt.
func (b *Backoff) Next() time.Duration {
	b.pause = min(max(2*b.pause, b.First), b.Max)
	return b.pause - rand.N(b.pause/4+1)
}

// Reset makes the pauses begin with First again.
func (b *Backoff) Reset() { b.pause = 0 }
