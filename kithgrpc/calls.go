package kithgrpc

import (
	"sync"

	"kith/internal/inband"
)

// A callSet has the calls in progress on the fast path, so that a Server can cancel them. It allocates nothing for a
// call. The zero callSet is open.
type callSet struct {
	mu      sync.Mutex // protects the fields below and activeCall.index
	calls   []*activeCall
	drained chan struct{} // nil while the set is open; closed when it is empty
}

type activeCall struct {
	inband.Call
	index int
}

// add returns false if the set is closed.
func (s *callSet) add(c *activeCall) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.drained != nil {
		return false
	}
	c.index = len(s.calls)
	s.calls = append(s.calls, c)
	return true
}

func (s *callSet) remove(c *activeCall) {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := len(s.calls) - 1
	s.calls[last].index = c.index
	s.calls[c.index] = s.calls[last]
	s.calls[last] = nil
	s.calls = s.calls[:last]
	if last == 0 && s.drained != nil {
		close(s.drained)
	}
}

// close rejects further calls, and returns a channel that is closed when the others have finished.
func (s *callSet) close() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.drained == nil {
		s.drained = make(chan struct{})
		if len(s.calls) == 0 {
			close(s.drained)
		}
	}
	return s.drained
}

// cancel closes the set and cancels its calls.
func (s *callSet) cancel() {
	s.close()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.calls {
		c.Cancel()
	}
}
