package port

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"kith/internal/disconnect"
	"kith/internal/inband"
	"kith/internal/retry"
	"kith/p2p"
)

// This file continues a connection on another session; connState has the states. The opener leads:
//
//	opener                                       acceptor
//	resume: token, bytes arrived, credit  ───▶   checks the peer, its generation and its access
//	                                      ◀───   resumed: bytes arrived, credit
//	the bytes after those, and the end    ◀──▶   the same

// defaultMaxResumeTimeout is used if Mux.MaxResumeTimeout is 0.
const defaultMaxResumeTimeout = 10 * time.Minute

// ErrResumeTimeout is wrapped by the ECONNRESET of a connection that has waited in vain for a new session.
var ErrResumeTimeout = errors.New("not resumed in time")

// These do not wrap ErrStale, which means that a call was not run.
var (
	errRestarted = errors.New("the peer has restarted")
	errForgotten = errors.New("the peer no longer has the connection")
)

// A ResumeEvent reports that a connection waits for a new session, or that it continues. If it is reset
// instead, Read and Write report the reason.
type ResumeEvent struct {
	Conn    *Conn
	Waiting bool
	// Cause is why the session was closed, and Timeout how long the connection waits at most. They are set if
	// Waiting is.
	Cause   error
	Timeout time.Duration
	// Waited is set if the connection continues.
	Waited time.Duration
}

type (
	resumeTimeoutKey struct{}
	resumeEventsKey  struct{}
)

// WithResumeTimeout returns a context for [Mux.Dial] that replaces Mux.ResumeTimeout for the connection. With 0 it
// does not wait.
func WithResumeTimeout(ctx context.Context, timeout time.Duration) context.Context {
	return context.WithValue(ctx, resumeTimeoutKey{}, timeout)
}

// WithResumeEvents returns a context for [Mux.Dial] that makes the connection call f when it begins to wait and
// when it continues, until it is closed. A move from a relay to a direct session is no event. The calls for
// one connection are made in order, and it does not proceed until f returns.
func WithResumeEvents(ctx context.Context, f func(ResumeEvent)) context.Context {
	return context.WithValue(ctx, resumeEventsKey{}, f)
}

// ResumeTimeout returns how long the connection waits for a new session, as both sides have agreed. It is 0 if
// the connection is reset with its session, and for one of a node with itself.
func (c *Conn) ResumeTimeout() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.resume == nil {
		return 0
	}
	return c.resume.timeout
}

// A resumption is what a connection needs to continue on another session. Conn.mu protects it, except for the
// first six fields, which never change.
type resumption struct {
	peer       *resumePeer
	token      uint64
	timeout    time.Duration               // 0 if the connection only moves
	finTimeout time.Duration               // see inband.Balancer; may be 0
	events     func(ResumeEvent)           // may be nil
	limit      func(context.Context) error // may be nil

	unconfirmed byteQueue // the last bytes of Conn.written
	endings     []ending  // at most two
	asked       uint64    // Conn.written at the last question
	askTimer    *time.Timer
	sending     bool   // Write has sent bytes that it has not counted and copied yet
	attempt     uint32 // of the latest resume frame
	peerHas     uint64 // bytes that had arrived at the peer when the current stream began

	impatient atomic.Bool   // set by EndResumption: it can still leave a relay, but a lost session resets it
	continued bool          // it has been resumed since the last loss
	cause     error         // why the session was lost; nil unless the connection counts in Mux.waiting
	wake      chan struct{} // wakes the goroutine of recover; nil if it does not run
}

// offerResumption returns nil if the connection is neither to be resumed nor moved.
func (c *Client) offerResumption(ctx context.Context, l *link) *offer {
	timeout, ok := ctx.Value(resumeTimeoutKey{}).(time.Duration)
	if !ok {
		timeout = c.mux.ResumeTimeout
	}
	if (timeout <= 0 && !l.movesByDefault()) || l.peer.ID == c.mux.Self.ID {
		return nil
	}
	events, _ := ctx.Value(resumeEventsKey{}).(func(ResumeEvent))
	balancer, _ := inband.BalancerOf(ctx)
	return &offer{
		token: max(rand.Uint64(), 1), timeout: wireTimeout(timeout), finTimeout: wireTimeout(balancer.FINTimeout),
		dialer: c.dialer, node: c.node, events: events, limit: retry.LimitOf(ctx),
	}
}

// acceptResumption answers the body of an open frame with the timeout in ms, acceptsMove or 0.
func (c *Conn) acceptResumption(body []byte) uint32 {
	o := parseOffer(body)
	limit := wireTimeout(cmp.Or(c.mux.MaxResumeTimeout, defaultMaxResumeTimeout))
	if limit == 0 {
		return 0
	}
	o.timeout = min(o.timeout, limit)
	answer := o.timeout
	if o.onlyMoves() && c.link().relayed {
		answer = acceptsMove
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if answer == 0 || !c.mux.resumer().add(c, &o) {
		return 0
	}
	return answer
}

// isFinal reports whether a link has closed in a way that connections do not survive: either node is closing,
// has restarted or rejects the other's certificate, or the peer has violated this protocol. It does not look
// into wrapped errors, which may be about the session with a relay.
func isFinal(err error) bool {
	s, ok := err.(*sessionError)
	if !ok {
		return err != nil
	}
	switch cause := s.cause.(type) {
	case *protocolError:
		return true
	case *p2p.DisconnectError:
		return cause.Reason == p2p.DiscQuitting || cause.Reason == p2p.DiscSuperseded || cause.Reason == p2p.DiscRefused
	}
	return false
}

// interrupt makes the connection wait for another session, because that of cs has closed for the cause, or has
// been replaced if the cause is nil. It returns false if the connection cannot be resumed.
func (cs *connStream) interrupt(cause error) bool {
	c := cs.conn
	c.mu.Lock()
	r := c.resume
	if !r.waits() || c.state == connOpening || c.state == connFinished || c.stream.Load() != cs {
		defer c.mu.Unlock()
		return c.stream.Load() != cs
	}
	c.state, cs.lost, r.continued = connWaiting, true, false
	c.countWaitingLocked(cause)
	c.wakeRecoverAndUnlock()
	return true
}

func (c *Conn) countWaitingLocked(cause error) {
	if r := c.resume; r.cause == nil && cause != nil {
		r.cause = cause
		c.mux.waiting.Add(1)
	}
}

// endWaitingLocked reports whether the connection was counted as waiting.
func (c *Conn) endWaitingLocked() bool {
	if c.resume.cause == nil {
		return false
	}
	c.resume.cause = nil
	c.mux.waiting.Add(-1)
	return true
}

// endResumptionLocked is called when the connection is finished.
func (c *Conn) endResumptionLocked() {
	r := c.resume
	c.endWaitingLocked()
	r.peer.resumer.remove(c)
	if r.askTimer != nil {
		r.askTimer.Stop()
	}
	if r.wake == nil {
		c.dropCopyLocked(c.written)
	}
	signal(r.wake)
}

func signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// wakeRecoverAndUnlock notifies recover and the writers of a new state, and starts recover if it does not run.
func (c *Conn) wakeRecoverAndUnlock() {
	r := c.resume
	start := r.wake == nil
	if start {
		r.wake = make(chan struct{}, 1)
	}
	signal(r.wake)
	c.writable.Broadcast()
	c.mu.Unlock()
	if start && !c.mux.spawn(c.recover) {
		c.reset(ErrClosed)
		c.recover() // only cleans up
	}
}

// recover runs from the loss or replacement of a session until the connection is open again or finished.
func (c *Conn) recover() {
	for r := c.resume; ; {
		c.mu.Lock()
		cs := c.stream.Load()
		if cs.peerDrained { // while the previous move was ending
			cs.beginDrainLocked()
		}
		state := c.state
		if state == connOpen || state == connFinished {
			r.wake = nil
		}
		if state == connFinished {
			c.dropCopyLocked(c.written)
		}
		c.mu.Unlock()
		var err error
		switch state {
		case connDraining:
			err = c.move(cs)
		case connWaiting:
			err = c.awaitSession()
		case connResending:
			err = c.resend()
		default:
			c.ask()
			return
		}
		if err != nil {
			c.giveUp(err)
		}
	}
}

// slowMove is the time after which a connection that moves to a direct session counts as waiting. The move takes
// one round trip.
const slowMove = 2 * time.Second

var errSlowMove = errors.New("a move from a relay to a session that does not answer")

// awaitSession returns nil when the connection no longer waits, or the reason to give up.
func (c *Conn) awaitSession() error {
	r, began := c.resume, time.Now()
	s, err := r.peer.joinSearch(c.link())
	if err != nil {
		return err
	}
	defer s.leave()
	limited, stop := c.startLimit()
	defer stop()
	wait := r.timeoutAfter(c.link())
	timeout, slow := time.NewTimer(wait), time.NewTimer(slowMove)
	defer timeout.Stop()
	defer slow.Stop()
	var tried *link
	var reported, late error
	for {
		waiting, cause := c.waitingFor(late)
		if !waiting {
			if reported != nil {
				c.report(ResumeEvent{Waited: time.Since(began)})
			}
			return nil
		}
		if cause != nil && r.impatient.Load() {
			return cause
		}
		if reported == nil && cause != nil {
			reported = cause
			c.report(ResumeEvent{Waiting: true, Cause: cause, Timeout: wait})
		}
		l, changed, err := s.result()
		if err == nil && l != nil && l != tried {
			tried, err = l, c.resumeOn(l)
		}
		if err != nil {
			return err
		}
		select {
		case <-changed:
		case <-r.wake:
		case <-slow.C:
			late = errSlowMove
		case err := <-limited:
			return err
		case <-timeout.C:
			return fmt.Errorf("%w (%v, set by resume_timeout and max_resume_timeout) after %v", ErrResumeTimeout, wait, cmp.Or(reported, errSlowMove))
		case <-c.mux.done:
			return ErrClosed
		}
	}
}

// timeoutAfter returns how long to wait after the loss of a link. The error of a relayed link may wrap the FIN of
// its relay.
func (r *resumption) timeoutAfter(lost *link) time.Duration {
	if r.finTimeout > 0 && !lost.relayed && errors.Is(lost.endErr(), disconnect.ErrFIN) {
		return min(r.timeout, r.finTimeout)
	}
	return r.timeout
}

// startLimit runs the retry.Limit, if there is one, until stop is called.
func (c *Conn) startLimit() (limited <-chan error, stop func()) {
	limit := c.resume.limit
	if limit == nil {
		return nil, func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	result := make(chan error, 1)
	c.mux.spawn(func() {
		if err := limit(ctx); err != nil {
			result <- err
		}
	})
	return result, cancel
}

// waitingFor reports whether the connection waits, and why. If it has no cause yet, late becomes the cause.
func (c *Conn) waitingFor(late error) (waiting bool, cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state != connWaiting {
		return false, nil
	}
	c.countWaitingLocked(late)
	return true, c.resume.cause
}

func (c *Conn) report(e ResumeEvent) {
	c.mu.Lock()
	wanted := c.resume.events != nil && !c.closed && (e.Waiting || c.resume.continued)
	c.mu.Unlock()
	e.Conn = c
	if wanted {
		c.resume.events(e)
	}
}

// giveUp resets the connection. The peer may still have it on a session with this node, and would never notice.
func (c *Conn) giveUp(cause error) {
	c.reset(cause)
	if l, _ := c.mux.linkWith(c.resume.peer.ref.ID); l != nil {
		l.sendControl(resumeFrame{step: stepUnknown, token: c.resume.token}.encode(c.opener))
	}
}

// resumeOn asks the peer to continue the connection on l. If l is closed, the search finds another link.
func (c *Conn) resumeOn(l *link) error {
	r := c.resume
	if !c.opener {
		l.sendControl(resumeFrame{step: stepRecall, token: r.token}.encode(false))
		return nil
	}
	if err := l.checkProvider(c.wanted); err != nil { // its certificate may have been replaced
		return err
	}
	cs := newConnStream(c, l)
	if err := l.addDialled(cs); err != nil {
		cs.release()
		if errors.Is(err, ErrBusy) {
			return err
		}
		return nil
	}
	c.mu.Lock()
	if c.state != connWaiting {
		c.mu.Unlock()
		cs.release()
		return nil
	}
	old := c.switchStreamLocked(cs)
	r.attempt++
	f := resumeFrame{cs.id, stepResume, r.token, c.arrived, cs.firstCredit, r.attempt, c.number}
	c.mu.Unlock()
	old.release()
	l.sendControl(f.encode(true))
	return nil
}

// switchStreamLocked makes cs the stream of the connection. The caller must release the old one.
//
// The peer keeps the credit that it had, so whatever it has to send again fits, even if this side does not read.
// It gets more only as far as unread bytes leave room in the new window, or it could fill the memory by resuming.
func (c *Conn) switchStreamLocked(cs *connStream) (old *connStream) {
	old = c.stream.Swap(cs)
	old.lost = true
	unread := c.received.size + c.got
	credit := max(old.window.Remaining(), cs.window.Size()-unread, 0)
	cs.window.SetRemaining(credit)
	cs.firstCredit = uint32(credit)
	cs.excess.Set(unread + credit - cs.window.Size())
	c.unowed = 0
	return old
}

// onResume continues an accepted connection on l.
func (c *Conn) onResume(l *link, f *resumeFrame) {
	if l.refuses(c.svc) { // by the name in its new certificate
		l.countRefused(c.svc)
		l.sendClose(f.stream, codeNotAllowed, 0, l.refusal())
		c.finish(errPeerReset, errPeerClosed)
		return
	}
	cs := newConnStream(c, l)
	cs.id, cs.queue.credit = f.stream, credit(f.credit)
	if l.addAccepted(cs) != nil {
		cs.release()
		return
	}
	c.mu.Lock()
	r, state := c.resume, c.state
	if state == connFinished || state == connOpening || f.attempt <= r.attempt {
		c.mu.Unlock()
		cs.release()
		if state == connFinished {
			l.sendUnknown(f.encode(true))
		}
		return
	}
	old := c.switchStreamLocked(cs)
	r.attempt = f.attempt
	if state != connWaiting && !old.link.relayed {
		c.mux.resumed.Add(1) // this side had not noticed the loss
	}
	c.continueAndUnlock(f.arrived)
	old.release()
	if err := l.endErr(); err != nil { // before cs was the stream
		cs.sessionEnded(err)
	}
}

// onResumed continues a dialled connection.
func (cs *connStream) onResumed(f *resumeFrame) {
	c := cs.conn
	cs.link.addCredit(&cs.queue, f.credit)
	c.mu.Lock()
	if c.stream.Load() != cs || c.state != connWaiting || cs.lost {
		c.mu.Unlock()
		return
	}
	c.continueAndUnlock(f.arrived)
	if err := cs.link.endErr(); err != nil { // before cs was the stream
		cs.sessionEnded(err)
	}
}

func (c *Conn) continueAndUnlock(peerHas uint64) {
	if c.endWaitingLocked() {
		c.mux.resumed.Add(1)
	}
	c.state, c.resume.peerHas, c.resume.continued = connResending, peerHas, true
	c.wakeRecoverAndUnlock()
}

// resend sends what the peer lacks on the new stream, and opens the connection. It returns nil also if the stream is
// lost meanwhile.
func (c *Conn) resend() error {
	c.mu.Lock()
	cs, r := c.stream.Load(), c.resume
	for r.sending && cs.resendingLocked() {
		c.writable.Wait()
	}
	if !cs.resendingLocked() {
		c.mu.Unlock()
		return nil
	}
	if from := c.confirmedLocked(); r.peerHas < from || r.peerHas > c.written {
		defer c.mu.Unlock()
		return &protocolError{fmt.Sprintf("the peer resumes at byte %d, want %d to %d", r.peerHas, from, c.written)}
	}
	c.dropCopyLocked(r.peerHas)
	r.asked = r.peerHas
	arrived := c.arrived
	_, owed := c.consumeLocked(0)
	c.mu.Unlock()
	if !c.opener { // not in the queue, which has no limit; bytes may overtake it
		cs.link.sendControl(resumeFrame{step: stepResumed, stream: cs.id, arrived: arrived, credit: cs.firstCredit}.encode(false))
	}
	cs.returnCredit(owed)
	for i := range r.unconfirmed.buffers { // no other goroutine changes them in this state
		if _, err := cs.write(r.unconfirmed.piece(i), func(c *Conn) error { return c.writeErr }); err != nil {
			return nil
		}
	}
	cs.resendEndings()
	return nil
}

func (cs *connStream) resendingLocked() bool { return cs.conn.state == connResending && !cs.lost }

// resendEndings also sends those that are added meanwhile.
func (cs *connStream) resendEndings() {
	c := cs.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := 0; cs.resendingLocked(); i++ {
		if i == len(c.resume.endings) {
			c.state = connOpen
			c.writable.Broadcast()
			return
		}
		e := c.resume.endings[i]
		c.mu.Unlock()
		cs.sendEnding(e)
		c.mu.Lock()
	}
}
