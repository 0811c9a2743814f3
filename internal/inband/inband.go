// Package inband has what a protocol on top of ports, such as that of kithgrpc, needs beyond their public API.
//
// Above all, it can report failures inside its replies. The error frame of a port has room for only 1 KiB of text.
// An ordinary reply has room for anything, but a provider that fails at once would then look idle and healthy: one
// of three attracted 83 % of the calls.
package inband

import (
	"context"
	"net"
	"time"

	"kith/internal/balance"
)

// A Failure is the error of a handler that also returns a reply. The port counts the failure and sends the reply.
type Failure struct {
	Text  string
	Cause error // from which the port learns of a timeout; may be nil
}

func (f Failure) Error() string { return f.Text }
func (f Failure) Unwrap() error { return f.Cause }

// An Overload is the error of a handler whose reply reports a timeout or a rejection. The port learns from the cause,
// and sends the reply. It counts no failure.
type Overload struct {
	Cause error // matches context.DeadlineExceeded or port.ErrBusy
}

func (o Overload) Error() string { return o.Cause.Error() }
func (o Overload) Unwrap() error { return o.Cause }

// A Caller is the context of a call of cluster.Service that can recognize such replies. Contexts that are derived
// from it have no effect.
type Caller interface {
	context.Context
	// Attempted is called after each attempt with the port.Addr of the provider. The reply is nil after an error.
	Attempted(provider net.Addr, reply []byte) balance.Outcome
	// Sources returns the two channels that Done merges. Waiting for them is cheaper.
	Sources() (_, _ <-chan struct{})
}

// A Balancer chooses among the providers of a service itself, and dials them with cluster.Node.Dial. Its connections
// wait for a session as with cluster.WithFailover, but not beyond its lifetime.
type Balancer struct {
	Service  string
	Lifetime context.Context
	// These apply unless the node has a resume timeout of its own. The second replaces the first, on both sides, when a
	// session has ended with disconnect.ErrFIN. It is sent after the name, so the dial must use port.WithName.
	ResumeTimeout, FINTimeout time.Duration
}

type balancerKey struct{}

// WithBalancer returns the context for a dial by b.
func WithBalancer(ctx context.Context, b Balancer) context.Context {
	return context.WithValue(ctx, balancerKey{}, b)
}

// BalancerOf returns the argument of WithBalancer.
func BalancerOf(ctx context.Context) (Balancer, bool) {
	b, ok := ctx.Value(balancerKey{}).(Balancer)
	return b, ok
}

// A Port is a port for requests, as its handler sees it. A protocol that also accepts connections under the same name
// uses it to treat both alike.
type Port interface {
	// Admit calls run for a call that has arrived inside conn, which may be nil, when a request with the deadline of ctx
	// could start. It returns the error of run, or else that of ctx or one that wraps port.ErrBusy. For quick,
	// see Sorter.
	Admit(ctx context.Context, conn net.Conn, quick bool, run func(context.Context) error) error
	// Flush waits until the handlers of a port that is no longer offered have returned, and the callers have their
	// replies. It does not wait for replies after Abort.
	Flush()
	// Abort cancels the calls of a port that is no longer offered, and answers them without waiting for their handlers.
	Abort()
	// EndResumption keeps connections from waiting for a lost session, if their listener has this name and is closed.
	EndResumption()
}

// A Sorter is a handler that knows which requests do not wait where others do. Load shedding judges them separately.
type Sorter interface {
	// Quick must not wait, because the port holds a lock.
	Quick(request []byte) bool
}

// An Attacher is a handler that needs its Port. Only the last one counts, because a node that has not started
// makes temporary ones.
type Attacher interface{ Attach(Port) }

// A List has the names of the members that may call a port, in addition to the rules of the node. Nil means all.
type List []string

// A Restricted is a port.Handler that carries a list. A handler without the method has no list, so each
// implementation must declare that it is one, which makes a mismatch a compile error.
type Restricted interface {
	Callers() List
}

// ListOf returns the list that the handler of a port carries, or nil. It ends with the port, as that of a listener does.
func ListOf(handler any) List {
	if h, ok := handler.(Restricted); ok {
		return h.Callers()
	}
	return nil
}
