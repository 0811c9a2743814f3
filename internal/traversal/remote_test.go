package traversal

import (
	"testing"
	"time"

	"kith/node"
)

func TestRemoteTable_ForgetsOnlyEvidence(t *testing.T) {
	now := time.Now()
	active := []remote{{dialling: 1}, {searching: now}, {moving: true}, {joined: now}, {targetDial: now}}
	table := remoteTable{of: make(map[node.ID]remote)}
	for i, r := range active {
		table.put(node.ID{byte(i)}, r, now)
	}
	for i := range 3 * maxRemotes {
		table.put(node.ID{255, byte(i), byte(i >> 8)}, remote{proven: true}, now)
	}
	table.forgetEvidence()
	if len(table.of) > maxRemotes {
		t.Errorf("the table has %d entries, want at most %d", len(table.of), maxRemotes)
	}
	for i, r := range active {
		if !table.of[node.ID{byte(i)}].isActive(now) {
			t.Errorf("the table has lost %+v", r)
		}
	}
}
