package retry

import (
	"context"
	"time"
)

// A Limit lets a connection give up before its resume timeout. Each time the connection begins to wait, it calls
// the Limit in a new goroutine, and is reset if that returns an error. When it no longer waits, the context is
// cancelled; the Limit must then return, and its result is ignored.
type Limit func(context.Context) error

type limitKey struct{}

// WithLimit returns a context for port.Mux.Dial that gives the connection a Limit.
func WithLimit(ctx context.Context, limit Limit) context.Context {
	return context.WithValue(ctx, limitKey{}, limit)
}

// LimitOf returns the argument of WithLimit, or nil.
func LimitOf(ctx context.Context) Limit {
	limit, _ := ctx.Value(limitKey{}).(Limit)
	return limit
}

type finTimeoutKey struct{}

// WithFINTimeout returns a context for port.Mux.Dial that shortens the resume timeout, on both sides, when a session
// has ended with disconnect.ErrFIN. The dial must also use port.WithName, because the timeout is sent after the name.
func WithFINTimeout(ctx context.Context, timeout time.Duration) context.Context {
	return context.WithValue(ctx, finTimeoutKey{}, timeout)
}

// FINTimeoutOf returns the argument of WithFINTimeout, or 0.
func FINTimeoutOf(ctx context.Context) time.Duration {
	timeout, _ := ctx.Value(finTimeoutKey{}).(time.Duration)
	return timeout
}
