package fresh

import (
	"errors"
	"sync/atomic"
	"time"
)

const (
	// MinAge and MaxAge limit the maximum age of a port. A shorter one is usually a number in the wrong unit.
	MinAge = time.Millisecond
	MaxAge = time.Hour
)

// ErrAge is the error of AgeOf.
var ErrAge = errors.New("want milliseconds from 1 to 3600000")

// AgeOf converts a maximum age in milliseconds.
func AgeOf(ms float64) (time.Duration, error) {
	if age := ms * float64(time.Millisecond); age >= float64(MinAge) && age <= float64(MaxAge) { // not for NaN
		return time.Duration(age), nil
	}
	return 0, ErrAge
}

// An Aging is a port.Handler of the local socket whose port may have a maximum age.
type Aging interface {
	// MaxAge returns 0 if there is none.
	MaxAge() time.Duration
}

// A Carrier is a p2p.Datagrams in whose queue ports with a maximum age take turns, and that can drop a waiting
// datagram for its age.
type Carrier interface {
	// SendDatagramTo is like SendDatagram, but drops the datagram if it becomes outdated. The sender may be nil.
	SendDatagramTo(port uint16, sender *Sender, head, body []byte) bool
}

// A Sender numbers the messages of one client to a port that has a maximum age. It is safe for concurrent use.
type Sender struct {
	maxAge  time.Duration
	newest  atomic.Uint64
	dropped *atomic.Uint64 // may be nil
}

// NewSender returns nil if maxAge is 0. The messages of a nil Sender are never outdated.
func NewSender(maxAge time.Duration) *Sender {
	if maxAge == 0 {
		return nil
	}
	return &Sender{maxAge: maxAge}
}

// NewCountingSender is NewSender, and adds the outdated messages to dropped.
func NewCountingSender(maxAge time.Duration, dropped *atomic.Uint64) *Sender {
	return &Sender{maxAge: maxAge, dropped: dropped}
}

// Stamp records that a queue has accepted the sender's next message.
func (s *Sender) Stamp(now time.Duration) Stamp {
	if s == nil {
		return Stamp{}
	}
	return Stamp{s, s.newest.Add(1), now}
}

// A Stamp stays with a message while it waits in a queue.
type Stamp struct {
	sender *Sender
	number uint64
	queued time.Duration
}

// Outdated reports whether the message has waited for longer than the maximum age, and its sender has sent a newer one.
// The caller must then drop the message, because it has been counted.
func (s Stamp) Outdated(now time.Duration) bool {
	outdated := s.sender != nil && now-s.queued > s.sender.maxAge && s.number < s.sender.newest.Load()
	if outdated && s.sender.dropped != nil {
		s.sender.dropped.Add(1)
	}
	return outdated
}
