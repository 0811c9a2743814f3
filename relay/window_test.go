package relay

import (
	"fmt"
	"math/rand/v2"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/bdp"
	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/p2p/p2ptest"
)

// A line is a simulated session on which a peer sends to several windows. It delivers messages in
// order, after the time that its capacity and delay take.
type line struct {
	t        testing.TB
	rate     int           // bytes per second
	delay    time.Duration // in one direction
	now      time.Time
	busy     time.Time // until when the capacity is used
	budget   *bdp.Budget
	circuits []*simCircuit
	events   []event // sorted by time
}

type event struct {
	at time.Time
	do func()
}

// A simCircuit is a peer that sends while it has credit, and a window with what waits behind it.
type simCircuit struct {
	window
	line    *line
	idle    bool // the peer sends only a heartbeat
	beat    time.Time
	stalled bool // nothing is passed on
	credit  int  // of the peer
	queued  int
	total   int // passed on
}

func newLine(t testing.TB, rate int, delay time.Duration, circuits int) *line {
	l := &line{t: t, rate: rate, delay: delay, now: time.Unix(1e9, 0), budget: &bdp.Budget{Size: totalBudget}}
	l.busy = l.now
	for range circuits {
		c := &simCircuit{line: l}
		c.share = l.budget.NewShare(c)
		l.circuits = append(l.circuits, c)
		l.grant(c, c.open(l.now))
	}
	return l
}

func (l *line) after(at time.Time, do func()) {
	i := len(l.events)
	for i > 0 && l.events[i-1].at.After(at) {
		i--
	}
	l.events = append(l.events, event{})
	copy(l.events[i+1:], l.events[i:])
	l.events[i] = event{at, do}
}

func (l *line) grant(c *simCircuit, n int) {
	if n > 0 {
		l.after(l.now.Add(l.delay), func() { c.credit += n })
	}
}

// send lets the peers use the line in turn until it is busy for the next millisecond.
func (l *line) send() {
	for more := true; more && l.busy.Before(l.now.Add(time.Millisecond)); {
		more = false
		for _, c := range l.circuits {
			n := min(c.credit, maxFrame-headSize)
			if c.idle {
				n = min(n, 100)
			}
			if n == 0 || c.idle && l.now.Sub(c.beat) < time.Second {
				continue
			}
			more, c.beat = true, l.now
			c.credit -= n
			if l.busy.Before(l.now) {
				l.busy = l.now
			}
			l.busy = l.busy.Add(time.Duration(n) * time.Second / time.Duration(l.rate))
			l.after(l.busy.Add(l.delay), func() { l.arrive(c, n) })
		}
	}
}

func (l *line) arrive(c *simCircuit, n int) {
	if !c.receive(n) {
		l.t.Fatalf("a peer that keeps to its credit is rejected: left = %d", c.left)
	}
	if c.queued += n; c.queued > c.size {
		l.t.Fatalf("%d bytes wait in a window of %d", c.queued, c.size)
	}
	l.pass(c)
}

func (l *line) pass(c *simCircuit) {
	if c.stalled || c.queued == 0 {
		return
	}
	n := c.queued
	c.queued = 0
	c.total += n
	grant, recall := c.window.pass(n, l.now, 2*l.delay)
	l.grant(c, grant)
	l.recall(c, recall)
	l.budget.Reclaim(l.now)
}

func (c *simCircuit) Recall() { c.line.recall(c, c.yield(c.line.now)) }

func (l *line) recall(c *simCircuit, recall int) {
	if recall > 0 {
		l.after(l.now.Add(l.delay), func() {
			back := min(recall, c.credit)
			c.credit -= back
			l.after(l.busy.Add(l.delay), func() { // behind the data that was sent before
				if !c.returned(back) {
					l.t.Fatalf("returned(%d) = false after a recall of %d", back, recall)
				}
				l.grant(c, c.takeGrant())
			})
		})
	}
}

func (l *line) run(d time.Duration) {
	for end := l.now.Add(d); l.now.Before(end); l.now = l.now.Add(time.Millisecond) {
		for len(l.events) > 0 && !l.events[0].at.After(l.now) {
			do := l.events[0].do
			l.events = l.events[1:]
			do()
		}
		l.send()
		l.check()
	}
}

func (l *line) check() {
	used, users := 0, 0
	for _, c := range l.circuits {
		used += max(c.size, minWindow) - minWindow
		if c.size > minWindow {
			users++
		}
		if sum := c.left + c.owed + c.queued; sum != c.size {
			l.t.Fatalf("credit %d, owed %d and queued %d are %d, want the size %d", c.left, c.owed, c.queued, sum, c.size)
		}
	}
	if int64(used) != l.budget.Used() || used > totalBudget || users != l.budget.Holders() {
		l.t.Fatalf("%d windows use %d, budget %+v", users, used, l.budget.Used())
	}
}

// A window reaches the capacity of the line, and does not fill long queues on it.
func TestWindow_FollowsTheLine(t *testing.T) {
	for _, delay := range []time.Duration{time.Millisecond, 10 * time.Millisecond, 50 * time.Millisecond, 150 * time.Millisecond} {
		for _, rate := range []int{200e3, 1e6, 12e6, 40e6} {
			t.Run(fmt.Sprintf("%v_%d", delay, rate), func(t *testing.T) {
				l := newLine(t, rate, delay, 1)
				c := l.circuits[0]
				l.run(20 * 2 * delay)
				before := c.total
				l.run(2 * time.Second)
				perRound := rate * int(2*delay/time.Millisecond) / 1000
				if got := (c.total - before) / 2; got < rate*85/100 {
					t.Errorf("%d bytes per second, want at least 85%% of %d; window %d of %d a round trip", got, rate, c.size, perRound)
				}
				if limit := 2*minWindow + 4*perRound; c.size > limit {
					t.Errorf("window = %d, want at most %d", c.size, limit)
				}
			})
		}
	}
}

// Busy circuits get similar windows when memory is scarce, although the first ones had more, and
// idle ones give theirs back.
func TestWindow_SharesTheBudget(t *testing.T) {
	l := newLine(t, 1e9, 50*time.Millisecond, 30)
	for _, c := range l.circuits[8:] {
		c.idle = true
	}
	l.run(3 * time.Second)
	for i, c := range l.circuits {
		c.idle = i < 4
	}
	l.run(20 * time.Second)
	least, most := maxWindow, 0
	for _, c := range l.circuits[4:] {
		least, most = min(least, c.size), max(most, c.size)
	}
	t.Logf("windows of %d to %d bytes, %d users, %d used", least, most, l.budget.Holders(), l.budget.Used())
	if least < 1<<20 || most > 4*least {
		t.Errorf("windows of %d to %d bytes, want at least 1 MiB and at most a factor of 4", least, most)
	}
}

// The rules hold whatever the application does. line checks them after each step.
func TestWindow_Property(t *testing.T) {
	tier.Slow(t)
	for seed := range uint64(12) {
		rng := rand.New(rand.NewPCG(seeded.Seed(t, seed), 1))
		l := newLine(t, 1<<(17+rng.IntN(14)), time.Duration(1+rng.IntN(200))*time.Millisecond, 1+rng.IntN(30))
		for range 100 {
			l.run(time.Duration(rng.IntN(100)) * time.Millisecond)
			c := l.circuits[rng.IntN(len(l.circuits))]
			c.idle, c.stalled = rng.IntN(3) == 0, rng.IntN(3) == 0
			l.pass(c)
		}
		for _, c := range l.circuits {
			c.stalled, c.idle = false, false
			l.pass(c)
		}
		before := l.circuits[0].total
		l.run(10 * time.Second)
		if l.circuits[0].total == before {
			t.Errorf("seed %d: a circuit makes no progress", seed)
		}
	}
}

func TestWindow_SilentCircuitYields(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, r, b := star(t, &p2ptest.Network{Delay: 20 * time.Millisecond})
		x, y := openCircuit(t, a, r, b)
		carry := func(from, to net.Conn) time.Duration {
			began := time.Now()
			go from.Write(make([]byte, 2<<20))
			readAll(t, to, 2<<20)
			return time.Since(began)
		}
		first := carry(x, y)
		time.Sleep(time.Second)
		others := r.budget.NewShare(nil)
		others.Set(totalBudget / 2)
		carry(openCircuit(t, a, r, b))
		others.Set(0)
		if n := r.budget.Holders(); n != 1 {
			t.Errorf("%d windows have a part of the budget, want only the busy one", n)
		}
		if again := carry(x, y); again > first*5/4 {
			t.Errorf("the circuit takes %v after the recall, and took %v when it was new", again, first)
		}
	})
}
