package dialrace

import (
	"cmp"
	"context"
	"time"
)

// MaxQuiet is how long a path through routers may carry no packet. Many routers forget a UDP flow after 30 s
// (RFC 9000, section 10.1.2).
const MaxQuiet = 25 * time.Second

// SmallSegment is a size of TCP segments that fits, with the headers, into the 1280 bytes that IPv6 guarantees.
const SmallSegment = 1200

// Options has what the layers above a transport know about one dial. It travels in the context, because
// p2p.Transport is a public interface, and has no parameter for it.
type Options struct {
	// Quiet is how long the connection may be silent before it needs a keep-alive, or 0 for the transport's default.
	Quiet time.Duration
	// SmallSegments means that the dial cannot fall back to QUIC on a path that drops large packets.
	SmallSegments bool
	// TCPSufficient means that the node will answer over TCP if it answers at all.
	TCPSufficient bool
	// WaitForTCP is TCPSufficient for a node whose answer may wait in a full queue, so TCP gets the whole time of the dial.
	WaitForTCP bool
	// RequestedDirectly means that the node has asked for this dial over a direct session with this node.
	RequestedDirectly bool
}

type optionsKey struct{}

// With adds the fields of o that are not zero to the options of a dial.
func With(ctx context.Context, o Options) context.Context {
	outer := OptionsOf(ctx)
	return context.WithValue(ctx, optionsKey{}, Options{
		Quiet:             cmp.Or(o.Quiet, outer.Quiet),
		SmallSegments:     o.SmallSegments || outer.SmallSegments,
		TCPSufficient:     o.TCPSufficient || outer.TCPSufficient,
		WaitForTCP:        o.WaitForTCP || outer.WaitForTCP,
		RequestedDirectly: o.RequestedDirectly || outer.RequestedDirectly,
	})
}

// OptionsOf returns the options of a dial.
func OptionsOf(ctx context.Context) Options {
	o, _ := ctx.Value(optionsKey{}).(Options)
	return o
}
