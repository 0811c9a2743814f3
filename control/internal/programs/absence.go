package programs

import (
	"context"
	"errors"
	"time"

	"kith/control/internal/admin"
	"kith/internal/deadline"
	"kith/internal/retry"
	"kith/port"
)

// A program cannot repeat a post, because its call has succeeded. So a post waits for a receiver that is unreachable or
// restarts, as long as a message that a port.Client has accepted.

const (
	absenceTimeout = time.Minute
	absencePoll    = 250 * time.Millisecond
)

// An absence is the time in which the posts of a lane have not reached their receiver. They share one absenceTimeout.
type absence struct {
	since time.Time // zero unless the last attempt has failed
}

// sendPatiently repeats a post while its receiver is absent.
func (c *programConn) sendPatiently(l lane, o outgoing, a *absence) error {
	began := time.Now()
	err := c.sendOutgoing(l, o)
	for ; err != nil && l.isAbsent(err); err = l.repeat(o, err) {
		if a.since.IsZero() {
			a.since = began
		}
		if time.Since(a.since) >= absenceTimeout {
			return err
		}
		if !deadline.Sleep(o.ctx, absencePoll) {
			return o.ctx.Err()
		}
	}
	if err == nil {
		a.since = time.Time{}
	}
	return err
}

func (l lane) repeat(o outgoing, failure error) error {
	ctx := retry.Repeated(o.ctx)
	if l.isToAll() {
		return l.Repeat(ctx, o.data, failure)
	}
	return l.sender().Send(ctx, o.data)
}

// isAbsent reports whether a post has failed for a reason that may pass.
func (r *remote) isAbsent(err error) bool {
	_, unreachable := errors.AsType[*port.UnreachableError](err)
	switch {
	case r.kind != sendKind:
		return false // publications wait in their log, and unreliable messages never wait
	case admin.CountUnconfirmed(err) > 0:
		return false // it reports earlier messages
	case unreachable, errors.Is(err, port.ErrClosed), errors.Is(err, context.DeadlineExceeded):
		return true // an outage
	case errors.Is(err, port.ErrDraining), errors.Is(err, port.ErrBusy):
		return true // the receiver stops, or accepts no stream at the moment
	case !r.isService:
		return false // its client follows a restart by itself, so the member has refused
	case errors.Is(err, port.ErrStale):
		return true // this node has not heard of the provider's restart yet
	}
	return errors.Is(err, port.ErrNoPort) && r.AwaitsProvider()
}
