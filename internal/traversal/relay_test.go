package traversal

import (
	"fmt"
	"testing"

	"kith/relay"
)

func TestRelayedDial_ListsEachErrorOnce(t *testing.T) {
	var d relayedDial
	var relays [2]request
	for i := range 12 {
		relays[i%2].begin(0, 0)
		d.finish(result{request: &relays[i%2], err: fmt.Errorf("through n%d: %w", i%2, relay.NoSession)})
	}
	if len(d.failed) != 2 {
		t.Errorf("the error is %q, want one cause for each relay", d.failed)
	}
}

func TestRequest_TimedRepeatsLeaveTheTries(t *testing.T) {
	var r request
	r.begin(0, 0)
	for range maxRelayedTries {
		r.due = true
		r.begin(0, 0)
	}
	r.begin(1, 0)
	if r.times != 2 {
		t.Errorf("%d tries are counted, want the first and the one after progress", r.times)
	}
}
