package retry

import "context"

type repeatedKey struct{}

// Repeated returns the context for a further attempt at a call. If that fails too, the node does not count it again.
func Repeated(ctx context.Context) context.Context {
	return context.WithValue(ctx, repeatedKey{}, true)
}

// IsRepeated reports whether ctx comes from Repeated.
func IsRepeated(ctx context.Context) bool { return ctx.Value(repeatedKey{}) != nil }
