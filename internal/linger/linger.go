// Package linger decides how long a session that ends without an error waits for its last messages to arrive.
//
// The session sends its disconnect message after them, and keeps reading until the peer closes the connection. It
// cannot leave the rest to the system: a closed TCP socket answers any data with a reset and discards what it has not
// delivered, and QUIC stops sending at once.
package linger

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"
)

const (
	// Limit is enough for the 512 KiB in the queues of a session at 0.25 Mbit/s.
	Limit = 20 * time.Second
	// Step is the interval of Wait, and also the time that every session grants its peer to close.
	Step = time.Second
	// maxUnconfirmed is how many bytes count as delivered when TCP has acknowledged them. More may still wait for
	// a slow reader, or in a proxy, which passes these on within half a step at 1 Mbit/s.
	maxUnconfirmed = 64 << 10
	// trailer is how many bytes follow the disconnect message: the end of TLS 1.3 and that of TCP. The peer may close before.
	trailer = 24 + 1
)

// ErrCut ends the wait of a session whose connection has failed, or whose peer has left without reading to the end.
var ErrCut = errors.New("the connection has ended before the peer had confirmed the last messages")

// IsCut reports whether conn is a TCP socket whose peer has ended the connection without acknowledging the disconnect
// message. It is called after reading has ended, and before conn is closed.
func IsCut(conn net.Conn) bool {
	left, known := Unacknowledged(conn)
	return known && left > trailer
}

// A Position is how much a session has sent: the messages that it has accepted, and the bytes that it has written.
type Position struct{ Msgs, Bytes uint64 }

// A Ledger records what the peer has confirmed by answering a ping that followed it.
type Ledger struct{ pinged, confirmed Position }

// Pinged records that a ping follows what was sent.
func (l *Ledger) Pinged(sent Position) { l.pinged = sent }

// Answered records that the peer has answered the last ping.
func (l *Ledger) Answered() { l.confirmed = l.pinged }

// Outstanding reports whether messages may still be on their way. conn may be nil. queued says that the session has
// data that it has not written yet.
func (l *Ledger) Outstanding(sent Position, queued bool, conn net.Conn) bool {
	if sent.Msgs == l.confirmed.Msgs {
		return false
	}
	return queued || sent.Bytes-l.confirmed.Bytes > maxUnconfirmed || !acknowledged(conn)
}

// Wait returns nil when closed is closed or nothing is outstanding, and an error after Limit or when ctx is cancelled.
// The caller must then check whether the connection was cut.
func Wait(ctx context.Context, closed <-chan struct{}, outstanding func() bool) error {
	tick := time.NewTicker(Step)
	defer tick.Stop()
	for range Limit / Step {
		select {
		case <-closed:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
		if !outstanding() {
			return nil
		}
	}
	return fmt.Errorf("the peer has not confirmed the last messages within %v: %w", Limit, os.ErrDeadlineExceeded)
}
