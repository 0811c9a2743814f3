package flow

import (
	"testing"
	"time"
)

// A large window delays other streams, so it counts as contended for a while after other data has
// arrived.
func TestReceiver_Conditions(t *testing.T) {
	var r Receiver
	var bulk, other Window
	for _, w := range []*Window{&bulk, &other} {
		w.Init(FirstWindow, MaxWindow)
	}
	now := time.Unix(0, 0)
	// conditions returns the conditions for bulk some time after data has arrived for the given
	// windows.
	conditions := func(after time.Duration, arrived ...*Window) conditions {
		for _, w := range arrived {
			r.NoteArrival(w)
		}
		now = now.Add(after)
		cond := r.conditions(&bulk, now)
		r.lastWindow, bulk.lastReturn = &bulk, now
		return cond
	}
	r.NoteArrival(&other) // long before the first step
	for _, step := range []struct {
		name      string
		after     time.Duration
		arrived   []*Window
		size      int
		exclusive bool
		contended bool
	}{
		{"first data", time.Millisecond, []*Window{&bulk, &bulk}, FirstWindow, true, false},
		{"more data", time.Millisecond, []*Window{&bulk}, FirstWindow, true, false},
		{"other data between", time.Millisecond, []*Window{&other, &bulk}, FirstWindow, false, false},
		{"the same with a large window", time.Millisecond, []*Window{&bulk, &other, &bulk}, 2 * FirstWindow, false, true},
		{"a small request", time.Millisecond, []*Window{nil, &bulk}, 2 * FirstWindow, false, true},
		{"shortly after", exclusiveAfter - time.Millisecond, []*Window{&bulk}, 2 * FirstWindow, false, true},
		{"long after", time.Millisecond, []*Window{&bulk}, 2 * FirstWindow, true, false},
	} {
		bulk.size = step.size
		if cond := conditions(step.after, step.arrived...); cond.exclusive != step.exclusive || cond.contended != step.contended {
			t.Errorf("%s: exclusive %v, contended %v, want %v, %v", step.name, cond.exclusive, cond.contended, step.exclusive, step.contended)
		}
	}
}

// The remainders of large writes are not small messages.
func TestReceiver_SmallMessages(t *testing.T) {
	var r Receiver
	var a, b Window
	now := time.Unix(0, 0)
	small := func(w *Window, sizes ...int) bool {
		for _, n := range sizes {
			r.NoteArrival(&a)
			a.Charge(MaxFragment)
			r.NoteArrival(w)
			w.Charge(n)
		}
		now = now.Add(smallWithin)
		return r.conditions(&a, now).small
	}
	small(&b, MaxFragment)
	if small(&b, MaxFragment, 50, MaxFragment, MaxFragment, 50) {
		t.Error("two uploads count as small messages")
	}
	if !small(&b, 1, 1, 1) {
		t.Error("keys do not count as small messages")
	}
}

// A key may precede the first credit of a transfer. And after a link has slowed down, a large window returns credit only
// after seconds, while the latest ping is still short.
func TestReceiver_KeyCountsAfterLongTimeWithoutCredit(t *testing.T) {
	var r Receiver
	var upload Window
	upload.Init(FirstWindow, MaxWindow)
	now := time.Now()
	for grant := range 2 {
		r.NoteArrival(&upload)
		upload.Charge(MaxFragment)
		r.NoteArrival(nil)
		now = now.Add(2 * smallWithin)
		r.Grant(&upload, now)
		if !r.conditions(&upload, now).small {
			t.Errorf("grant %d ignores the key", grant)
		}
	}
}
