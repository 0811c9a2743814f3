package retry

import "context"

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
