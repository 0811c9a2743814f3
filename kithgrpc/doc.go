// Package kithgrpc runs unchanged gRPC stubs, handlers and interceptors between the members of a cluster.
//
// Register services with a [Server], and pass the result of [Dialer.NewClient] to the generated stubs. A name takes
// the place of the host name, and each call goes to one of the members that offer it. docs/GRPC.md is the guide,
// and lists what differs from grpc-go over TCP.
//
// A Server offers two ports with its name. One accepts connections for grpc-go's own HTTP/2, which carries streams
// and serves clients in other languages. The other takes unary calls as requests, which is the fast path. The last
// interceptor of a client chooses between them. Five rules keep the paths equivalent:
//
//   - No grpc.ServerOption or grpc.DialOption is accepted. They are opaque, so an interceptor for authorization
//     among them would guard only HTTP/2.
//   - No call option is ignored. One that the fast path does not implement sends the call over HTTP/2.
//   - A client uses the fast path only while all providers have it. Otherwise the first Server among ordinary gRPC
//     servers would get all calls.
//   - Unary calls with a deadline share one queue and one limit, whichever path they take.
//   - The codes Unknown, Unimplemented, Internal, Unavailable and DataLoss are failures of the provider, which
//     clients then avoid.
//
// # Differences between the paths
//
// The fast path implements the call options Header, Trailer, Peer, OnFinish, PerRPCCredentials, WaitForReady,
// MaxCallRecvMsgSize, MaxCallSendMsgSize and StaticMethod. A request uses HTTP/2 if it exceeds the provider's
// Node.MaxMessage, or has more than 2,048 pairs or 512 KiB of metadata. On the fast path, unlike over HTTP/2:
//
//   - Quick calls prefer nearby providers, and Node.Workers limits the handlers.
//   - A panic in a handler is logged, and the call fails with Internal.
//   - A reply above Node.MaxMessage of either node fails with ResourceExhausted. One with more than 1 MiB of metadata
//     and status, or 4,096 pairs in its header or trailer, fails with Internal.
//   - A handler's deadline is rounded up to a millisecond, and its context lacks the values from TagConn.
//   - The header of grpc.SendHeader travels with the reply, so a call that times out has none.
//   - grpc.SetSendCompressor and grpc.ClientSupportedCompressors return an error.
//   - Upper-case keys in a client's literal metadata.MD become lower case.
//   - Channelz and binary logs do not see the call.
//
// A JSON call carries no metadata or status details. Its error text has the status code and message. A code that is no
// failure of the provider, such as NotFound, becomes the Code of a port.Error.
//
// A killed client can look like an outage. A server then keeps its gRPC streams for the client's Node.ResumeTimeout.
//
// # Stats handlers
//
// On the fast path, the events differ from those of grpc-go:
//
//   - The client's OutHeader and OutPayload follow the reply, when the provider is known. SentTime is correct.
//   - The WireLength of headers and trailers is 0.
//   - The metadata in an event is not a copy. It belongs to the call, and must not be modified.
//   - If a request turns out to need HTTP/2, stats handlers see two attempts, and interceptors one call.
package kithgrpc

//	server.go    Server and its lifetime
//	drain.go     how it stops
//	admit.go     load shedding for both paths
//	quick.go     which methods it judges separately
//	handle.go    a unary call at the server
//	json.go      the same for callers without stubs
//	client.go    Dialer, and the choice of the path
//	invoke.go    a unary call at the client
//	context.go   how closing the client cancels it
//	resolver.go  the providers of a client
//	balancer.go  the provider for a call over HTTP/2
//	envelope.go  the format of requests and replies
//	metadata.go  which metadata they can carry
//	codec.go     the encoding of messages
//	status.go    errors of Kith as a gRPC status
//	peer.go      the identity of the other side
//	stats.go     events for stats handlers
