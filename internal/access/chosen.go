package access

import "slices"

// A node chooses the number of a port that is added without one. It cannot tell whether a rule for a free number was
// written for that port before a restart, or for another port that has yet to be opened. So the port leaves the number
// free, but obeys the rule in addition to its own, until another port claims the number.

const (
	// FirstChosen is the lowest number that a node chooses.
	FirstChosen   = 49152
	chosenNumbers = 1<<16 - FirstChosen

	// lookAhead is how much higher the number of a port may have been, because others were in its way. It leaves room for
	// four gRPC services with neighbouring hashes; one pair of names in 5,000 has such hashes. In return, an unrelated
	// rule for a free number in this range restricts one chosen port in 1,800.
	lookAhead = 8
)

// Choose returns the first number from a hash on that is neither used nor has a rule, or 0 if there is none. former are
// the numbers with a rule that the port may have had before a restart.
func Choose(hash uint64, used, ruled func(uint16) bool) (chosen uint16, former []uint16) {
	end := uint64(chosenNumbers)
	for i := uint64(0); i < end; i++ {
		number := uint16(FirstChosen + (hash+i)%chosenNumbers)
		if used(number) {
			continue
		}
		if ruled(number) {
			former = append(former, number)
		} else if chosen == 0 {
			chosen = number
			end = min(end, i+1+lookAhead)
		}
	}
	return chosen, former
}

// SetChosen records a result of Choose. Call it before the port is opened.
func (t *Table) SetChosen(number uint16, former []uint16) {
	t.change(func() {
		t.claimLocked(number)
		t.chosen[number] = former
	})
}

// Claim records that a port was opened with a fixed number, whose rule therefore belongs to that port alone.
func (t *Table) Claim(number uint16) {
	if number >= FirstChosen {
		t.change(func() { t.claimLocked(number) })
	}
}

func (t *Table) claimLocked(number uint16) {
	t.chosen = union(t.chosen) // earlier Rules share the map and its slices
	delete(t.chosen, number)
	for chosen, former := range t.chosen {
		if i := slices.Index(former, number); i >= 0 {
			t.chosen[chosen] = slices.Concat(former[:i], former[i+1:])
		}
	}
}
