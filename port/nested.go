package port

import (
	"time"
)

// A handler that waits for a reply keeps its worker. If the handlers of the peer call this node in
// turn, they need workers here, which may all be waiting for them. These rules prevent a deadlock:
//
//  1. Each call of this node that is in progress allows another worker, for its port and in all. So
//     if each blocked handler waits for a call, there are workers left for the requests that it may
//     depend on, whichever context, goroutine or node these pass through.
//  2. There are at most maxNested such workers. When they are used up, each tick rejects half of the
//     waiting requests. The calls that continue then find workers.
//  3. More handlers than calls may be blocked: by a mutex that a handler holds while it calls, or
//     because Mux.Workers sets a fixed limit. A port's waiting requests are rejected if none has been
//     taken for nestedWait although a call of this node has been in progress for as long. In every
//     circle of handlers that wait for each other, each node has such a call.
//
// A request needs nothing else that a handler holds: it is rejected at once if there is no memory
// or no place for a request in flight, and readers return the credit for requests and replies
// without waiting for handlers.
//
// One-way messages are not rejected, because none may be lost. Client.Send therefore describes how
// two handlers can block each other.
//
// Rules 1 and 2 also count calls that wait in a Limit. Its queue is longer than a port has workers, so an
// overloaded Limit would otherwise leave none for the requests that do not use it.

const (
	// maxNested limits the memory of blocked handlers to about 100 MB, if their stacks are small. A
	// port gets at most three quarters.
	maxNested = 16 << 10
	// nestedWait is the time between two calls of rejectBlocked.
	nestedWait = 5 * time.Second
)

const (
	tooManyNested = "too many handlers wait for calls of their own"
	portBlocked   = "the port's handlers are blocked, perhaps by calls that wait for each other"
)

// nestedLocked returns the number of additional workers, of which there are at most most.
func (p *pool) nestedLocked(most int) int {
	return min(p.mux.sent.inProgress()+int(p.mux.limitWaiters.Load()), most)
}

// mayUseLocked reports whether s may use another worker.
func (p *pool) mayUseLocked(s *service) bool {
	return s.running < p.maxPerPort || s.running < p.maxPerPort+p.nestedLocked(p.maxNested*3/4)
}

// mayStartLocked reports whether another worker may be started.
func (p *pool) mayStartLocked() bool {
	return p.workers < p.maxWorkers || p.workers < p.maxWorkers+p.nestedLocked(p.maxNested)
}

// raiseLimitsLocked makes ports ready that may use another worker by now. It returns the requests to
// reject because there will be none. While the additional workers are used up, these are half of the waiting requests
// at each tick.
func (p *pool) raiseLimitsLocked() (rejected []*serverCall) {
	full := p.full
	p.full = nil
	for _, s := range full {
		if p.maxNested > 0 && s.running >= p.maxPerPort+p.maxNested*3/4 {
			rejected = p.takeWaitingLocked(s, (s.requests()+1)/2, rejected)
		}
		s.inFull = false
		p.scheduleLocked(s)
	}
	if p.maxNested > 0 && p.running >= p.maxWorkers+p.maxNested {
		for range p.ready.Len() {
			s := p.ready.First()
			rejected = p.takeReadyLocked((s.requests()+1)/2, rejected)
		}
	}
	return rejected
}

// takeWaitingLocked removes n of the waiting requests of s and appends them to calls.
func (p *pool) takeWaitingLocked(s *service, n int, calls []*serverCall) []*serverCall {
	for range n {
		calls = append(calls, s.queue.Remove().call)
	}
	p.waiting -= n
	return calls
}

// takeReadyLocked is takeWaitingLocked for the first ready port.
func (p *pool) takeReadyLocked(n int, calls []*serverCall) []*serverCall {
	s := p.ready.Pop()
	s.inReady = false
	calls = p.takeWaitingLocked(s, n, calls)
	p.scheduleLocked(s)
	return calls
}

// watchLocked calls rejectBlocked after nestedWait.
func (p *pool) watchLocked() {
	switch {
	case p.watching:
		return
	case p.watch == nil:
		p.watch = time.AfterFunc(nestedWait, p.rejectBlocked)
	default:
		p.watch.Reset(nestedWait)
	}
	p.watching = true
}

// rejectBlocked rejects the waiting requests of ports whose handlers are blocked.
func (p *pool) rejectBlocked() {
	old := p.mux.hasOldCall()
	var rejected []*serverCall
	p.mu.Lock()
	p.watching = false
	blocked := func(s *service) bool {
		is := old && s.taken == s.takenSeen && s.requests() > 0
		s.takenSeen = s.taken
		return is
	}
	for _, s := range p.full {
		if blocked(s) {
			rejected = p.takeWaitingLocked(s, s.requests(), rejected)
		}
	}
	for range p.ready.Len() {
		if s := p.ready.First(); blocked(s) {
			rejected = p.takeReadyLocked(s.requests(), rejected)
		} else {
			p.ready.Push(p.ready.Pop())
		}
	}
	if !p.closed && p.waiting > 0 {
		p.watchLocked()
	}
	p.mu.Unlock()
	p.reject(rejected, portBlocked)
}

// hasOldCall reports whether a call of this node has been in progress since hasOldCall was last
// called.
func (m *Mux) hasOldCall() bool {
	m.mu.Lock()
	links := make([]*link, 0, len(m.allLinks))
	for l := range m.allLinks {
		links = append(links, l)
	}
	m.mu.Unlock()
	old := false
	for _, l := range links {
		old = l.hasOldCall() || old // also marks the calls of the other links
	}
	return old
}

func (l *link) hasOldCall() bool {
	old := l.clientCalls.mark()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.clientStreams {
		if o := s.queue.first; o != nil {
			old = old || o.marked
			o.marked = true
		}
	}
	return old
}

// mark marks the calls that wait for an answer, and reports whether one was marked already.
func (t *clientCalls) mark() (old bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range t.count >> segmentBits {
		seg := t.segs[i].Load()
		for j := range seg {
			if c := &seg[j]; c.state.Load() == clientWaiting {
				old = old || c.marked
				c.marked = true
			}
		}
	}
	return old
}
