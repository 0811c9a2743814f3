package enroll

import (
	"context"
	"crypto/x509"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"kith/cert"
	"kith/cluster/internal/invite"
	"kith/internal/joinrules"
)

// Processes that share a directory have one slot each. The first slot has the configured files. The others have
// additional identities of a fleet, in STATE.2.key, STATE.2.crt, STATE.2.key.state and so on. That place is writable
// if any is, and exposed directories withhold all names that begin with that of the state file.

// FirstSlot is the number of the configured files.
const FirstSlot = 1

// Slot returns the files of a slot. Like the other methods in this file, it is called on the configured files.
func (f Files) Slot(number int) Files {
	first := f.InUse()
	if number == FirstSlot {
		return first
	}
	base := fmt.Sprintf("%s.%d", f.State, number)
	state := base + ".key.state"
	return first.movedTo(base, state, state+".crt")
}

// Slots returns the first slot and all others that have a key, in ascending order.
func (f Files) Slots() []int {
	numbers := []int{FirstSlot}
	entries, _ := os.ReadDir(filepath.Dir(f.State)) // it is missing before the first join
	for _, e := range entries {
		rest, isOurs := strings.CutPrefix(e.Name(), filepath.Base(f.State)+".")
		digits, isKey := strings.CutSuffix(rest, ".key")
		number, err := strconv.Atoi(digits)
		if isOurs && isKey && err == nil && number > FirstSlot && len(digits) < substituteDigits {
			numbers = append(numbers, number)
		}
	}
	slices.Sort(numbers)
	return numbers
}

// A Claim is what a process with a token asks for. A token does not contain the name that it invites.
type Claim struct {
	Invitation invite.ID
	Fleet      bool   // the token is reusable
	Name       string // the requested name, or empty
	Explicit   bool   // a person has asked for this join
}

// An Occupant is the identity in a slot. It is zero if the slot has no readable certificate.
type Occupant struct {
	name       string
	invitation invite.ID
	lapsed     bool // an expired certificate of a fleet, which no signer renews
}

// OccupantOf describes a certificate, which may be nil.
func OccupantOf(leaf *x509.Certificate) Occupant {
	if leaf == nil {
		return Occupant{}
	}
	id, _ := joinrules.InvitationOf(leaf)
	return Occupant{cert.Name(leaf), id, joinrules.InFleet(leaf) && isExpired(leaf)}
}

// Admitted reports whether the identity came from the token of c.
func (c Claim) Admitted(o Occupant) bool { return o.invitation == c.Invitation }

// Names reports whether c asks for exactly this member. Only then may a process replace a running node.
func (c Claim) Names(o Occupant) bool {
	if c.Name != "" {
		return o.name == c.Name
	}
	return !c.Fleet && c.Admitted(o)
}

// choose returns the slot of a process, by the first preference that a slot meets. The result is a busy slot only if
// the claim allows no other.
func (c Claim) choose(slots map[int]Occupant, busy map[int]bool) int {
	isOwn := func(n int) bool { return !busy[n] && c.Name == "" && c.Admitted(slots[n]) }
	// With one prefix, an unknown token is probably a rotated one. With several, it may belong to any of the fleets.
	mayTakeFirst := slots[FirstSlot].name == "" || c.Admitted(slots[FirstSlot]) || haveOnePrefix(slots)
	numbers := slices.Sorted(maps.Keys(slots))
	for _, prefers := range []func(int) bool{
		func(n int) bool { return c.Names(slots[n]) },
		func(n int) bool { return n == FirstSlot && (!c.Fleet || c.Explicit) },
		func(n int) bool { return isOwn(n) && !slots[n].lapsed }, // it needs no signer
		isOwn,
		func(n int) bool { return n == FirstSlot && !busy[n] && mayTakeFirst },
	} {
		if i := slices.IndexFunc(numbers, prefers); i >= 0 {
			return numbers[i]
		}
	}
	for n := FirstSlot + 1; ; n++ {
		if !busy[n] && (slots[n].name == "" || slots[n].lapsed) {
			return n
		}
	}
}

// haveOnePrefix reports whether the names differ only after their last hyphen.
func haveOnePrefix(slots map[int]Occupant) bool {
	prefixes := make(map[string]bool)
	for _, o := range slots {
		if o.name != "" {
			prefixes[o.name[:strings.LastIndex(o.name, "-")+1]] = true
		}
	}
	return len(prefixes) <= 1
}

// stopPatience is the longest time that kith up takes to stop.
const stopPatience = 10 * time.Second

// Acquire chooses the slot of a process, and locks it if it is free. It waits for a node that is stopping, so that a
// restart keeps its identity. inUse reports that a running node has the slot, and that the claim does not name it.
func (f Files) Acquire(ctx context.Context, c Claim) (number int, lock Lock, inUse bool, err error) {
	giveUp := time.Now().Add(stopPatience)
	busy := make(map[int]bool)
	for {
		slots := make(map[int]Occupant)
		for _, n := range f.Slots() {
			slots[n] = OccupantOf(f.Slot(n).leaf())
		}
		n := c.choose(slots, busy)
		if busy[n] {
			return n, nil, !c.Names(slots[n]), nil
		}
		lock, ok, err := f.Slot(n).awaitLock(ctx, giveUp)
		if ok || err != nil {
			return n, lock, false, err
		}
		busy[n] = true
	}
}
