package kithgrpc

import (
	"bytes"
	"reflect"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	grpcproto "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

const defaultMaxRecv = 4 << 20 // as in grpc-go

// A codec encodes messages with what is registered under the name "proto", as grpc-go does. Its errors are a status.
type codec struct {
	v1 encoding.Codec // has priority, unless it is nil
	v2 encoding.CodecV2
	// builtIn means that v2 is the codec of grpc-go. Calling package proto instead saves a copy of each message.
	builtIn bool
}

func registeredCodec() *codec {
	c := &codec{v1: encoding.GetCodec(grpcproto.Name), v2: encoding.GetCodecV2(grpcproto.Name)}
	if t := reflect.TypeOf(c.v2); c.v1 == nil && t.Kind() == reflect.Pointer {
		c.builtIn = t.Elem().PkgPath() == "google.golang.org/grpc/encoding/proto"
	}
	return c
}

func (c *codec) append(b []byte, m any) ([]byte, error) {
	if m == nil { // an interceptor may answer with nil
		return b, nil
	}
	b, err := c.marshal(b, m)
	if err != nil {
		return nil, status.Errorf(codes.Internal, "grpc: error while marshaling: %v", err)
	}
	return b, nil
}

func (c *codec) marshal(b []byte, m any) ([]byte, error) {
	if message, ok := m.(proto.Message); ok && c.builtIn {
		return proto.MarshalOptions{}.MarshalAppend(b, message)
	}
	if c.v1 != nil {
		data, err := c.v1.Marshal(m)
		return append(b, data...), err
	}
	parts, err := c.v2.Marshal(m)
	if err != nil {
		return nil, err
	}
	defer parts.Free()
	b = slices.Grow(b, parts.Len())
	for _, part := range parts {
		b = append(b, part.ReadOnlyData()...)
	}
	return b, nil
}

// decode does not keep data.
func (c *codec) decode(data []byte, m any) (err error) {
	switch message, ok := m.(proto.Message); {
	case ok && c.builtIn:
		err = proto.Unmarshal(data, message)
	case c.v1 != nil:
		err = c.v1.Unmarshal(bytes.Clone(data), m)
	default:
		err = c.v2.Unmarshal(mem.BufferSlice{mem.SliceBuffer(bytes.Clone(data))}, m)
	}
	if err != nil {
		return status.Errorf(codes.Internal, "grpc: failed to unmarshal the received message: %v", err)
	}
	return nil
}

func checkReceived(data []byte, limit int) error {
	if len(data) > limit {
		return status.Errorf(codes.ResourceExhausted, "grpc: received message larger than max (%d vs. %d)", len(data), limit)
	}
	return nil
}
