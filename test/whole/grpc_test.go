//go:build !nosecp256k1

package whole

import (
	"context"
	"io"
	"slices"
	"time"

	"google.golang.org/grpc"
	pb "google.golang.org/grpc/interop/grpc_testing"

	"kith/internal/netsim"
	"kith/kithgrpc"
)

// A processRPC passes gRPC calls to the handler of the other calls.
type processRPC struct {
	pb.UnimplementedTestServiceServer
	process *process
}

func (p *process) serveGRPC() {
	p.rpc = &kithgrpc.Server{Node: p.node, Name: "rpc"}
	pb.RegisterTestServiceServer(p.rpc, processRPC{process: p})
	p.require("starting gRPC", p.rpc.Start())
}

func (s processRPC) UnaryCall(ctx context.Context, in *pb.SimpleRequest) (*pb.SimpleResponse, error) {
	reply, err := s.process.handleCall(ctx, kithgrpc.Caller(ctx), in.Payload.Body)
	return &pb.SimpleResponse{Payload: &pb.Payload{Body: reply}}, err
}

func (s processRPC) StreamingOutputCall(in *pb.StreamingOutputCallRequest, out pb.TestService_StreamingOutputCallServer) error {
	ctx := out.Context()
	reply, err := s.process.handleCall(ctx, kithgrpc.Caller(ctx), in.Payload.Body)
	if err != nil {
		return err
	}
	for part := range slices.Chunk(reply, 1+len(reply)/3) {
		if err := out.Send(&pb.StreamingOutputCallResponse{Payload: &pb.Payload{Body: part}}); err != nil {
			return err
		}
		if err := netsim.Sleep(ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
	return nil
}

func (s *callSource) unary(ctx context.Context, c *callRecord, data []byte) error {
	reply, err := s.stub.UnaryCall(ctx, &pb.SimpleRequest{Payload: &pb.Payload{Body: data}})
	return c.checkReply(reply.GetPayload().GetBody(), err)
}

// unaryHTTP2 passes an option that kithgrpc does not know, and therefore leaves to grpc-go.
func (s *callSource) unaryHTTP2(ctx context.Context, c *callRecord, data []byte) error {
	reply, err := s.stub.UnaryCall(ctx, &pb.SimpleRequest{Payload: &pb.Payload{Body: data}}, grpc.EmptyCallOption{})
	return c.checkReply(reply.GetPayload().GetBody(), err)
}

func (s *callSource) serverStream(ctx context.Context, c *callRecord, data []byte) error {
	parts, err := s.stub.StreamingOutputCall(ctx, &pb.StreamingOutputCallRequest{Payload: &pb.Payload{Body: data}})
	if err != nil {
		return err
	}
	var reply []byte
	for {
		part, err := parts.Recv()
		if err == io.EOF {
			return c.checkReply(reply, nil)
		}
		if err != nil {
			return err
		}
		reply = append(reply, part.GetPayload().GetBody()...)
	}
}
