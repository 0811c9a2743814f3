package bdp

import (
	"cmp"
	"sync"
	"time"
)

const (
	// DefaultBudget is enough for five extensions of MaxSize, and for eight more above 1 MiB.
	DefaultBudget = 128 << 20

	// A Share is idle if less than 1/idlePart of it has been used within idleTime and idleTrips round trips. Its window
	// is then at least 64 times as large as necessary. Heartbeats therefore do not keep the window of a download.
	idlePart  = 16
	idleTime  = 250 * time.Millisecond
	idleTrips = 4
)

// A Budget is the memory by which a group of windows may grow together. It is safe for concurrent use.
//
// All budgets have one rule: what is idle holds none of a scarce one. Without it, eight idle connections that were once
// busy cut the next download from 33 MB/s to 0.3 at a round trip of 50 ms.
type Budget struct {
	// Size is in bytes. 0 means DefaultBudget. Set it before the first use.
	Size int64

	mu       sync.Mutex // protects the fields below
	used     int64
	shares   map[*Share]struct{} // those that are not empty
	searched time.Time           // by Reclaim
}

// A Holder is the stream or the circuit to which a Share belongs.
type Holder interface {
	// Recall asks the peer for its unused credit, unless an answer is outstanding. The Share shrinks only when the peer
	// has answered, so the Budget always covers what may arrive. Recall must not wait.
	Recall()
}

// A Share is the part of a Budget that one window has. Its owner makes one call at a time.
type Share struct {
	budget *Budget
	holder Holder
	size   int
	passed int       // bytes since idleAt was set
	idleAt time.Time // protected by budget.mu
}

// Used returns the sum of all shares.
func (b *Budget) Used() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used
}

// Holders returns the number of shares that are not empty.
func (b *Budget) Holders() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.shares)
}

// Scarce reports whether more than half of the budget is used. The other half lets windows grow while credit is recalled.
func (b *Budget) Scarce() bool { return b.Used() > b.size()/2 }

func (b *Budget) size() int64 { return cmp.Or(b.Size, DefaultBudget) }

// Reclaim calls Recall for the idle shares if the budget is scarce. Busy windows call it when they return credit, so an
// idle node needs no timer.
func (b *Budget) Reclaim(now time.Time) {
	if !b.Scarce() {
		return
	}
	for _, h := range b.idleHolders(now) {
		h.Recall()
	}
}

// idleHolders searches at most once in idleTime.
func (b *Budget) idleHolders(now time.Time) (idle []Holder) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if now.Sub(b.searched) < idleTime {
		return nil
	}
	b.searched = now
	for s := range b.shares {
		if s.holder != nil && now.After(s.idleAt) {
			idle = append(idle, s.holder)
		}
	}
	return idle
}

// NewShare returns an empty Share, which must not be copied after its first use. h is nil if the credit cannot be
// recalled.
func (b *Budget) NewShare(h Holder) Share { return Share{budget: b, holder: h} }

// Budget returns nil for the zero Share.
func (s *Share) Budget() *Budget { return s.budget }

// Size returns the size in bytes.
func (s *Share) Size() int { return s.size }

// Use records that n bytes have passed the window. For an empty Share, any call counts as use.
func (s *Share) Use(n int, now time.Time, rtt time.Duration) {
	s.passed += n
	if s.passed < s.size/idlePart {
		return
	}
	s.passed = 0
	s.budget.mu.Lock()
	defer s.budget.mu.Unlock()
	s.idleAt = now.Add(max(idleTime, idleTrips*rtt))
}

// Set sets the size, even beyond the budget. It is for shrinking, and for credit that the peer has already.
func (s *Share) Set(size int) {
	s.change(size, func(int64) int { return size })
}

// TrySet sets the size if the budget has room for it, and reports whether it has.
func (s *Share) TrySet(size int) bool {
	s.change(size, func(room int64) int {
		if int64(size) > room {
			return s.size
		}
		return size
	})
	return s.size == size
}

// Approach changes the size towards want, but grows only to a quarter of what the others have left. It is for budgets of
// all peers, which a few stuck readers or peers that ignore a recall must not use up.
func (s *Share) Approach(want int) {
	s.change(want, func(room int64) int { return max(int(min(int64(want), room/4)), s.size) })
}

// change lets limit choose the size if the Share is to grow. room is what the other shares leave.
func (s *Share) change(size int, limit func(room int64) int) {
	if size == s.size {
		return
	}
	b := s.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	others := b.used - int64(s.size)
	if size > s.size {
		size = limit(b.size() - others)
	}
	s.size = size
	b.used = others + int64(size)
	switch {
	case size == 0:
		delete(b.shares, s)
	case b.shares == nil:
		b.shares = map[*Share]struct{}{s: {}}
	default:
		b.shares[s] = struct{}{}
	}
}
