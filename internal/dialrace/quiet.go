package dialrace

import (
	"context"
	"time"
)

// MaxQuiet is how long a path through routers may carry no packet. Many routers forget a UDP flow after 30 s
// (RFC 9000, section 10.1.2).
const MaxQuiet = 25 * time.Second

type quietKey struct{}

// WithQuiet marks a dial whose connections need no keep-alive until they have been silent for d.
func WithQuiet(ctx context.Context, d time.Duration) context.Context {
	return context.WithValue(ctx, quietKey{}, d)
}

// Quiet returns the duration of WithQuiet, or 0.
func Quiet(ctx context.Context) time.Duration {
	d, _ := ctx.Value(quietKey{}).(time.Duration)
	return d
}
