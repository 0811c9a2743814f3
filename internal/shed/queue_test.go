package shed

import (
	"fmt"
	"testing"
	"time"

	"kith/internal/tier"
)

const slots = 20

var bottlenecks = map[string]server{
	"workers":            {workers: slots},
	"pool":               {slots: slots, workers: 1000},
	"pool, cancels wait": {slots: slots, cancelsWait: true},
	"pool, cancels all":  {slots: slots, cancelsWait: true, cancelsWork: true},
	"CPU":                {slots: slots, shared: true, workers: 1000},
	"CPU, cancels":       {slots: slots, shared: true, cancelsWork: true},
}

func underOverload(t *testing.T, test func(t *testing.T, s server, load float64)) {
	tier.Slow(t)
	for name, s := range bottlenecks {
		for _, load := range []float64{1.2, 2, 10} {
			t.Run(fmt.Sprint(name, " at ", load), func(t *testing.T) { test(t, s, load) })
		}
	}
}

// wantGoodput expects flows that have the same work.
func wantGoodput(t *testing.T, least int, during time.Duration, flows ...*flow) {
	t.Helper()
	answered := 0
	for _, f := range flows {
		answered += f.answered
	}
	percent := 100 * answered / int(slots*during/flows[0].work)
	t.Logf("goodput: %d %%", percent)
	if percent < least {
		t.Errorf("%d %% of the capacity are answered in time, want %d; first flow: %+v", percent, least, *flows[0])
	}
}

// lightLoad lasts for the first second.
func lightLoad(work time.Duration) *flow { return &flow{rate: 50, work: work, timeout: sec, to: sec} }

func TestOverload(t *testing.T) {
	underOverload(t, func(t *testing.T, s server, load float64) {
		for _, work := range []time.Duration{50 * ms, 200 * ms} {
			f := &flow{rate: load * slots / work.Seconds(), work: work, timeout: sec, from: sec}
			s.run(t, 20*sec, 40*sec, f, lightLoad(work))
			wantGoodput(t, 80, 20*sec, f)
			if wait := f.untilRejected / time.Duration(max(f.rejected, 1)); wait > 350*ms || f.late > f.rejected {
				t.Errorf("%d requests time out, and %d are rejected after %v", f.late, f.rejected, wait)
			}
		}
	})
}

func TestOverload_VaryingWork(t *testing.T) {
	tier.Integration(t)
	underOverload(t, func(t *testing.T, s server, load float64) {
		f := &flow{rate: load * 200, work: 100 * ms, varies: true, timeout: sec}
		s.run(t, 20*sec, 40*sec, f)
		wantGoodput(t, 80, 20*sec, f)
	})
}

func TestOverload_MixedDeadlines(t *testing.T) {
	tier.Integration(t)
	underOverload(t, func(t *testing.T, s server, load float64) {
		for _, timeout := range []time.Duration{2 * sec, 3 * sec} {
			short := &flow{rate: load * 100, work: 100 * ms, timeout: sec}
			long := &flow{rate: load * 100, work: 100 * ms, timeout: timeout}
			s.run(t, 30*sec, 90*sec, short, long)
			wantGoodput(t, 80, 60*sec, short, long)
		}
	})
}

func TestOverload_BesideOtherRequests(t *testing.T) {
	for _, load := range []float64{1.2, 2, 10} {
		f := &flow{rate: load * 200, work: 100 * ms, timeout: sec}
		cached := &flow{rate: load * 200, timeout: sec, bypass: true}
		polls := &flow{rate: 50, work: ever, timeout: 5 * sec, bypass: true}
		patient := &flow{rate: 10, work: 100 * ms}
		bottlenecks["pool, cancels all"].run(t, 10*sec, 30*sec, f, cached, polls, patient)
		wantGoodput(t, 80, 20*sec, f, patient)
		if polls.rejected+patient.rejected > 0 {
			t.Errorf("%d long polls and %d requests without a deadline are rejected", polls.rejected, patient.rejected)
		}
	}
}

func TestOverload_AfterAStall(t *testing.T) {
	tier.Integration(t)
	underOverload(t, func(t *testing.T, s server, load float64) {
		s.stall = [2]time.Duration{10 * sec, 20 * sec}
		f := &flow{rate: load * 200, work: 100 * ms, timeout: sec, from: sec}
		s.run(t, 40*sec, 50*sec, f, lightLoad(f.work))
		wantGoodput(t, 80, 10*sec, f)
	})
}

func TestOverload_SmallPool(t *testing.T) {
	for _, rate := range []float64{6, 20} {
		f := &flow{burst: 5, rate: rate, work: 900 * ms, timeout: 3 * sec}
		server{slots: 2, cancelsWait: true, cancelsWork: true}.run(t, 20*sec, 110*sec, f)
		if f.answered < 160 {
			t.Errorf("at %v requests a second, %d of 200 possible ones are answered in time", rate, f.answered)
		}
	}
}

func TestOverload_Sudden(t *testing.T) {
	tier.Integration(t)
	for name, s := range map[string]server{
		"pool, cancels wait":  bottlenecks["pool, cancels wait"],
		"pool, cancels all":   bottlenecks["pool, cancels all"],
		"pool, abandons work": {slots: slots, abandons: true},
		"CPU, cancels":        bottlenecks["CPU, cancels"],
	} {
		for _, timeout := range []time.Duration{sec, 2 * sec, 10 * sec} {
			t.Run(fmt.Sprint(name, " within ", timeout), func(t *testing.T) {
				work := timeout / 5
				capacity := slots / work.Seconds()
				flows := []*flow{{rate: 10 * capacity, work: work, timeout: timeout, from: timeout}}
				if s.shared { // see TestOverload_ColdStart
					flows = append(flows, &flow{rate: capacity / 2, work: work, timeout: timeout, to: timeout})
				}
				warm := 5 * timeout
				if s.abandons {
					warm = 20 * timeout
				}
				s.run(t, warm, warm+10*timeout, flows...)
				wantGoodput(t, 80, 10*timeout, flows[0])
			})
		}
	}
}

// Not one request is answered before the port acts.
func TestOverload_ColdStart(t *testing.T) {
	for _, timeout := range []time.Duration{sec, 20 * sec} {
		f := &flow{rate: 10 * slots * 5 / timeout.Seconds(), work: timeout / 5, timeout: timeout}
		bottlenecks["CPU, cancels"].run(t, 4*timeout, 10*timeout, f)
		wantGoodput(t, 80, 6*timeout, f)
	}
}

// The bottleneck answers five requests within one timeout, and must first finish those that it has.
func TestOverload_TinyBottleneckIgnoresDeadlines(t *testing.T) {
	for _, s := range []server{{slots: 1}, {slots: 1, shared: true}, {slots: 1, abandons: true}} {
		for _, load := range []float64{1.2, 2, 10} {
			f := &flow{rate: load * 5, work: 200 * ms, timeout: sec}
			s.run(t, 50*sec, 250*sec, f)
			if f.answered < 800 {
				t.Errorf("%+v at %v: %d of 1000 possible requests are answered in time", s, load, f.answered)
			}
		}
	}
}

// Just above its capacity, the queue of a tiny bottleneck grows and shrinks by chance, so one run shows little.
func TestOverload_TinyBottleneckWithManyArrivalPatterns(t *testing.T) {
	tier.Integration(t)
	for variant := range uint64(40) {
		f := &flow{rate: 6, work: 200 * ms, timeout: sec}
		server{slots: 1, abandons: true, variant: variant}.run(t, 50*sec, 250*sec, f)
		if f.answered < 800 {
			t.Errorf("variant %d: %d of 1000 possible requests are answered in time", variant, f.answered)
		}
	}
}

// The requests with the long timeout fit only as long as the others are rejected.
func TestOverload_DoesNotReturnWhileLoadLasts(t *testing.T) {
	short := &flow{rate: 200, work: 100 * ms, timeout: sec}
	long := &flow{rate: 200, work: 100 * ms, timeout: 3 * sec}
	bottlenecks["CPU"].run(t, 30*sec, 210*sec, short, long)
	wantGoodput(t, 90, 180*sec, short, long)
}

func TestOverload_LongRoundTrip(t *testing.T) {
	for name, s := range bottlenecks {
		t.Run(name, func(t *testing.T) {
			f := &flow{rate: 400, work: 100 * ms, timeout: sec, trip: 400 * ms}
			s.run(t, 10*sec, 30*sec, f)
			wantGoodput(t, 80, 20*sec, f)
		})
	}
}

func TestRecovery(t *testing.T) {
	underOverload(t, func(t *testing.T, s server, load float64) {
		after := &flow{rate: 100, work: 100 * ms, timeout: sec, from: 20 * sec}
		burst := &flow{burst: 100, work: 100 * ms, timeout: sec, from: 27 * sec}
		s.run(t, 21*sec, 30*sec, &flow{rate: load * 200, work: 100 * ms, timeout: sec, from: sec, to: 20 * sec}, lightLoad(after.work), after, burst)
		if after.rejected+after.late > 0 || burst.answered != burst.burst {
			t.Errorf("requests fail a second after the overload: %+v, %+v", *after, *burst)
		}
	})
}

// Beside each flow, there are quick requests with a timeout of one second.
func TestNoFalseAlarm(t *testing.T) {
	cancels := server{cancelsWork: true}
	for name, test := range map[string]struct {
		server
		flow
	}{
		"long polls":                   {cancels, flow{rate: 50, burst: 500, work: ever, timeout: 10 * sec}},
		"polls with the same timeout":  {cancels, flow{rate: 500, work: ever, timeout: sec, from: 5 * sec}},
		"polls with events":            {cancels, flow{rate: 300, work: 2 * sec, varies: true, timeout: sec}},
		"few polls with events":        {cancels, flow{rate: 10, work: 3 * sec, varies: true, timeout: 3 * sec}},
		"polls that return in time":    {cancels, flow{rate: 300, work: 950 * ms, timeout: sec}},
		"a long tail":                  {server{}, flow{rate: 300, work: 500 * ms, varies: true, timeout: sec}},
		"a kind that is too slow":      {server{}, flow{rate: 50, work: 2 * sec, timeout: sec}},
		"a burst for the workers":      {server{workers: slots}, flow{burst: 140, work: 100 * ms, timeout: sec}},
		"a burst for a pool":           {server{slots: slots}, flow{burst: 180, work: 100 * ms, timeout: sec}},
		"nine tenths of the workers":   {server{workers: slots}, flow{rate: 170, work: 100 * ms, timeout: sec}},
		"nine tenths of a pool":        {server{slots: slots}, flow{rate: 170, work: 100 * ms, timeout: sec}},
		"deadlines that cannot be met": {cancels, flow{rate: 1000, work: 100 * ms, timeout: 20 * ms}},
	} {
		quick := &flow{rate: 50, work: 20 * ms, timeout: sec}
		test.run(t, 0, 60*sec, &test.flow, quick)
		if test.rejected+quick.rejected+quick.late > 0 {
			t.Errorf("%s: %d are rejected; of the quick requests %d, and %d are late", name, test.rejected, quick.rejected, quick.late)
		}
	}
}

func TestPollsAfterAnswersAreNoOverload(t *testing.T) {
	for name, test := range map[string]struct{ work, timeout, pause time.Duration }{
		"quick answers":  {10 * ms, 5 * sec, 0},
		"slow answers":   {sec, 5 * sec, 0},
		"old answers":    {sec, 5 * sec, 15 * sec},
		"a long timeout": {sec, 20 * sec, 0},
	} {
		answers := &flow{burst: 10, work: test.work, timeout: test.timeout}
		polls := &flow{rate: 50, work: ever, timeout: test.timeout, from: sec + test.pause}
		server{cancelsWork: true}.run(t, 0, 40*sec, answers, polls)
		if polls.rejected > 0 {
			t.Errorf("%s: %d polls are rejected", name, polls.rejected)
		}
	}
}

func TestImpatientCallerHarmsNoOther(t *testing.T) {
	jobs := &flow{burst: 1000, work: 100 * ms, timeout: 10 * sec}
	patient := &flow{burst: 2000, work: 100 * ms}
	impatient := &flow{rate: 500, work: 100 * ms, timeout: 20 * ms}
	server{workers: slots}.run(t, 0, 20*sec, jobs, patient, impatient)
	if jobs.answered != jobs.burst || patient.answered != patient.burst || impatient.rejected == 0 {
		t.Errorf("%d and %d requests are answered, want all; %d impatient ones are rejected", jobs.answered, patient.answered, impatient.rejected)
	}
}

// Polls after late answers look like a queue, and polls that return in time like a congested lane.
func TestMistakenLimitIsLifted(t *testing.T) {
	polls := &flow{rate: 50, work: ever, timeout: sec}
	inTime := &flow{rate: 5, work: 4500 * ms, timeout: 5 * sec}
	server{cancelsWork: true}.run(t, 0, 600*sec, polls, inTime, &flow{burst: 10, work: 900 * ms, timeout: sec})
	if polls.rejected == 0 || polls.rejected > polls.late/10 {
		t.Errorf("%d polls are rejected and %d have run, want a few rejections", polls.rejected, polls.late)
	}
}

func TestTrialSparesLongPolls(t *testing.T) {
	for _, fails := range []bool{false, true} {
		f := &flow{rate: 50, work: ever, timeout: sec, trip: 200 * ms, from: sec, polls: !fails}
		server{cancelsWork: true}.run(t, 0, 600*sec, f, &flow{rate: 50, timeout: sec, to: sec})
		if f.rejected > 0 || f.delayed > f.late/30 || !fails && f.delayed > 0 {
			t.Errorf("%+v, want no rejections, and a few delays only for polls that fail", *f)
		}
	}
}

func TestOldOverrunsDoNotLimitLaterRequests(t *testing.T) {
	for _, old := range []*flow{{burst: 1, work: ever, timeout: sec}, {burst: 20, work: 2 * sec, timeout: sec}} {
		f := &flow{burst: 50, rate: 100, work: 400 * ms, timeout: sec, from: 10 * sec}
		server{}.run(t, 0, 12*sec, old, f)
		if f.rejected > 0 {
			t.Errorf("%d requests are rejected after %d overruns", f.rejected, old.burst)
		}
	}
}

func TestRequestsPassHandlersThatNeverReturn(t *testing.T) {
	f := &flow{rate: 100, work: 100 * ms, timeout: sec, from: 5 * sec}
	server{}.run(t, 8*sec, 20*sec, f, &flow{rate: 100, work: ever, timeout: sec, to: 5 * sec})
	if f.rejected+f.late > 0 {
		t.Errorf("requests still fail after three timeouts: %+v", *f)
	}
}

// Only a handler that returns updates crowdedOut.
func TestHangingHandlersDoNotKeepALimit(t *testing.T) {
	l := limiter{timeout: sec, limit: 1, running: 1, crowdedOut: true, lastNeeded: 10 * sec}
	l.advance(10 * sec)
	if l.full() {
		t.Error("no request may start, although no handler has returned for ten timeouts")
	}
}

// Requests of a batch take equally long, although few others run when the first ones start.
func TestLimitGrowsUnderBatches(t *testing.T) {
	for _, took := range []time.Duration{400 * ms, 700 * ms} {
		l := limiter{timeout: sec, limit: 20}
		var batch []Ticket
		for now := sec; now < 200*sec; now += 2 * sec {
			l.advance(now)
			for batch = nil; len(batch) < 100 && !l.full(); {
				batch = append(batch, l.start(now, arrival{arrived: now, timeout: sec}))
			}
			for _, ticket := range batch {
				l.done(ticket, now+took, Answered)
			}
		}
		if len(batch) < 100 {
			t.Errorf("only %d of 100 requests of %v may start", len(batch), took)
		}
	}
}

func TestLimitThatIsNeverReachedIsLifted(t *testing.T) {
	l := limiter{timeout: sec, limit: 2}
	for now := sec; now < (keepBusyFor+2*keepFor)*sec; now += sec {
		l.advance(now)
		l.done(l.start(now, arrival{arrived: now, timeout: sec}), now+100*ms, Answered)
	}
	if l.limit != 0 {
		t.Errorf("the limit is still %d", l.limit)
	}
}
