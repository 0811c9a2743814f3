package script

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"time"

	"kith/port"
	"kith/script/internal/host"
	"kith/script/internal/js"
)

// calls are the calls of a VM. A worker of a port waits for each; sweep releases the workers whose
// callers have given up. Beyond the limit, callers receive port.ErrBusy.
type calls struct {
	vm      *vm
	max     int
	trigger *host.Trigger // passes the waiting calls to the VM
	taken   []*call       // from waiting; belongs to the VM's goroutine, like next and alone
	next    int           // the first element of taken that has not run
	alone   int           // how many calls in a row were the only one in taken

	mu      sync.Mutex // protects the fields below; never held while waiting
	all     []*call    // by call.index; grows on demand
	waiting []*call    // for the VM; may include some whose callers have given up
	free    []*call
	used    int
	retired bool // another VM has replaced this one
	ticking bool // sweep is scheduled
	ticker  *time.Timer
	idle    chan struct{} // closed when a retired VM has no calls left; nil until retire
}

const (
	sweepInterval = 20 * time.Millisecond
	// yieldAfter is the number of calls that arrive alone before the VM yields once, so that other workers
	// can add theirs. Go's scheduler otherwise lets the VM take turns with one worker, while the others
	// wait. At 64 callers, a handler that returns its message answers about 12 % more requests. Yielding
	// before every call costs a fifth of the requests of 4 or 16 callers.
	yieldAfter = 4
	// maxHeld is how long a handler may delay the next message on a port without replies. It may
	// continue afterwards.
	maxHeld = 30 * time.Second
)

var (
	errRetired = errors.New("script: the VM was replaced")
	errHeld    = errors.New("script: the handler has not ended within 30s")
)

func (s *calls) acquire(h *portHandler, ctx context.Context, m *port.Message, conn *connection) (*call, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.retired {
		return nil, errRetired
	}
	c := s.freeCallLocked()
	if c == nil {
		return nil, port.ErrBusy
	}
	s.used++
	c.ctx, c.m, c.conn, c.handler, c.heldSince = ctx, m, conn, h, time.Time{}
	c.state.Store((c.ref().generation+1)<<8 | phaseQueued)
	if !c.listed {
		c.listed = true
		s.waiting = append(s.waiting, c)
	}
	if !s.ticking {
		s.ticking = true
		s.scheduleSweepLocked()
	}
	return c, nil
}

func (s *calls) freeCallLocked() *call {
	if n := len(s.free); n > 0 {
		c := s.free[n-1]
		s.free = s.free[:n-1]
		return c
	}
	if len(s.all) == s.max {
		return nil
	}
	c := &call{vm: s.vm, index: uint64(len(s.all)), done: make(chan struct{}, 1)}
	s.all = append(s.all, c)
	return c
}

// runNext runs the first waiting call, if there is one, on the VM's goroutine.
func (s *calls) runNext(engine *js.VM) (more bool) {
	if s.next == len(s.taken) && s.alone == yieldAfter {
		runtime.Gosched()
	}
	if !s.hasNext() {
		return false
	}
	c := s.taken[s.next]
	s.next++
	_ = engine.Do(func() error { c.run(engine); return nil }) // run reports errors to the caller
	return s.hasNext()
}

func (s *calls) hasNext() bool { return s.next < len(s.taken) || s.takeWaiting() }

func (s *calls) takeWaiting() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.taken, s.waiting, s.next = s.waiting, s.taken[:0], 0
	for _, c := range s.taken {
		c.listed = false
	}
	if len(s.taken) == 1 {
		s.alone++
	} else if len(s.taken) > 1 {
		s.alone = 0
	}
	return len(s.taken) > 0
}

func (s *calls) release(c *call) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.ctx, c.m, c.conn, c.handler, c.reply, c.err = nil, nil, nil, nil, nil, nil
	c.state.Store(c.ref().generation << 8) // free
	s.free = append(s.free, c)
	s.used--
	if s.used == 0 && s.retired && s.idle != nil {
		close(s.idle)
		s.idle = nil
	}
}

func (s *calls) at(index uint64) *call {
	s.mu.Lock()
	defer s.mu.Unlock()
	if index >= uint64(len(s.all)) {
		return nil
	}
	return s.all[index]
}

func (s *calls) scheduleSweepLocked() {
	if s.ticker == nil {
		s.ticker = time.AfterFunc(sweepInterval, s.sweep)
	} else {
		s.ticker.Reset(sweepInterval)
	}
}

// sweep fails the expired calls. It runs at intervals while the VM has calls.
func (s *calls) sweep() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.used == 0 {
		s.ticking = false
		return
	}
	now := time.Now()
	for _, c := range s.all {
		if err := c.expired(now); err != nil {
			c.fail(err, true)
		}
	}
	s.scheduleSweepLocked()
}

// expired returns why the worker need not wait any longer, or nil. calls.mu is held.
func (c *call) expired(now time.Time) error {
	if c.ctx == nil {
		return nil
	}
	if err := c.cancelled(); err != nil {
		return err
	}
	if !c.isOneWay() {
		return nil // the peer decides how long to wait
	}
	if c.heldSince.IsZero() {
		c.heldSince = now
	}
	if now.Sub(c.heldSince) > maxHeld {
		return errHeld
	}
	return nil
}

// fail finishes a running call with err and, if queued is set, also a queued one.
func (c *call) fail(err error, queued bool) {
	ref := c.ref()
	if ref.transition(phaseRunning, phaseAnswering) || (queued && ref.transition(phaseQueued, phaseAnswering)) {
		ref.finish(nil, err)
	}
}

func (s *calls) failAll(err error, queued bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.all {
		c.fail(err, queued)
	}
}

// retire rejects new calls and returns a channel that is closed when none is left.
func (s *calls) retire() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.retired = true
	if s.idle == nil {
		s.idle = make(chan struct{})
		if s.used == 0 {
			close(s.idle)
		}
	}
	return s.idle
}

func (s *calls) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ticker != nil {
		s.ticker.Stop()
	}
}
