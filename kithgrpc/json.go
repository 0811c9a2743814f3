package kithgrpc

import (
	"bytes"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/protoadapt"

	"kith/internal/operr"
	"kith/port"
)

func isJSON(data []byte) bool { return len(data) > 0 && data[0] == '/' }

func splitJSON(data []byte) request {
	r := request{method: data}
	if i := bytes.IndexAny(data, " \t\r\n{"); i >= 0 {
		r.method, r.message = data[:i], bytes.TrimSpace(data[i:])
	}
	return r
}

// serveJSON answers "/package.Service/Method JSON". A mistake of the caller is no failure of the port.
func (c *serverCall) serveJSON(data []byte) ([]byte, error) {
	r := splitJSON(data)
	if len(r.message) == 0 {
		r.message = []byte("{}")
	}
	c.json = true
	m := c.server.methods[string(r.method)]
	if m != nil && m.handler == nil {
		return nil, &port.Error{Code: uint32(codes.Unimplemented), Message: m.name + " is a streaming method, which needs a gRPC client"}
	}
	encoded, st := c.run(m, &r, nil)
	switch {
	case st == nil:
		return encoded, nil
	case m != nil && blamesProvider(st.Code()):
		return nil, operr.New(describe(c.method, st), c.cause)
	}
	answer := &port.Error{Code: uint32(st.Code()), Message: describe(c.method, st)}
	if isOverload(c.cause) {
		return nil, errors.Join(answer, c.cause)
	}
	return nil, answer
}

func decodeJSON(data []byte, m any) error {
	message, err := asProto(m)
	if err != nil {
		return err
	}
	if err := protojson.Unmarshal(data, message); err != nil {
		return status.Errorf(codes.InvalidArgument, "the JSON is not a %s: %v", proto.MessageName(message), err)
	}
	return nil
}

func encodeJSON(m any) ([]byte, error) {
	message, err := asProto(m)
	if err != nil {
		return nil, err
	}
	b, err := protojson.Marshal(message)
	if err != nil {
		return nil, status.Errorf(codes.Internal, "encode the reply as JSON: %v", err)
	}
	return b, nil
}

func asProto(m any) (proto.Message, error) {
	switch m := m.(type) {
	case nil:
		return nil, nil // which is encoded as {}
	case proto.Message:
		return m, nil
	case protoadapt.MessageV1:
		return protoadapt.MessageV2Of(m), nil
	}
	return nil, status.Errorf(codes.FailedPrecondition, "%T is not a protobuf message, so it has no JSON form", m)
}
