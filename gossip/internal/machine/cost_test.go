//go:build unix

package machine

import (
	"crypto/sha256"
	"fmt"
	"runtime/debug"
	"syscall"
	"testing"
	"time"

	"kith/gossip/internal/wire"
	"kith/internal/tier"
)

// addJob adds a process of the member job, with a process key, that runs from start to end.
func (m *Machine) addJob(port int, start, end time.Duration, status wire.Status) {
	rec := &wire.Record{
		ID: sha256.Sum256(fmt.Append(nil, len(m.rows))), Name: "job", Addresses: []string{fmt.Sprint("10.0.0.1:", port)},
		Generation: m.self.rec.Generation + uint64((start - m.self.added).Milliseconds()),
	}
	r := m.add(rec, &wire.Chain{Name: "job", Sequence: 1}, start)
	r.heard = start
	m.set(r, rec, 0, status, nil, end)
}

func cpuTimeOf(t *testing.T, run func()) time.Duration {
	spent := func() time.Duration {
		var u syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
			t.Fatal(err)
		}
		return time.Duration(u.Utime.Nano())
	}
	before := spent()
	run()
	return spent() - before
}

// Searches allocate nothing, so the test compares CPU time. The same number of namesakes is spread over 100 tables or is
// in one, where a search of all for each costs 100 times as much.
func TestExcuseReplaced_CostIsLinear(t *testing.T) {
	tier.Integration(t)
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	const total, day = 20_000, 23 * time.Hour
	for name, add := range map[string]func(m *Machine, i int, start time.Duration){
		"jobs":                func(m *Machine, i int, start time.Duration) { m.addJob(i, start, start+time.Second, wire.Left) },
		"jobs at one address": func(m *Machine, _ int, start time.Duration) { m.addJob(1, start, start+time.Second, wire.Left) },
		"replicas that stop":  func(m *Machine, i int, start time.Duration) { m.addJob(i, start, day, wire.Left) },
	} {
		cost := func(tables int) (sum time.Duration) {
			for range tables {
				m, size := newCluster(t, 1).Nodes[0].Machine, total/tables
				for i := range size {
					add(m, i, day/time.Duration(size)*time.Duration(i))
				}
				m.addJob(total, day, day+time.Minute, wire.Dead)
				sum += cpuTimeOf(t, func() { m.excuseReplaced(day + time.Minute) })
			}
			return sum
		}
		small, large := cost(100), cost(1)
		t.Logf("%s: %v in 100 tables, %v in one", name, small, large)
		if large > 8*max(small, 10*time.Millisecond) { // some systems count in ticks
			t.Errorf("%s: a crash costs over 8 times as much in one table", name)
		}
	}
}
