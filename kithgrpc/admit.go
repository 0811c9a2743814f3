package kithgrpc

import (
	"context"
	"errors"
	"os"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"kith/port"
)

// admit is the outermost interceptor of unary calls over HTTP/2. It puts them under the load shedding of the request
// port. Otherwise they would fill a bottleneck, and the calls of both paths would time out.
func (s *unaryServer) admit(ctx context.Context, in any, _ *grpc.UnaryServerInfo, h grpc.UnaryHandler) (out any, err error) {
	name, _ := grpc.Method(ctx)
	m := s.methods[name]
	ran := false
	rejection := s.port().Admit(ctx, connOf(ctx), s.isQuick(m), func(ctx context.Context) error {
		ran = true
		defer s.measure(ctx, m, s.now())
		out, err = h(ctx, in)
		return portError(err)
	})
	if !ran {
		err = rejection
	}
	return out, convertBusy(err)
}

// convertStreamError is the outermost interceptor of streams. They are never shed, but their handlers may use a limit.
func convertStreamError(impl any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, h grpc.StreamHandler) error {
	return convertBusy(h(impl, stream))
}

var errHandlerFailed = errors.New("the handler has failed")

// portError returns what load shedding learns from the error of a handler. A status takes precedence over what it
// wraps, as it does for the caller. The port never gets the error itself, because it would send a port.Error in it
// in place of the reply.
func portError(err error) error {
	switch st, isStatus := status.FromError(err); {
	case err == nil:
		return nil
	case st.Code() == codes.DeadlineExceeded:
		return context.DeadlineExceeded
	case isStatus:
	case errors.Is(err, port.ErrBusy):
		return port.ErrBusy
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return context.DeadlineExceeded
	}
	return errHandlerFailed
}

// isOverload reports whether a result of portError is a timeout or a rejection.
func isOverload(cause error) bool { return cause == context.DeadlineExceeded || cause == port.ErrBusy }
