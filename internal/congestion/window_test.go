package congestion

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

const timeout = 5 * time.Second

// A rig is a window with a clock.
type rig struct {
	*window
	now time.Time
}

func newRig() *rig { return &rig{&New(timeout).window, time.Unix(1e9, 0)} }

func (r *rig) pass(d time.Duration) { r.now = r.now.Add(d) }

func (r *rig) try(peer, hosts string) *ticket {
	t := &ticket{Peer: peer, Hosts: hosts, Seed: peer == "seed", granted: func() {}}
	r.add(t, r.now)
	return t
}

// timeOut lets a handshake with each peer become overdue.
func (r *rig) timeOut(peers ...string) (all []*ticket) {
	for _, peer := range peers {
		all = append(all, r.try(peer, "here"))
	}
	r.pass(timeout)
	for _, t := range all {
		r.advance(t, overdue, r.now)
	}
	return all
}

// repeat lets an attempt fail, and returns the next one.
func (r *rig) repeat(peer string) *ticket {
	r.end(r.try(peer, "here"), failed, r.now)
	return r.try(peer, "here")
}

func wantStages(t *testing.T, when string, want stage, tickets ...*ticket) {
	t.Helper()
	for _, got := range tickets {
		if got.stage != want {
			t.Errorf("%s: the stage of %v = %d, want %d", when, got.Path, got.stage, want)
		}
	}
}

func TestWindow_DeadPeersAndOneSlowPeerDelayNothing(t *testing.T) {
	r := newRig()
	for range 3 {
		r.end(r.timeOut("slow")[0], succeeded, r.now)
	}
	for i := range 1000 {
		wantStages(t, "free", connecting, r.repeat(fmt.Sprint(i)))
	}
}

func TestWindow_FrozenPeersCountOnce(t *testing.T) {
	r := newRig()
	r.timeOut("a", "b")
	if !r.throttled(r.now) || r.congested(r.now) {
		t.Errorf("throttled = %v, congested = %v, want only the first", r.throttled(r.now), r.congested(r.now))
	}
	wantStages(t, "throttled", connecting, r.try("healthy", "here"), r.try("healthy", ""))
	r.pass(holdDown)
	r.timeOut("a", "b")
	if r.throttled(r.now) {
		t.Error("the same peers have made the node throttled again")
	}
}

func TestWindow_BusyPeerGetsTwoHandshakes(t *testing.T) {
	r := newRig()
	first := r.timeOut("seed")[0]
	r.timeOut("seed")
	third := r.try("seed", "here")
	wantStages(t, "two are overdue", waiting, third)
	wantStages(t, "other paths", connecting, r.try("seed", "elsewhere"), r.try("seed", ""))
	r.end(first, failed, r.now)
	wantStages(t, "one has ended", connecting, third)
	r.advance(third, handshaking, r.now)
	if now, later := r.mayHedge(third, r.now), r.mayHedge(third, r.now.Add(forgetAfter)); now || !later {
		t.Errorf("mayHedge = %v now and %v after a minute, want only the second", now, later)
	}
}

func TestWindow_QUICIsTheSecondHandshakeWithASeed(t *testing.T) {
	for _, tt := range []struct {
		peer    string
		several bool
		want    stage
	}{{"seed", false, waiting}, {"seed", true, connecting}, {"member", false, connecting}} {
		r := newRig()
		first := r.try(tt.peer, "here")
		first.several = tt.several
		r.mayHedge(first, r.now)
		r.advance(first, overdue, r.now)
		wantStages(t, fmt.Sprint(tt), tt.want, r.try(tt.peer, "here"))
	}
}

func TestWindow_Congestion(t *testing.T) {
	r := newRig()
	r.answer(r.timeOut("a", "b")[0], r.now)
	c, d, e, f, g := r.repeat("c"), r.repeat("d"), r.repeat("e"), r.repeat("f"), r.repeat("g")
	wantStages(t, "one turn", waiting, d, e, f, g)
	r.advance(c, silent, r.now)
	wantStages(t, "a dead peer has lost its turn", connecting, g)
	r.end(g, succeeded, r.now)
	wantStages(t, "after a success", connecting, e, f)
	wantStages(t, "after a success", waiting, d)
	wantStages(t, "a first attempt", connecting, r.try("new", "here"))
	wantStages(t, "a second path", waiting, r.try("new", ""), r.try("a", ""))
	r.pass(holdDown)
	r.offer(d, r.now)
	wantStages(t, "overdue handshakes may still run", waiting, d)
	r.pass(Overtime - holdDown)
	r.offer(d, r.now)
	wantStages(t, "afterwards", connecting, d)
}

func TestWindow_LeavesNothing(t *testing.T) {
	r, random := newRig(), rand.New(rand.NewPCG(1, 1))
	var tickets [20]*ticket
	for range 20_000 {
		r.pass(time.Duration(random.IntN(500)) * time.Millisecond)
		switch i := random.IntN(len(tickets)); {
		case tickets[i] == nil || tickets[i].stage == ended:
			tickets[i] = r.try(fmt.Sprint(random.IntN(9)), "here")
		case tickets[i].stage == waiting:
			r.end(tickets[i], unknown, r.now)
		case random.IntN(2) == 0:
			r.advance(tickets[i], silent+stage(random.IntN(3)), r.now)
		default:
			r.end(tickets[i], outcome(random.IntN(3)), r.now)
		}
	}
	for _, last := range tickets {
		r.end(last, unknown, r.now)
	}
	r.sweep(r.now.Add(forgetAfter))
	if r.turns != 0 || len(r.queue) != 0 || len(r.peers) != 0 {
		t.Errorf("%d turns, %d tickets and %d peers are left", r.turns, len(r.queue), len(r.peers))
	}
}

// congest returns a congested window.
func congest() *rig {
	r := newRig()
	r.answer(r.timeOut("a", "b")[0], r.now)
	return r
}

func TestWindow_LateHandshakeHalvesIt(t *testing.T) {
	r := congest()
	r.size = 8
	r.timeOut("c")
	if r.size != 4 {
		t.Errorf("the size is %d, want 4", r.size)
	}
}

// Otherwise all that wait would start at once, while the link is still busy.
func TestWindow_LastsWhileAttemptsWait(t *testing.T) {
	r := congest()
	r.pass(Overtime - time.Second)
	first, oldest := r.repeat("c"), r.repeat("d")
	r.repeat("e")
	r.repeat("f")
	r.end(first, succeeded, r.now)
	r.pass(2 * time.Second)
	r.offer(oldest, r.now)
	wantStages(t, "after a success", waiting, oldest)
}

func TestWindow_SlowAnswerBeforeTheStalls(t *testing.T) {
	for pause, want := range map[time.Duration]bool{0: true, holdDown: false} {
		r := newRig()
		slow := r.try("slow", "here")
		r.pass(timeout / 2)
		r.end(slow, succeeded, r.now)
		r.pass(pause)
		r.timeOut("a", "b")
		if got := r.congested(r.now); got != want {
			t.Errorf("after a pause of %v, congested = %v, want %v", pause, got, want)
		}
	}
}

// A peer that has finished TLS is not frozen, so its overdue hello counts every time.
func TestWindow_OverdueHellos(t *testing.T) {
	r := newRig()
	for round := range 2 {
		for _, peer := range []string{"a", "b"} {
			hello := r.try(peer, "here")
			r.answer(hello, r.now)
			r.pass(timeout)
			r.advance(hello, overdue, r.now)
			r.end(hello, failed, r.now)
		}
		if !r.congested(r.now) {
			t.Errorf("round %d has not made the node congested", round)
		}
		r.pass(Overtime)
	}
}
