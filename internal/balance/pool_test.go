package balance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"kith/internal/seeded"
)

const ms = time.Millisecond

// A server is a simulated provider.
type server struct {
	rtt     time.Duration
	workers []time.Duration // when each is free; nil means any number
	outcome Outcome
	calls   int
}

// A sim sends calls to servers at fixed intervals.
type sim struct {
	Pool[*server]
	rng      *rand.Rand
	servers  []*server
	work     func() time.Duration
	now      time.Duration
	ends     []end   // sorted by time
	declines float64 // the share of calls that every server declines
	slowest  time.Duration
}

type end struct {
	at      time.Duration
	attempt Attempt[*server]
}

func newSim(rng *rand.Rand, rtts ...time.Duration) *sim {
	s := &sim{rng: rng, work: func() time.Duration { return 20 * ms }}
	for _, rtt := range rtts {
		s.add(rtt)
	}
	return s
}

func (s *sim) add(rtt time.Duration) *Backend[*server] {
	b := &Backend[*server]{Value: &server{rtt: rtt}}
	s.servers = append(s.servers, b.Value)
	s.Add(b, s.rng.Uint())
	return b
}

// run returns the number of calls that each server has received.
func (s *sim) run(calls int, every time.Duration) (counts []int) {
	for range calls {
		s.now += every
		for len(s.ends) > 0 && s.ends[0].at <= s.now {
			e := s.ends[0]
			outcome := e.attempt.Backend.Value.outcome
			if s.rng.Float64() < s.declines && outcome == Answered {
				outcome = Declined
			}
			s.End(e.attempt, outcome, e.at)
			s.ends = s.ends[1:]
		}
		s.call()
	}
	for _, v := range s.servers {
		counts = append(counts, v.calls)
		v.calls = 0
	}
	return counts
}

func (s *sim) call() {
	b := s.Pick(new(Call[*server]), s.now)
	if m := s.Measure(b, s.now); m != nil {
		for range Pings {
			m.AddRoundTrip(m.Value.rtt)
		}
	}
	v, done := b.Value, s.now+s.work()
	if v.workers != nil {
		done += max(v.workers[0]-s.now, 0)
		v.workers = append(v.workers[1:], done)
	}
	switch v.outcome {
	case TimedOut:
		done = s.now + time.Second
	case Declined:
		done = s.now
	}
	v.calls++
	done += v.rtt
	s.slowest = max(s.slowest, done-s.now)
	i, _ := slices.BinarySearchFunc(s.ends, done, func(e end, at time.Duration) int { return int(min(max(e.at-at, -1), 1)) })
	s.ends = slices.Insert(s.ends, i, end{done, b.Begin(s.now)})
}

// attempts makes one call whose attempts take no time, and returns their number and the last outcome.
func (s *sim) attempts() (n int, last Outcome) {
	var c Call[*server]
	for b := s.Pick(&c, s.now); b != nil; b = s.Pick(&c, s.now) {
		n++
		last = b.Value.outcome
		s.End(b.Begin(s.now), last, s.now)
		if last == Answered || !s.Retry(&c, last) {
			break
		}
		c.Add(b)
	}
	return n, last
}

func equal(n int) []time.Duration { return slices.Repeat([]time.Duration{ms}, n) }

func TestPick_FirstIsRandom(t *testing.T) {
	rng, first := seeded.Rand(t, 1), make([]int, 3)
	for range 3000 {
		first[slices.Index(newSim(rng, equal(3)...).run(1, ms), 1)]++
	}
	if slices.Min(first) < 850 {
		t.Errorf("the first calls of 3000 callers went to %v, want about 1000 each", first)
	}
}

func TestPick_NearOnesShareEvenly(t *testing.T) {
	for _, every := range []time.Duration{time.Second, 10 * ms, ms / 10} {
		s := newSim(seeded.Rand(t, 1), 0, 2*ms, 80*ms, 200*ms)
		s.work = func() time.Duration { return time.Duration(s.rng.ExpFloat64() * float64(20*ms)) }
		if got := s.run(5000, every); got[0]+got[1] < 4900 || min(got[0], got[1]) < 2200 {
			t.Errorf("with a call every %v, the shares are %v; want half for each near server", every, got)
		}
	}
}

func TestPick_LeavesANearServerWithoutCapacity(t *testing.T) {
	for name, test := range map[string]struct {
		server      server
		least, most int // of 2000 calls
	}{
		"half the capacity": {server{workers: make([]time.Duration, 2)}, 850, 1050},
		"never answers":     {server{workers: []time.Duration{time.Hour}}, 0, 40},
		"times out":         {server{outcome: TimedOut}, 0, 40},
		"fails":             {server{outcome: Failed}, 0, 40},
		"drains":            {server{outcome: Absent}, 0, 200},
	} {
		s := newSim(seeded.Rand(t, 1), 0, 80*ms, 200*ms)
		s.run(100, 5*ms)
		*s.servers[0] = test.server
		if got := s.run(2000, 5*ms); got[0] < test.least || got[0] > test.most {
			t.Errorf("%s: the shares are %v, want %d to %d for the first", name, got, test.least, test.most)
		}
		if test.least > 0 && s.slowest > 300*ms {
			t.Errorf("%s: a call took %v", name, s.slowest)
		}
	}
}

func TestPick_DistanceMattersOnlyForQuickCalls(t *testing.T) {
	s := newSim(seeded.Rand(t, 1), 2*ms, 80*ms)
	for _, step := range []struct {
		work        time.Duration
		least, most int // of 1000 calls
	}{{5 * ms, 950, 1000}, {300 * ms, 450, 600}, {5 * ms, 950, 1000}} {
		s.work = func() time.Duration { return step.work }
		if got := s.run(1000, 100*ms); got[0] < step.least || got[0] > step.most {
			t.Errorf("with calls of %v, the shares are %v; want %d to %d for the first", step.work, got, step.least, step.most)
		}
	}
}

// A caller rarely samples the distant servers, so a lucky estimate lasts long. Of 200 callers, each kept 85 to 100 % of
// its calls near, and all together 94 %.
func TestPick_CommonErrorsStayNear(t *testing.T) {
	const callers, calls = 20, 20000
	rng := seeded.Rand(t, 1)
	for _, share := range []float64{0.01, 0.03, 0.3} {
		total, least := 0, calls
		for range callers {
			s := newSim(rng, 2*ms, 80*ms, 200*ms)
			s.declines = share
			near := s.run(calls, 100*ms)[0]
			total += near
			least = min(least, near)
		}
		if mean := total / callers; mean < calls*90/100 || least < calls*80/100 {
			t.Errorf("if all servers decline %v of %d calls, a mean of %d and at least %d stay near; want 90 %% and 80 %%", share, calls, mean, least)
		}
	}
}

func TestPick_ServerWithoutAnswersIsNotTheBest(t *testing.T) {
	for _, outcome := range []Outcome{Rejected, Absent, Busy, TimedOut, Cancelled} {
		for _, rtt := range []time.Duration{2 * ms, 80 * ms} {
			s := newSim(seeded.Rand(t, 1), 2*ms, 80*ms, 80*ms, rtt)
			s.declines = 0.2
			s.servers[3].outcome = outcome
			if got := s.run(10000, 100*ms); got[1]+got[2] > 1000 {
				t.Errorf("with outcome %d at %v, the shares are %v; want at most 10 %% for the second and third", outcome, rtt, got)
			}
		}
	}
}

// The distant server gets no calls while the near one works, so nothing corrects what the caller knows about it.
func TestPick_OldFaultsOfADistantServerExpire(t *testing.T) {
	for _, earlier := range []Outcome{Failed, Declined, Absent, TimedOut} {
		s := newSim(seeded.Rand(t, 1), 2*ms, 80*ms)
		phase := func(near, distant Outcome, calls int) []int {
			s.servers[0].outcome, s.servers[1].outcome = near, distant
			return s.run(calls, 100*ms)
		}
		phase(Failed, earlier, 1000)
		phase(Answered, Answered, 1000)
		if got := phase(Failed, Answered, 200); got[0] > 30 {
			t.Errorf("after outcome %d, the shares are %v; want at most 30 for the failing first server", earlier, got)
		}
	}
}

func TestPick_QuickErrorsAttractNoCalls(t *testing.T) {
	for _, others := range []time.Duration{ms, 200 * ms} {
		s := newSim(seeded.Rand(t, 1), ms, others, others)
		s.servers[0].outcome = Declined
		if got := s.run(3000, 3*ms); got[0] > 1050 {
			t.Errorf("with other servers at %v, the shares are %v; want a third for the first", others, got)
		}
	}
}

func TestPick_OneWayUsesAll(t *testing.T) {
	s := newSim(seeded.Rand(t, 1), append(equal(50), 200*ms)...)
	s.OneWay = true
	if got := s.run(510, time.Second); slices.Min(got) != 10 {
		t.Errorf("the shares are %v, want 10 each", got)
	}
}

func TestSubset_FollowsTheWork(t *testing.T) {
	s := newSim(seeded.Rand(t, 1), equal(96)...)
	if got := s.run(96, 0); slices.Max(got) != 1 {
		t.Errorf("96 calls at once have the shares %v, want one each", got)
	}
	s.run(600, time.Second)
	if got := s.Wanted(); got != Subset {
		t.Errorf("after ten minutes of single calls, the subset has %d servers", got)
	}
}

func TestPick_FollowsChanges(t *testing.T) {
	s := newSim(seeded.Rand(t, 1), 2*ms, 80*ms)
	s.run(300, time.Second)
	s.servers[0].rtt = 200 * ms
	s.run(120, time.Second)
	if got := s.run(100, time.Second); got[0] > 0 {
		t.Errorf("two minutes after a new route, the shares are %v", got)
	}
	s.servers[1].outcome = TimedOut
	if got := s.run(300, time.Second); got[1] > 30 {
		t.Errorf("with timeouts, the shares are %v", got)
	}
	s.servers[1].outcome = Answered
	s.run(30, time.Second)
	if got := s.run(100, time.Second); got[0] > 0 {
		t.Errorf("30 s after the repair, the shares are %v", got)
	}
}

func TestPick_BusyServerDoesNotRunEmpty(t *testing.T) {
	s := newSim(seeded.Rand(t, 1))
	busy, other := s.add(0), s.add(0)
	for range busyPenalty {
		other.Begin(0)
	}
	accepted := busy.Begin(0)
	s.End(busy.Begin(0), Busy, 0)
	if s.Pick(new(Call[*server]), ms) != other {
		t.Error("the busy server gets more calls than it has accepted")
	}
	s.End(accepted, Answered, ms)
	if s.Pick(new(Call[*server]), ms) != busy {
		t.Error("the busy server gets no call for the one that it has finished")
	}
}

func TestSubset_IsBoundedAndStable(t *testing.T) {
	s := newSim(seeded.Rand(t, 1), equal(100)...)
	used := slices.DeleteFunc(s.run(10*Subset, time.Second), func(n int) bool { return n == 0 })
	if len(used) != Subset || slices.Min(used) != 10 {
		t.Errorf("the shares are %v, want 10 for each of %d servers", used, Subset)
	}
	for i := range 200 {
		before := slices.Clone(s.subset())
		if i%2 == 0 {
			s.add(ms)
		} else {
			s.Remove(s.all[s.rng.IntN(len(s.all))])
		}
		if lost := slices.DeleteFunc(before, func(b *Backend[*server]) bool { return slices.Contains(s.subset(), b) }); len(lost) > 1 {
			t.Fatalf("one change has replaced %d servers", len(lost))
		}
	}
}

func TestSubset_FindsTheNearServer(t *testing.T) {
	s := newSim(seeded.Rand(t, 1), slices.Repeat([]time.Duration{80 * ms}, 40)...)
	s.all[39].Value.rtt = ms
	s.run(400, time.Second)
	if got := s.run(100, time.Second); slices.Max(got) != 100 {
		t.Errorf("the shares are %v, want all for one server", got)
	}
}

func TestRetry(t *testing.T) {
	s := newSim(seeded.Rand(t, 1), equal(100)...)
	setAll := func(o Outcome) {
		for _, v := range s.servers {
			v.outcome = o
		}
	}
	for o, want := range map[Outcome]int{Busy: maxBusy, Rejected: Subset, Absent: 100} {
		setAll(o)
		if n, _ := s.attempts(); n != want {
			t.Errorf("outcome %d: %d attempts, want %d", o, n, want)
		}
	}
	setAll(Busy)
	total := 0
	for range 5000 {
		s.now += ms
		n, _ := s.attempts()
		total += n
	}
	if total > 5750 {
		t.Errorf("5000 calls to busy servers made %d attempts, want at most 15 %% more", total)
	}
	s.budget.wasted += 1000
	setAll(Absent)
	s.all[99].Value.outcome = Answered
	if n, o := s.attempts(); o != Answered {
		t.Errorf("without a budget, a call has given up after %d absent servers", n)
	}
}

func TestRetry_AcceptedOnesAreFree(t *testing.T) {
	var p Pool[*server]
	for i := range 1000 {
		if !p.Retry(new(Call[*server]), Busy) {
			t.Fatalf("call %d of a burst may not leave a busy server", i)
		}
	}
}

func BenchmarkPick(b *testing.B) {
	for _, size := range []int{1, 30, 1000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			s := newSim(seeded.Rand(b, 1), equal(size)...)
			s.run(64, 0)
			for b.Loop() {
				s.attempts()
			}
		})
	}
}
