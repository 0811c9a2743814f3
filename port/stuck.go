package port

import (
	"time"

	"kith/internal/optional"
)

// stuckAfter is how long a one-way handler may block its client without a warning.
const stuckAfter = 30 * time.Second

// watchHandler starts or postpones the warning about a handler that does not return. The worker of the stream calls it for each
// batch and in each creditInterval, because a timer for each message would cost a tenth of a small one.
func (st *serverStream) watchHandler() {
	if st.stuck == nil {
		st.stuck = time.AfterFunc(stuckAfter+creditInterval, st.warnOfStuckHandler)
		return
	}
	st.stuck.Reset(stuckAfter + creditInterval)
}

func (st *serverStream) warnOfStuckHandler() {
	s := st.svc
	if _, isScript := s.handler.(optional.SeriesHandler[Message]); isScript { // its own warning names the function
		return
	}
	if s.stuckWarnings.Allow(time.Minute) {
		s.mux.log().Warn("a handler has not finished, so the later messages of its client wait",
			"port", s.number, "peer", st.link.peerName, "after", stuckAfter)
	}
}
