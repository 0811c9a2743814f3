package bdp

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"kith/internal/seeded"
)

const step = 512 << 10

func TestExtension_FollowsTheReader(t *testing.T) {
	const ms = time.Millisecond
	var e Extension
	var budget Budget
	now := time.Unix(0, 0)
	for _, phase := range []struct {
		name               string
		rtt, every         time.Duration
		steps, limit, want int
	}{
		{"unknown round trip", 0, ms, 100, MaxSize, 0},
		{"short link", LongTrip, ms / 4, 100, MaxSize, 0},
		{"slow link", 50 * ms, 100 * ms, 100, MaxSize, 0},
		{"long link", 50 * ms, 10 * ms, 5, MaxSize, 9 * step},
		{"pause", 50 * ms, time.Hour, 1, MaxSize, 8 * step},
		{"faster link", 50 * ms, ms, 100, 2 * MaxSize, MaxSize},
		{"lower limit", 50 * ms, ms, 100, step, step},
		{"slow reader", 50 * ms, time.Second, 20, MaxSize, 0},
	} {
		for range phase.steps {
			now = now.Add(phase.every)
			e.Adjust(step, now, Terms{Budget: &budget, RTT: phase.rtt, Covered: step, Limit: phase.limit})
		}
		if e.Size() != phase.want {
			t.Errorf("%s: Size() = %d, want %d", phase.name, e.Size(), phase.want)
		}
	}
}

// Whatever the peers do, the budget covers all credit beyond the windows.
func TestExtension_KeepsTheBudget(t *testing.T) {
	seeded.Check(t, func(rt *rapid.T) {
		budget := Budget{Size: rapid.Int64Range(1, DefaultBudget).Draw(rt, "budget")}
		var extensions [8]Extension
		var extra int64
		now := time.Unix(0, 0)
		for range 200 {
			e := &extensions[rapid.IntRange(0, len(extensions)-1).Draw(rt, "window")]
			now = now.Add(time.Duration(rapid.IntRange(0, 20).Draw(rt, "pause")) * time.Millisecond)
			credit := rapid.IntRange(0, 16).Draw(rt, "steps") * step
			limit := rapid.IntRange(-1, 40).Draw(rt, "limit") * step
			sent := e.Adjust(credit, now, Terms{Budget: &budget, RTT: 50 * time.Millisecond, Covered: step, Limit: limit})
			extra += int64(sent - credit)
			if sent < 0 || extra != budget.Used() || extra > budget.Size {
				rt.Fatalf("Adjust(%d) = %d; the peers have %d more, and %d of %d are used", credit, sent, extra, budget.Used(), budget.Size)
			}
		}
		for i := range extensions {
			extensions[i].Release()
		}
		if used := budget.Used(); used != 0 {
			rt.Fatalf("Used() = %d after Release, want 0", used)
		}
	})
}

func TestBudget_LeavesSomeForLaterWindows(t *testing.T) {
	var b Budget
	parts := make([]int, 1000)
	for i := range parts {
		s := b.NewShare(nil)
		s.Approach(MaxSize)
		parts[i] = s.Size()
	}
	if parts[4] != MaxSize || parts[12] < 1<<20 || b.Used() > DefaultBudget {
		t.Errorf("the first parts are %d, and %d bytes are used", parts[:14], b.Used())
	}
}
