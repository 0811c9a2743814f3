package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"kith/control/internal/exit"
	"kith/control/internal/files"
	"kith/control/internal/tunnel"
	"kith/internal/deadline"
	"kith/port"
)

const (
	retryPause = time.Second
	// beginTimeout is how long a copy tries to begin at a port that is busy with other copies. One of an older
	// node accepts the connection then, and resets it.
	beginTimeout = 5 * time.Second
)

// A retryState lets a copy wait. During an outage its connection waits in the node. If that is reset, as by a
// restart, a new attempt continues with the partial files. One timeout covers both.
type retryState struct {
	timeout time.Duration
	note    func(format string, args ...any)

	waitingSince atomic.Pointer[time.Time] // nil unless the connection of this attempt waits
}

func (r *retryState) notify(n tunnel.Notice) {
	r.waitingSince.Store(nil)
	if n.Waiting {
		r.waitingSince.Store(new(time.Now()))
	}
	r.note("kith: %s", n.Text)
}

// interruptedAt returns when the attempt that has just failed has stopped working.
func (r *retryState) interruptedAt() time.Time {
	if since := r.waitingSince.Swap(nil); since != nil {
		return *since
	}
	return time.Now()
}

// copy makes attempts until the copy is done, or has not advanced for the timeout.
func (r *retryState) copy(ctx context.Context, c *files.Copy) error {
	var since time.Time // of the first interruption since the copy last advanced
	var most int64
	dial, announced := c.Dial, false
	c.Dial = func(ctx context.Context) (io.ReadWriteCloser, error) {
		conn, err := dial(ctx)
		if err == nil && announced {
			r.note("kith: %s: the copy continues", c.Peer)
			announced = false
		}
		return conn, err
	}
	for {
		err := c.Attempt(ctx)
		interrupted, limit := r.interruptedAt(), r.timeout
		if !c.Began() {
			limit = min(r.timeout, beginTimeout)
		}
		if err == nil || ctx.Err() != nil || limit == 0 || !mayPass(c, err, !since.IsZero()) {
			return err
		}
		done := c.Progress.Bytes.Load() + c.Progress.Files.Load()
		advanced := since.IsZero() || done > most
		if advanced {
			since, most = interrupted, done
		}
		left := limit - time.Since(since)
		// The node's timer starts a moment before its notice arrives.
		if left <= 0 || (left < retryPause && time.Since(interrupted) > left) {
			return fmt.Errorf("gave up after %s: %w", formatDuration(limit), err)
		}
		if advanced && c.Began() {
			r.note("kith: %s: %v; waiting up to %s to continue", c.Peer, err, formatDuration(left.Round(time.Second)))
			announced = true
		}
		if !deadline.Sleep(ctx, min(retryPause, limit)) {
			return ctx.Err()
		}
	}
}

// mayPass reports whether another attempt can succeed after err.
func mayPass(c *files.Copy, err error, interrupted bool) bool {
	if c.Began() && (c.Input != nil || c.Output != nil) {
		return false
	}
	if errors.Is(err, files.ErrInterrupted) || errors.Is(err, port.ErrBusy) {
		return true
	}
	if _, isProblem := errors.AsType[*files.Problem](err); isProblem {
		return interrupted && errors.Is(err, files.ErrBusy) // the member has not noticed the interruption yet
	}
	// A member that reboots passes through many states: it stops, is unreachable or unknown, and has no port.
	_, fromDial := errors.AsType[*exit.Error](err)
	return c.Began() && fromDial && (exit.CodeOf(err) != exit.Refused || errors.Is(err, port.ErrDraining))
}
