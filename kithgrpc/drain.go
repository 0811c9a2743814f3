package kithgrpc

import (
	"context"

	"kith/port"
)

// withdraw removes both ports, and begins to complete their calls.
func (r *running) withdraw() {
	_ = r.listener.Close() // Serve has done that if the node is closed
	w := r.node.Withdraw(r.number)
	if w == nil { // the node has not started
		r.node.Unhandle(r.number)
	}
	r.loops.Go(func() { r.drain(w) })
}

func (r *running) drain(w *port.Withdrawal) {
	defer close(r.drained)
	// Otherwise an idle client without power would delay Shutdown for its whole resume timeout.
	r.unary.port().EndResumption()
	r.http2.GracefulStop() // before the request port is closed, in whose queue its calls may wait
	if w != nil {
		_ = w.Close(context.Background()) // fails only if the context is cancelled
	}
	r.unary.port().Flush()
}

// abort fails the calls in progress, and does not wait for their handlers.
func (r *running) abort() {
	r.unary.port().Abort()
	r.http2.Stop()
}
