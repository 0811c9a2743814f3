// Package admin has the documents of the local socket, and its HTTP client and server. The socket is a Unix socket
// that only its owner can use. On systems without Unix sockets it is a loopback port, with a token that callers read
// from a file. docs/reference/LOCAL.md describes the protocol.
//
// A [Server] answers requests from the table of its [Backend], and a [Client] sends them. Package locate creates the
// socket and finds the node of a command. Package programs adds frames and connections to the Server, and has the
// rules about the order and the loss of messages.
//
// The documents and operations are in:
//
//	admin.go        the Backend, and the targets of calls
//	table.go        the rows of the table, from which both HTTP and frames dispatch
//	documents.go    the JSON documents of the status, members, peers and ports
//	invitations.go  those of invitations; proxy.go, reload.go and accesslog.go have those of their operations
//	errors.go       errors in HTTP responses and frames
//
// The two sides of the socket are in:
//
//	server.go       the Server, with POST /v1/call, send and dgram, whose body is the message
//	client.go       the Client
//	dial.go         connects it to a socket or a token file
//	header.go       the headers of calls
//	groups.go       calls to all members of a service, and to the owner of a key
//	topics.go       POST /v1/publish, whose body is a message or several lines
//	subscriber.go   the subscriptions of a Client, which use frames
//	connect.go      requests that turn into connections
//	resume.go       the resume timeout of those connections
//	expose.go       POST /v1/expose and /v1/share, which are open for as long as a port is exposed
//	forward.go      POST /v1/forward, which passes listening sockets to the node
//	serve.go        POST /v1/serve, the long polling of kith serve
//	withdraw.go     closes a served port, for long polling and for frames
//	dash.go         GET /dash/…, the dashboard for kith dash
package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"kith/control/internal/tunnel"
	"kith/port"
)

// A Backend is the node behind a Server. The command prints its errors, so they should be of type
// *exit.Error. A Backend must be safe for concurrent use.
//
// A peer is self, a name, an id or the beginning of one; in a cluster also id/generation, and in an
// open network an enode:// or enr: text.
type Backend interface {
	// Operations returns the table that s serves.
	Operations(s *Server) []Operation
	// Call sends one message to a port that must have this mode. Only a request has a reply.
	Call(ctx context.Context, to Target, mode port.Mode, data []byte) (reply []byte, err error)
	// Forward joins each connection of ln with the target in the background, until ctx is cancelled or ln is closed.
	// wait returns when it has then reset the open ones. log also receives the notices of to.Resume.
	Forward(ctx context.Context, ln *tunnel.Listener, to Target, log *tunnel.Log) (wait func())
	// Expose connects a port with what e names, until stop is called.
	Expose(e Exposed) (p Protection, stop func(), err error)
	// Withheld returns the absolute paths of the node's own files, as in files.Private.
	Withheld() ([]string, error)
	// Publisher opens a topic for publishing. It does not wait.
	Publisher(net Network, topic string) (Publisher, error)
	// Serve serves a port until stop is called, with a handler for each network. It must not keep a message, as with port.ReuseData.
	Serve(
		net Network, number uint16, name string, mode port.Mode, handler func(Network) port.Handler,
	) (stop func(), err error)
	// Withdraw begins to close a port of Serve in each of its networks. It replaces the call of stop.
	Withdraw(net Network, number uint16) []*port.Withdrawal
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

func (n *Network) UnmarshalText(text []byte) error {
	if *n = Network(text); !slices.Contains([]Network{"", NetCluster, NetOpen, NetBoth}, *n) {
		return errors.New("the network must be cluster or open")
	}
	return nil
}

// A Target is the destination of a message or a connection.
type Target struct {
	Network Network `json:"net"`
	Peer    string  `json:"peer"` // or @NAME, for any member that offers the service with this name
	Port    uint16  // 0 for a ping and for a service
	Wait    bool    `json:"wait"`    // for a member that has not joined yet
	Confirm bool    `json:"confirm"` // in mode send, wait until the message has arrived at the peer's node
	Timeout Timeout `json:"timeout"` // set only in the Server; methods of Client have a parameter
	// Resume is only for connections. Nil means the key resume_timeout of the node.
	Resume *Resumption `json:"-"`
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
