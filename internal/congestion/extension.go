package congestion

import (
	"context"
	"sync/atomic"
	"time"
)

// Overtime is how long a handshake may continue after its deadline, whatever the peer sends. The handshakes with 100
// devices need about as long on a link of 100 kbit/s.
const Overtime = 30 * time.Second

// An extension is the overtime of a dial or of an accepted connection.
type extension struct {
	due   time.Time
	life  context.Context // ends with the overtime
	stop  context.CancelFunc
	taken atomic.Bool // by a handshake that has not failed
}

type (
	extensionKey struct{}
	extendedKey  struct{}
)

// WithExtension permits a handshake to outlast the deadline of ctx by Overtime, until life is cancelled or stop is called.
// All other steps keep the deadline.
func WithExtension(ctx, life context.Context) (_ context.Context, stop context.CancelFunc) {
	due, limited := ctx.Deadline()
	if !limited {
		return ctx, func() {}
	}
	e := &extension{due: due}
	e.life, e.stop = context.WithDeadline(context.WithValue(life, extendedKey{}, true), due.Add(Overtime))
	return context.WithValue(ctx, extensionKey{}, e), e.stop
}

// extensionOf returns nil if there is none, or if a step has set an earlier deadline of its own.
func extensionOf(ctx context.Context) *extension {
	e, _ := ctx.Value(extensionKey{}).(*extension)
	if due, _ := ctx.Deadline(); e == nil || due.Before(e.due) {
		return nil
	}
	return e
}

// extend returns a context that is cancelled with ctx, but outlasts its deadline if there has been progress by then.
func (e *extension) extend(ctx context.Context, progress func() bool) (context.Context, context.CancelFunc) {
	long, cancel := context.WithCancelCause(e.life)
	detach := context.AfterFunc(ctx, func() {
		if ctx.Err() != context.DeadlineExceeded || !progress() {
			cancel(ctx.Err())
		}
	})
	return long, func() {
		detach()
		cancel(nil)
	}
}

// Handshake runs the handshake on a connection. Only one at a time is extended, because after the deadline the winner
// of a race can no longer cancel the others. progress is called at the deadline, from another goroutine.
func Handshake(ctx context.Context, progress func() bool, run func(context.Context) error) (err error) {
	if a := attemptOf(ctx); a != nil {
		a.beginHandshake()
		defer func() {
			if err != nil && ctx.Err() == nil {
				a.failHandshake()
			}
		}()
	}
	e := extensionOf(ctx)
	if e == nil || e.taken.Swap(true) {
		return run(ctx)
	}
	long, cancel := e.extend(ctx, progress)
	defer cancel()
	err = run(long)
	if err == nil {
		return nil
	}
	e.taken.Store(false)
	if context.Cause(long) == context.DeadlineExceeded {
		return context.DeadlineExceeded
	}
	return err
}

// Answered records that the peer has proved its identity, and returns the context for the exchange of hellos.
func Answered(ctx context.Context) (context.Context, context.CancelFunc) {
	if a := attemptOf(ctx); a != nil {
		a.answer()
	}
	e := extensionOf(ctx)
	if e == nil {
		return ctx, func() {}
	}
	e.taken.Store(true)
	return e.extend(ctx, func() bool { return true })
}

// Continues reports whether the attempt of ctx, which has ended, goes into overtime. If not, it returns soon.
func Continues(ctx context.Context) bool {
	e := extensionOf(ctx)
	if e == nil {
		return false
	}
	if !e.runsAfter(ctx) {
		e.stop()
		return false
	}
	attemptOf(ctx).advance(overdue)
	return true
}

// OnOvertime calls f if a handshake of ctx outlasts its deadline before stop is called.
func OnOvertime(ctx context.Context, f func()) (stop func() bool) {
	return context.AfterFunc(ctx, func() {
		if extensionOf(ctx).runsAfter(ctx) {
			f()
		}
	})
}

// runsAfter reports whether a handshake continues after the end of ctx. It is false for a nil extension.
func (e *extension) runsAfter(ctx context.Context) bool {
	return e != nil && ctx.Err() == context.DeadlineExceeded && e.taken.Load()
}

// Extended reports whether the deadline of ctx includes the overtime.
func Extended(ctx context.Context) bool { return ctx.Value(extendedKey{}) != nil }

// InTime calls release once: when ctx ends or done is called. It is for what an attempt must not hold in overtime.
// done returns after release, so the next attempt finds it free.
func InTime(ctx context.Context, release func()) (done func()) {
	released := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		release()
		close(released)
	})
	return func() {
		if stop() {
			release()
		} else {
			<-released
		}
	}
}
