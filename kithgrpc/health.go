package kithgrpc

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"kith/internal/parts"
	"kith/internal/shed"
)

// http2Health has the interceptors that report the results of handlers over HTTP/2 to the node. On the fast path,
// the port counts them.
type http2Health struct{ calls parts.Tally }

func (h *http2Health) unary(ctx context.Context, in any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	began := time.Now()
	out, err := next(ctx, in)
	deadline, hasDeadline := ctx.Deadline()
	switch {
	case err == nil || ctx.Err() == nil:
		method, _ := grpc.Method(ctx)
		h.count(method, err)
	case hasDeadline && shed.TimedOut(time.Until(deadline), deadline.Sub(began), true):
		h.calls.AddTimeout()
	}
	return out, err
}

func (h *http2Health) stream(impl any, s grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	err := next(impl, s)
	if s.Context().Err() != nil { // the normal end of a subscription, whatever its handler returns then
		h.calls.AddSuccess()
	} else {
		h.count(info.FullMethod, err)
	}
	return err
}

func (h *http2Health) count(method string, err error) {
	switch st := handlerStatus(convertBusy(err)); {
	case blamesProvider(st.Code()):
		h.calls.AddFailure(describe(method, st))
	case !isOverload(portError(err)):
		h.calls.AddSuccess()
	}
}
