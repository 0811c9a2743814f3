package bdp

import (
	"cmp"
	"sync"
)

// DefaultBudget is enough for five extensions of MaxSize, and for eight more above 1 MiB.
const DefaultBudget = 128 << 20

// A Budget is the memory by which a group of windows may grow together. It is safe for concurrent use.
type Budget struct {
	// Size is in bytes. 0 means DefaultBudget. Set it before the first use.
	Size int64

	mu   sync.Mutex // protects used
	used int64
}

// Resize changes the part of a window from has bytes towards want, and returns the new part. An idle window cannot
// shrink, so one grows only to a quarter of what the others have left. Otherwise a few that were busy once would keep
// all later ones slow.
func (b *Budget) Resize(has, want int) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	others := b.used - int64(has)
	share := (cmp.Or(b.Size, DefaultBudget) - others) / 4
	part := min(int64(want), max(share, int64(has)))
	b.used = others + part
	return int(part)
}

// Used returns the sum of all parts.
func (b *Budget) Used() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used
}
