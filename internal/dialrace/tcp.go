package dialrace

import "context"

type tcpSuffices struct{}

// WithTCPSufficient marks a dial of a node that will answer over TCP if it answers at all.
func WithTCPSufficient(ctx context.Context) context.Context {
	return context.WithValue(ctx, tcpSuffices{}, true)
}

// TCPSufficient reports whether ctx comes from WithTCPSufficient.
func TCPSufficient(ctx context.Context) bool { return ctx.Value(tcpSuffices{}) != nil }
