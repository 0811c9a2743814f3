package kithgrpc

import (
	"context"
	"errors"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"kith/port"
)

// admit is the outermost interceptor of unary calls over HTTP/2. It puts them under the load shedding of the request
// port. Otherwise they would fill a bottleneck, and the calls of both paths would time out.
func (s *unaryServer) admit(ctx context.Context, in any, _ *grpc.UnaryServerInfo, h grpc.UnaryHandler) (out any, err error) {
	ran := false
	rejection := s.port().Admit(ctx, connOf(ctx), func(ctx context.Context) error {
		ran = true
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

// portError returns what load shedding learns from the error of a handler. A status takes precedence over what it
// wraps, as it does for the caller.
func portError(err error) error {
	switch st, ok := status.FromError(err); {
	case !ok:
		return err
	case st.Code() == codes.DeadlineExceeded:
		return context.DeadlineExceeded
	default:
		return st.Err()
	}
}

func isOverload(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, port.ErrBusy)
}
