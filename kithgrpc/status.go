package kithgrpc

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"kith/internal/safetext"
	"kith/port"
)

// Where grpc-go has an error for the same situation, the fast path uses its code and its message, because
// applications match both in alerts and tests.
var (
	errClientClosed = status.Error(codes.Canceled, "grpc: the client connection is closing")
	errHeaderSent   = status.Error(codes.Internal, "transport: SendHeader called multiple times")
)

// blamesProvider reports whether another provider might have answered a call that has failed with this code.
func blamesProvider(code codes.Code) bool {
	switch code {
	case codes.Unknown, codes.Unimplemented, codes.Internal, codes.Unavailable, codes.DataLoss:
		return true
	}
	return false
}

// handlerStatus returns the status for the error of a handler, or nil for nil.
func handlerStatus(err error) *status.Status {
	if st, ok := status.FromError(err); ok {
		return st
	}
	return status.FromContextError(err)
}

// describe returns the text of a failed call for the status of the node, and for callers without stubs.
func describe(method string, st *status.Status) string {
	return fmt.Sprintf("%s: %v: %s", safetext.Clip(method, 200), st.Code(), safetext.Clip(st.Message(), 1<<10))
}

// portStatus converts an error of a request or a dial that the caller has not cancelled.
func portStatus(err error) error {
	code := codes.Unavailable
	switch _, remote := errors.AsType[*port.RemoteError](err); {
	case errors.Is(err, context.DeadlineExceeded) && !port.NotRun(err): // not the timeout of a dial
		return status.FromContextError(context.DeadlineExceeded).Err()
	case errors.Is(err, port.ErrNotAllowed):
		code = codes.PermissionDenied
	case errors.Is(err, port.ErrBusy):
		return busyStatus(err)
	case errors.Is(err, port.ErrTooLarge):
		code = codes.ResourceExhausted
	case remote: // a panic, or a port of another protocol
		code = codes.Internal
	}
	return status.Error(code, err.Error())
}

// retryDelay is as long as the balancer avoids a provider after a rejection.
const retryDelay = 250 * time.Millisecond

// busyStatus converts a rejection. Without RetryInfo, clients such as the OTLP exporter take ResourceExhausted
// as final, and drop their data.
func busyStatus(err error) error {
	st := status.New(codes.ResourceExhausted, strings.ToValidUTF8(err.Error(), "\ufffd"))
	st, _ = st.WithDetails(&errdetails.RetryInfo{RetryDelay: durationpb.New(retryDelay)}) // fails only for the code OK
	return st.Err()
}

// convertBusy converts the error of a handler if it is a rejection without a status, which would become Unknown.
func convertBusy(err error) error {
	if errors.Is(portError(err), port.ErrBusy) {
		return busyStatus(err)
	}
	return err
}

// credentialsStatus converts an error of per-call credentials. gRFC A54 reserves some codes for handlers.
func credentialsStatus(err error) error {
	st, ok := status.FromError(err)
	if !ok {
		return status.Errorf(codes.Internal, "transport: per-RPC creds failed due to error: %v", err)
	}
	switch st.Code() {
	case codes.InvalidArgument, codes.NotFound, codes.AlreadyExists, codes.FailedPrecondition, codes.Aborted, codes.OutOfRange, codes.DataLoss:
		return status.Errorf(codes.Internal, "transport: received per-RPC creds error with illegal status: %v", err)
	}
	return err
}
