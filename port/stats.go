package port

import (
	"cmp"
	"math/bits"
	"slices"
	"sync/atomic"
	"time"
)

// A Port is a port that a Mux offers.
type Port struct {
	Number uint16    `json:"port"`
	Name   string    `json:"name"`
	Mode   Mode      `json:"mode"`
	Stats  PortStats `json:"stats"`
}

// PortStats counts events at a port since it was added.
type PortStats struct {
	Calls    uint64  `json:"calls"`    // started handler calls
	Errors   uint64  `json:"errors"`   // failed handler calls, including panics, and connections reset by Conn.Fail
	Busy     uint64  `json:"busy"`     // requests and connections rejected with ErrBusy
	Refused  uint64  `json:"refused"`  // calls rejected with ErrNotAllowed
	Dropped  uint64  `json:"dropped"`  // messages without a reply that were dropped
	BytesIn  uint64  `json:"bytesIn"`  // of requests and messages
	BytesOut uint64  `json:"bytesOut"` // of replies
	Running  int     `json:"running"`  // workers that handle messages of the port
	Waiting  int     `json:"waiting"`  // requests, streams and unreliable messages that wait for a worker
	Conns    int     `json:"conns"`    // open connections, with those that wait for Accept; they also count as calls
	Latency  Latency `json:"latency"`  // of the handler calls that have returned, without the wait for a worker

	// Duration is the sum of the durations that Latency counts; in JSON in nanoseconds.
	Duration time.Duration `json:"duration"`

	// Failing is the number of calls that have failed since the last successful one. It and LastError continue from
	// a removed handler with the same number and name.
	Failing uint64 `json:"failing,omitempty"`
	// LastError is the error of the latest failed call, on one line and without control characters.
	LastError string `json:"lastError,omitempty"`

	// Timeouts counts the requests that were not answered before their deadline. They are not in Errors. A long poll
	// does not count if its handler waits for its context and then returns no error.
	Timeouts uint64 `json:"timeouts,omitempty"`
}

// Stats counts the calls that a Mux's Clients make, and what the Mux uses.
type Stats struct {
	Sessions   int    `json:"sessions"`   // sessions with this protocol; calls to the node itself count as two
	Clients    int    `json:"clients"`    // open Clients
	Workers    int    `json:"workers"`    // goroutines for handlers, including idle ones
	InFlight   int    `json:"inFlight"`   // requests that wait for their reply
	Requests   uint64 `json:"requests"`   // successful requests
	Sends      uint64 `json:"sends"`      // sent messages
	Conns      uint64 `json:"conns"`      // connections that were dialled
	Errors     uint64 `json:"errors"`     // failed calls
	Dropped    uint64 `json:"dropped"`    // unreliable messages that were dropped instead of sent
	Strays     uint64 `json:"strays"`     // unreliable messages received for a stream that is not open
	Refused    uint64 `json:"refused"`    // calls that this node has rejected with ErrNotAllowed
	Bytes      uint64 `json:"bytes"`      // of sent requests and messages, and of received replies
	Held       int64  `json:"held"`       // used bytes of Mux.Budget
	Datagrams  int    `json:"datagrams"`  // sessions that send unreliable messages as datagrams
	NoDatagram int    `json:"noDatagram"` // sessions on which that has failed

	// WaitingConns is the number of connections, dialled and accepted, that wait for a new session now.
	// ResumedConns counts how often one has continued. See Mux.ResumeTimeout.
	WaitingConns int    `json:"waitingConns"`
	ResumedConns uint64 `json:"resumedConns"`

	// Unsent is the number of bytes that calls of Send are waiting to pass to their sessions.
	Unsent int64 `json:"unsent,omitempty"`
}

// Latency is a histogram of durations. Latency[i] counts those below 1 µs << i that are not in
// Latency[i-1]; the last element also counts all longer ones.
type Latency [30]uint64

// Quantile returns a duration that the fraction q (0 to 1) of all durations does not exceed,
// accurate to a factor of two. It is 0 if nothing was counted. A result above 269 s means only that they are longer
// than 268 s.
func (h *Latency) Quantile(q float64) time.Duration {
	var all uint64
	for _, n := range h {
		all += n
	}
	if all == 0 {
		return 0
	}
	rank := uint64(q * float64(all-1))
	for i, n := range h {
		if rank < n {
			return time.Microsecond << i
		}
		rank -= n
	}
	return time.Microsecond << (len(h) - 1)
}

// latency has the durations of the handler calls of a port.
type latency struct {
	counts [len(Latency{})]atomic.Uint64
	sum    atomic.Int64
	waits  atomic.Int32 // rises with calls that are not brief, and falls with the others
}

const (
	// A handler that returns within briefCall has not waited for I/O.
	briefCall = 100 * time.Microsecond
	manyBrief = 16
)

// isBrief reports whether the last manyBrief measurements were below briefCall.
func (h *latency) isBrief() bool { return h.waits.Load() <= 0 }

// bucket returns the index of d in a Latency.
func bucket(d time.Duration) int {
	return min(bits.Len64(uint64(max(d, 0)/time.Microsecond)), len(Latency{})-1)
}

// add counts a handler call that took d.
func (h *latency) add(d time.Duration) {
	h.counts[bucket(d)].Add(1)
	h.sum.Add(int64(d))
	if d >= briefCall {
		h.waits.Store(manyBrief)
	} else if !h.isBrief() {
		h.waits.Add(-1)
	}
}

// outgoing counts the calls of the Clients.
type outgoing struct {
	begun                                        atomic.Uint64 // each counts as a request, send or error once finished
	requests, sends, conns, errors, drops, bytes atomic.Uint64
}

// inProgress includes calls that wait for a connection.
func (o *outgoing) inProgress() int {
	ended := o.requests.Load() + o.sends.Load() + o.conns.Load() + o.errors.Load()
	return int(o.begun.Load() - ended) // which is not negative in this order
}

func (o *outgoing) count(what *atomic.Uint64, n int) {
	what.Add(1)
	o.bytes.Add(uint64(n))
}

// Ports returns the offered ports, sorted by number.
func (m *Mux) Ports() []Port {
	m.setUp()
	services := m.currentServices()
	ports := make([]Port, 0, len(services))
	slices.SortFunc(services, func(a, b *service) int { return cmp.Compare(a.number, b.number) })
	for _, s := range services {
		ports = append(ports, Port{s.number, s.name, s.mode, s.stats()})
	}
	return ports
}

func (s *service) stats() PortStats {
	st := PortStats{
		Calls: s.calls.Load(), Errors: s.errors.Load(), Busy: s.busy.Load(), Refused: s.refused.Load(), Dropped: s.drops.Load(),
		BytesIn: s.bytesIn.Load(), BytesOut: s.bytesOut.Load(), Duration: time.Duration(s.latency.sum.Load()), Timeouts: s.timeouts.Load(),
	}
	if text := s.lastError.Load(); text != nil {
		st.Failing, st.LastError = s.failing.Load(), *text
	}
	for i := range st.Latency {
		st.Latency[i] = s.latency.counts[i].Load()
	}
	p := &s.mux.pool
	p.mu.Lock()
	st.Running, st.Waiting = s.running, s.queue.Len()+s.datagrams.waiting()
	p.mu.Unlock()
	st.Conns = int(s.conns.Load())
	if s.listener != nil {
		st.Waiting = s.listener.waiting()
	}
	return st
}

// Stats returns the current values.
func (m *Mux) Stats() Stats {
	m.setUp()
	st := Stats{
		Requests: m.sent.requests.Load(), Sends: m.sent.sends.Load(), Conns: m.sent.conns.Load(), Errors: m.sent.errors.Load(),
		Dropped: m.sent.drops.Load(), Strays: m.strays.Load(), Refused: m.refused.Load(), Bytes: m.sent.bytes.Load(),
		WaitingConns: int(m.waiting.Load()), ResumedConns: m.resumed.Load(),
	}
	m.pool.mu.Lock()
	st.Workers = m.pool.workers
	m.pool.mu.Unlock()
	m.budget.mu.Lock()
	st.Held = m.budget.held
	m.budget.mu.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	st.Sessions, st.Clients = len(m.allLinks), len(m.clients)
	for l := range m.allLinks {
		st.InFlight += l.clientCalls.inFlight()
		st.Unsent += l.unsentBytes()
		if l.hasCarrier() {
			st.Datagrams++
		} else if l.datagramState.failed() {
			st.NoDatagram++
		}
	}
	return st
}

func (l *link) unsentBytes() (n int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.clientStreams {
		for o := s.queue.first; o != nil; o = o.next {
			if o.kind == kindSend {
				n += int64(len(o.data) - o.sent)
			}
		}
	}
	return n
}
