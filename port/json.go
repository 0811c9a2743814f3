package port

import (
	"context"
	"encoding/json"
	"fmt"

	"kith/internal/operr"
)

// codeBadRequest is the Error.Code for a message that JSONHandler cannot decode. HTTP has the same status.
const codeBadRequest = 400

// JSONHandler returns a handler that decodes each message with [json.Unmarshal], calls f, and encodes its result.
// A message that cannot be decoded gets an [*Error] with the code 400, so it is no failure of the port. The message
// "null" is the zero In, which is nil for a pointer.
func JSONHandler[In, Out any](f func(context.Context, In) (Out, error)) Handler {
	return HandlerFunc(func(ctx context.Context, m *Message) ([]byte, error) {
		var in In
		if err := json.Unmarshal(m.Data, &in); err != nil {
			return nil, &Error{Code: codeBadRequest, Message: "decode the request: " + err.Error()}
		}
		out, err := f(ctx, in)
		if err != nil {
			return nil, err
		}
		reply, err := json.Marshal(out)
		if err != nil {
			return nil, fmt.Errorf("encode the reply: %w", err)
		}
		return reply, nil
	})
}

// A Requester sends requests. [*Client] and [*kith/cluster.Service] implement it.
type Requester interface {
	Request(ctx context.Context, data []byte) ([]byte, error)
}

// RequestJSON sends in as JSON, and decodes the reply. It returns the errors of Request unchanged. [NotRun] is true
// if in cannot be encoded, and false if the reply cannot be decoded. With an error, the result is the zero Out.
func RequestJSON[Out any](ctx context.Context, to Requester, in any) (Out, error) {
	var out, zero Out
	request, err := json.Marshal(in)
	if err != nil {
		return zero, &operr.Error{Op: "port: encode the request", Err: err, Repeatable: true}
	}
	reply, err := to.Request(ctx, request)
	if err != nil {
		return zero, err
	}
	if err := json.Unmarshal(reply, &out); err != nil {
		return zero, &operr.Error{Op: "port: decode the reply", Err: err}
	}
	return out, nil
}
