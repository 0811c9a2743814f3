package port

import "kith/p2p"

// A leadSession lets other goroutines than the session's reader receive messages. While these arrive one at
// a time, the reader runs the handler of a request, and callers that wait for a reply or for data of a
// connection read it themselves. This doubles the rate; mtls/leader.go has the figures and the states.
// Sessions over QUIC or through a relay do not do this: their StepAside returns false.
type leadSession interface {
	// StepAside makes the reader call then.Run when deliver has returned, or return if then is nil. It
	// returns false if messages do not arrive one at a time.
	StepAside(then interface{ Run() }) bool
	// Lead receives messages until the awaited one has arrived, but for 2 ms at most, and only if no other goroutine
	// else does.
	Lead(awaited interface{ Arrived() bool })
	// Interrupt makes Lead return.
	Interrupt()
	// TryPostNow is TryPost, but the caller writes to the connection instead of waking the writer.
	TryPostNow(code uint64, head []byte) bool
}

// stepAside is called with everything that has arrived at once. It returns true if the reader will run the
// request.
func (l *link) stepAside(batch []p2p.Msg) bool {
	if l.lead == nil || len(batch) != 1 {
		return false
	}
	k := kind(batch[0].Code)
	if k == kindRequest && len(l.received) == 1 {
		return l.lead.StepAside(l.received[0].call)
	}
	waiting := l.clientCalls.inFlight()
	if k == kindReply {
		waiting-- // its caller may not have noticed yet
	}
	if (k == kindReply || l.readWoken) && waiting <= 0 {
		l.lead.StepAside(nil)
	}
	return false
}

// Arrived reports whether the call has finished.
func (c *clientCall) Arrived() bool { return len(c.answered) > 0 }

// A connRead is a Read that waits for data.
type connRead Conn

// Arrived reports whether the Read can return.
func (r *connRead) Arrived() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !(*Conn)(r).mustWaitLocked()
}

// Run runs the request on the goroutine of the session's reader. If the port has reached a limit, or others
// wait, a worker runs it.
func (c *serverCall) Run() {
	p, s := &c.link.mux.pool, c.stream.svc
	j := p.startHere(s)
	if j == nil {
		p.push([]work{{call: c, svc: s}})
		return
	}
	defer func() {
		if j != nil { // the handler has called runtime.Goexit
			p.continueJob(j)
		}
		p.loops.Done()
	}()
	j.svc, j.call = s, c
	j.run()
	p.mu.Lock()
	p.doneLocked(j)
	p.workers--
	p.spare, j = j, nil
	p.mu.Unlock()
}

// startHere makes the calling goroutine a worker of s. It returns nil if that is not possible now.
func (p *pool) startHere(s *service) *job {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || p.ready.Len() > 0 || !p.mayUseLocked(s) {
		return nil
	}
	p.startLocked(s)
	p.workers++
	p.loops.Add(1)
	j := p.spare
	p.spare = nil
	if j == nil {
		j = new(job)
	}
	return j
}
