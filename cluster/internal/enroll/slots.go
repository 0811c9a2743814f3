package enroll

import (
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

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

// NamedSlot returns the slot of the one member that a process asks for, by a requested name or with the single-use
// token of that member. Only that member may be replaced while it runs.
func (f Files) NamedSlot(token *invite.Token, name string) (number int, ok bool) {
	for _, number := range f.Slots() {
		leaf := f.Slot(number).leaf()
		hasName := leaf != nil && name != "" && cert.Name(leaf) == name
		hasToken := name == "" && !token.Reusable && isIssuedFor(leaf, token)
		if hasName || hasToken {
			return number, true
		}
	}
	return 0, false
}

// LockFreeSlot chooses a slot for a process with the token of a fleet. It prefers an identity that this token has
// admitted, and then the first slot. It leaves the other valid identities to their processes, because they may
// belong to another fleet, with other rights.
func (f Files) LockFreeSlot(token *invite.Token, name string) (number int, l Lock) {
	preferred := slices.DeleteFunc(f.Slots(), func(number int) bool {
		return name != "" || !isIssuedFor(f.Slot(number).leaf(), token)
	})
	for _, number := range append(preferred, FirstSlot) {
		if l, ok := f.Slot(number).TryLock(); ok {
			return number, l
		}
	}
	for number := FirstSlot + 1; ; number++ {
		files := f.Slot(number)
		if leaf := files.leaf(); leaf != nil && !isExpired(leaf) {
			continue
		}
		if l, ok := files.TryLock(); ok {
			return number, l
		}
	}
}

func isIssuedFor(leaf *x509.Certificate, token *invite.Token) bool {
	if leaf == nil {
		return false
	}
	id, _ := joinrules.InvitationOf(leaf)
	return id == token.Key().ID()
}
