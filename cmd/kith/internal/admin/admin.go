// Package admin connects the command to a running node on the same machine: HTTP with JSON over a
// Unix socket that only its owner can use. On systems without Unix sockets it uses a loopback port,
// and a token that callers read from a file.
//
// The node opens the socket with [Listen] and answers with a [Server], which gets its data from a
// [Backend]. The command uses [Find], which returns a [Client]. documents.go contains the JSON
// documents.
//
//	GET  /v1/status
//	GET  /v1/members    ?watch=1 or ?past=1
//	GET  /v1/observers  ?peer=
//	GET  /v1/peers      ?net=
//	GET  /v1/ports      ?net=&peer=
//	GET  /v1/events
//	GET  /v1/doctor
//	POST /v1/ping       ?net=&peer=&timeout=
//	POST /v1/call       ?net=&peer=&port=&timeout=  the body is the message; so are send (&confirm=1) and dgram
//	POST /v1/serve      ?net=&port=&name=&mode=     open for as long as the port is served: serve.go
//	POST /v1/connect    ?net=&peer=&port=&timeout=  becomes a connection to the port: connect.go
//	POST /v1/messages   becomes a connection for messages in both directions: messages.go
//	POST /v1/accept     ?connection=                becomes a connection to a port of a program: accept.go
//	POST /v1/expose     ?port=&name=&address=&…     open for as long as the port is exposed: expose.go
//	POST /v1/leave
//	GET  /v1/dash       where the operator's page is
//	GET  /dash/…        the page itself, for kith dash: dash.go
//
// [AnnounceStart] and [AwaitStart] let commands that run at the same time wait for each other.
package admin

import (
	"context"
	"fmt"
	"iter"
	"net"
	"strings"

	"kith/cmd/kith/internal/tunnel"
	"kith/port"
)

// A Backend is the node behind a Server. The command prints its errors, so they should be of type
// *exit.Error. A Backend must be safe for concurrent use.
//
// A peer is self, a name, an id or the beginning of one; in a cluster also id/generation, and in an
// open network an enode:// or enr: text.
type Backend interface {
	Status() Status
	// Members returns the cluster's members, or none if the node is in no cluster.
	Members() []Member
	// Past returns the members that failed or left in the last 24 hours and are no longer in
	// Members, the latest first.
	Past() []Member
	// Watch returns the members now and after each change. A slow reader misses intermediate
	// states.
	Watch(ctx context.Context) iter.Seq[[]Member]
	// Observers asks a member's observers how they see it.
	Observers(ctx context.Context, peer string) (Observers, error)
	Events(ctx context.Context) iter.Seq[Event]
	// Peers returns the connected nodes of one network, or of both if net is empty.
	Peers(net Network) ([]Peer, error)
	// Ports returns a peer's ports, or those of all nodes if peer is empty.
	Ports(net Network, peer string) ([]Port, error)
	// Doctor checks the node and its machine, and dials its seeds.
	Doctor(ctx context.Context) []Check
	// Ping measures the round trip time, connecting if necessary.
	Ping(ctx context.Context, to Target) (Pong, error)
	// Call sends a request; Send and Dgram send messages to ports of mode send and unreliable.
	Call(ctx context.Context, to Target, data []byte) ([]byte, error)
	Send(ctx context.Context, to Target, data []byte) error
	Dgram(ctx context.Context, to Target, data []byte) error
	// Connect opens a connection to a port of mode stream.
	Connect(ctx context.Context, to Target) (tunnel.Conn, error)
	// Expose connects a port with what e names, until stop is called.
	Expose(e Exposed) (stop func(), err error)
	// Open opens a port of a member, or a service, for many messages. It waits for a member that has not
	// joined yet.
	Open(ctx context.Context, to Target) (Remote, error)
	// Serve serves a port until stop is called, with a handler for each network.
	Serve(
		net Network, number uint16, name string, mode port.Mode, handler func(Network) port.Handler,
	) (stop func(), err error)
	// Listen serves a port of mode stream.
	Listen(number uint16, name string) (net.Listener, error)
	// AwaitJoin returns nil when the node knows the other members or has no seeds. The error says why it has not
	// joined.
	AwaitJoin(ctx context.Context) error
	// SetMeta sets metadata of this node; nil deletes it. Meta returns that of a member.
	SetMeta(key string, value []byte) error
	Meta(peer, key string) (value []byte, ok bool, err error)
	// Subject returns the member that an event is about, as it is after the event, or nil if there is none.
	Subject(e *Event) *Member
	// Leave notifies the other nodes and asks the process to end, without waiting.
	Leave(ctx context.Context) error
}

// A Network is one of a node's two networks. If it is empty, it means the cluster, or the open
// network of a node without a cluster.
type Network string

// NetBoth is only valid for serving a port.
const (
	NetCluster Network = "cluster"
	NetOpen    Network = "open"
	NetBoth    Network = "both"
)

// A Target is the destination of a message or a connection.
type Target struct {
	Network Network
	Peer    string // or @NAME, for any member that offers the service with this name
	Port    uint16 // 0 for a ping and for a service
	Wait    bool   // for a member that has not joined yet; only used by Connect
	Confirm bool   // wait until the message has arrived at the peer's node; only used by Send
}

// String returns the target as people write it.
func (t Target) String() string {
	if _, ok := t.Service(); ok {
		return t.Peer
	}
	return fmt.Sprintf("port %d of %s", t.Port, t.Peer)
}

// Service returns the name of the service if the target is one.
func (t Target) Service() (name string, ok bool) { return strings.CutPrefix(t.Peer, "@") }
