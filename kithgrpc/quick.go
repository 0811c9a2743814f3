package kithgrpc

import (
	"context"
	"sync/atomic"
	"time"
)

// While some methods are slow, load shedding judges the quick ones apart from them. A port infers no limit while it
// sees prompt answers, so one health check a second would let a method at twice its capacity answer only 13 % of
// what it can. The slow methods stay together, because they may share a bottleneck.
const (
	// A call is slow if it takes longer than its timeout divided by slowShare.
	slowShare = 16
	// slowFor is the number of timeouts for which its method then counts as slow.
	slowFor = 10
)

// A slowPeriod has the time until which a method, or any method, counts as slow. It is relative to unaryServer.epoch.
type slowPeriod struct{ until atomic.Int64 }

func (s *slowPeriod) lasts(now time.Duration) bool { return int64(now) < s.until.Load() }

// extend lengthens the period. It may lose one of two concurrent updates, which the next slow call repairs.
func (s *slowPeriod) extend(until time.Duration) {
	if !s.lasts(until) {
		s.until.Store(int64(until))
	}
}

func (s *unaryServer) now() time.Duration { return time.Since(s.epoch) }

// measure marks a method as slow if the call that has just returned was slow.
func (s *unaryServer) measure(ctx context.Context, m *method, began time.Duration) {
	deadline, ok := ctx.Deadline()
	if !ok || m == nil {
		return
	}
	now, timeout := s.now(), deadline.Sub(s.epoch)-began
	if now-began > timeout/slowShare {
		m.slow.extend(now + slowFor*timeout)
		s.slow.extend(now + slowFor*timeout)
	}
}

// isQuick reports whether a method is quick while another one is slow. m is nil for an unknown method, which is
// answered at once.
func (s *unaryServer) isQuick(m *method) bool {
	now := s.now()
	return s.slow.lasts(now) && (m == nil || !m.slow.lasts(now))
}

// Quick implements inband.Sorter for the requests of the fast path.
func (s *unaryServer) Quick(data []byte) bool {
	if s.slow.until.Load() == 0 {
		return false
	}
	name := methodOf(data)
	return s.isQuick(s.methods[string(name)])
}

// maxSorted limits the bytes that Quick reads, because the port holds a lock meanwhile.
const maxSorted = 1 << 10

func methodOf(data []byte) []byte {
	data = data[:min(len(data), maxSorted)]
	if isJSON(data) {
		return splitJSON(data).method
	}
	c := openEnvelope(data)
	return c.BytesVarint()
}
