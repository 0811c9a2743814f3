package port

import (
	"time"

	"kith/internal/optional"
)

// delegateCounting lets a handler that only passes messages on count their results and durations.
func (s *service) delegateCounting() {
	if f, ok := s.handler.(optional.Forwarder); ok && s.mode != Request {
		s.forwards = f.CountWith(s.countForwarded)
	}
}

func (s *service) countForwarded(took time.Duration, err error) {
	s.latency.add(took)
	if err != nil && expected(err) == nil {
		s.countFailure(err)
	} else {
		s.countSuccess()
	}
}
