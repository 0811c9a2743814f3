package shed

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"kith/internal/seeded"
)

const (
	ms   = time.Millisecond
	sec  = time.Second
	step = 10 * ms
	ever = time.Hour
)

// A server is a model of a port and of the bottleneck behind its handler.
type server struct {
	workers     int  // 0 means 1500
	slots       int  // of the bottleneck; 0 if there is none
	shared      bool // all requests share the slots, instead of taking them in order
	cancelsWait bool // a handler that waits for a slot returns at its deadline
	cancelsWork bool // so does one that works
	abandons    bool // every handler returns at its deadline, but its work remains
	stall       [2]time.Duration
	variant     uint64 // selects other random arrivals
}

// A flow is one kind of requests, with random arrivals.
type flow struct {
	rate          float64 // per second
	burst         int     // further requests at from
	from, to      time.Duration
	work, timeout time.Duration
	varies        bool          // work is the mean of an exponential distribution
	bypass        bool          // it needs no slot
	polls         bool          // its handler returns no error at the deadline
	trip          time.Duration // to the caller and back

	next                     time.Duration
	answered, rejected, late int
	delayed                  int           // have not started at once
	untilRejected            time.Duration // the sum
}

type request struct {
	flow          *flow
	arrived, left time.Duration
	ticket        Ticket
	returned      bool
}

type simulation struct {
	server
	rand      *rand.Rand
	now, warm time.Duration
	queue     Queue[*request]
	running   []*request
	handlers  int // of running, those that have not returned
}

// run counts in the flows what becomes of their requests between warm and end.
func (srv server) run(t *testing.T, warm, end time.Duration, flows ...*flow) {
	s := &simulation{server: srv, rand: seeded.Rand(t, 1+srv.variant), warm: warm}
	for ; s.now < end; s.now += step {
		s.work()
		for _, f := range flows {
			s.arrive(f)
		}
		for s.queue.Ready() && s.handlers < cmp.Or(s.workers, 1500) {
			r, ticket, start := s.queue.Pop(s.now)
			if !start {
				s.reject(r)
				continue
			}
			if s.now > r.arrived {
				r.flow.delayed++
			}
			r.ticket = ticket
			s.handlers++
			s.running = append(s.running, r)
		}
		s.queue.Expire(s.now, s.reject)
	}
}

func (s *simulation) arrive(f *flow) {
	if s.now < f.from || s.now >= cmp.Or(f.to, ever) {
		return
	}
	n := 0
	if s.now == f.from {
		n = f.burst
	}
	for ; f.rate > 0 && f.from+f.next <= s.now; n++ {
		f.next += time.Duration(s.rand.ExpFloat64() / f.rate * float64(sec))
	}
	for range n {
		r := &request{flow: f, arrived: s.now, left: f.work}
		if f.varies {
			r.left = time.Duration(s.rand.ExpFloat64() * float64(f.work))
		}
		s.queue.Push(r, s.now, f.timeout, f.trip)
	}
}

func (s *simulation) reject(r *request) {
	if s.now >= s.warm {
		r.flow.rejected++
		r.flow.untilRejected += s.now - r.arrived
	}
}

func (s *simulation) work() {
	free := s.slots
	share := min(step, step*time.Duration(s.slots)/time.Duration(max(len(s.running), 1)))
	s.running = slices.DeleteFunc(s.running, func(r *request) bool {
		cancels := s.cancelsWork
		switch {
		case s.stall[0] <= s.now && s.now < s.stall[1]:
		case s.slots == 0 || r.flow.bypass:
			r.left -= step
		case s.shared:
			r.left -= share
		case free > 0:
			free--
			r.left -= step
		default:
			cancels = s.cancelsWait
		}
		expired := r.flow.timeout > 0 && s.now >= r.arrived+r.flow.timeout
		if cutoff := r.ticket.Cutoff(); cutoff > 0 {
			expired = s.now >= cutoff
		}
		over := r.left <= 0 || expired && cancels
		if !r.returned && (over || expired && s.abandons) {
			s.finish(r, expired)
		}
		return over
	})
}

func (s *simulation) finish(r *request, expired bool) {
	r.returned = true
	s.handlers--
	outcome := Answered
	if expired && r.flow.polls {
		outcome = Polled
	} else if expired {
		outcome = Aborted
	}
	s.queue.Done(r.ticket, s.now, outcome)
	switch {
	case s.now < s.warm:
	case r.flow.timeout > 0 && s.now+r.flow.trip >= r.arrived+r.flow.timeout:
		r.flow.late++
	default:
		r.flow.answered++
	}
}
