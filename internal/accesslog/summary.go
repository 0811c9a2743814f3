package accesslog

import (
	"sync/atomic"
	"time"
)

const (
	// maxRefusals is the number of a caller's refusals in a minute that get an entry each. Otherwise a member
	// without any access could displace the whole log in seconds.
	maxRefusals = 10
	// maxTracked limits the callers and counters of a summary, which then ends early. Its entries fit into the queue.
	maxTracked = maxQueue / 2
)

// A Counter counts requests and messages. It costs one atomic addition for each, and the Log knows it only while
// it is not zero, so its owner never has to release it.
type Counter struct{ n atomic.Uint64 }

// Add counts n calls. If it returns true, they are the first of a summary, and the owner must call [Log.Track].
func (c *Counter) Add(n uint64) (first bool) { return n > 0 && c.n.Add(n) == n }

// A summary has the activity of the current minute.
type summary struct {
	byCaller map[Caller]*activity
	all      []*activity // in the order of the first calls
	tracked  int
}

type activity struct {
	caller   Caller
	began    time.Time
	counters []*Counter
	refusals uint64
	reason   string // of the latest refusal
}

// Track includes a counter in the next summary, which resets it.
func (l *Log) Track(c Caller, calls *Counter) {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.activityLocked(c)
	if len(a.counters) > 0 {
		l.minute.tracked++
	}
	a.counters = append(a.counters, calls)
}

// Refuse records a refused connection or call.
func (l *Log) Refuse(c Caller, reason string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.activityLocked(c)
	a.refusals++
	a.reason = reason
	if a.refusals <= maxRefusals {
		l.recordLocked(a.refused(1))
	}
}

func (a *activity) refused(count uint64) Entry {
	e := a.caller.Entry(Refused)
	e.Count = count
	e.Reason = a.reason
	return e
}

func (a *activity) takeRequests() Entry {
	e := a.caller.Entry(Requests)
	e.Duration = time.Since(a.began)
	for _, c := range a.counters {
		e.Count += c.n.Swap(0)
	}
	return e
}

func (l *Log) activityLocked(c Caller) *activity {
	s := &l.minute
	if s.tracked >= maxTracked {
		l.summarizeLocked()
	}
	if a := s.byCaller[c]; a != nil {
		return a
	}
	if s.byCaller == nil {
		s.byCaller = make(map[Caller]*activity)
	}
	a := &activity{caller: c, began: time.Now()}
	s.byCaller[c] = a
	s.all = append(s.all, a)
	s.tracked++
	return a
}

func (l *Log) summarizeLocked() {
	for _, a := range l.minute.all {
		if len(a.counters) > 0 {
			l.recordLocked(a.takeRequests())
		}
		if a.refusals > maxRefusals {
			l.recordLocked(a.refused(a.refusals - maxRefusals))
		}
	}
	l.minute = summary{}
}
