// Package admin connects the command to a running node on the same machine: HTTP with JSON over a
// Unix socket that only its owner can use. On systems without Unix sockets it uses a loopback port,
// and a token that callers read from a file.
//
// The node opens the socket with [Listen] and answers with a [Server]. The command uses [Find], which returns a
// [Client]. docs/reference/LOCAL.md describes the protocol, and documents.go has its JSON documents.
//
// This package has the transports and decides nothing. HTTP (server.go) and frames (messages.go, do.go) dispatch
// from the table of the [Backend], whose rows table.go defines. Requests that carry data have their own paths:
//
//	POST /v1/call      the body is the message, as for send and dgram: server.go
//	POST /v1/publish   the body is a message for a topic, or several lines: topics.go
//	POST /v1/connect   becomes a connection to a port: connect.go
//	POST /v1/accept    becomes a connection to a port of a program: accept.go
//	POST /v1/messages  becomes a connection for frames: messages.go
//	POST /v1/expose    open for as long as a port is exposed: expose.go
//	POST /v1/share     the same, for a directory that must withhold its hidden files
//	POST /v1/forward   receives listening sockets, and is open for as long as the node uses them: forward.go
//	POST /v1/serve     open for as long as a port is served, with long polling: serve.go
//	GET  /dash/…       the dashboard, for kith dash: dash.go
package admin

// The other files are:
//
//	socket*.go      where the sockets are, and how commands find a node
//	listener.go     creates the socket, and again if its file disappears
//	shared.go       finds the sockets of processes with another TMPDIR
//	fallback.go     the socket of a node that may not write to the usual directories
//	service.go      recognizes the node that systemd runs
//	choose.go       which of several nodes a command uses without --node
//	starting.go     lets commands that run at the same time wait for each other
//	client.go       the Client
//	subscriber.go   its subscriptions, which use frames
//	errors.go       errors in HTTP responses and frames
//	operation.go    the operations that a program has started with frames
//	remote.go       the ports and services to which it has connected
//	credit.go       lets it post messages to them, which get no answer
//	posts.go        sends those whatever happens to the program, and reports refusals later
//	reader_*.go     knows whether the node has read all that a program has written
//	header.go       the headers of calls, in frames and over HTTP
//	window.go       paces the documents of a subscription
//	workers.go      reuses the goroutines for requests
//	delivery.go     passes the messages of a port to the program
//	clients.go      keeps a client of one-way messages with one program, and shares the window among clients
//	confirm.go      tells a program whether its one-way messages have arrived
//	order.go        keeps replies behind the one-way messages of their member
//	share.go        several programs that serve one port
//	turn.go         a port with a maximum age passes on one message of each sender at a time
//	drain.go        lets a program stop without failing a call
//	written.go      how much of a program's data the node has passed on
//	room.go         whether a further port can be announced
//	groups.go       calls to all members of a service, and to the owner of a key
//	resume.go       the resume timeout of connections
//	invitations.go  the documents for invitations; proxy.go, reload.go and accesslog.go have those of their operations

import (
	"context"
	"errors"
	"fmt"
	"net"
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
	// Connect opens a connection to a port of mode stream.
	Connect(ctx context.Context, to Target) (tunnel.Conn, error)
	// Forward joins each connection of ln with the target in the background, until ctx is cancelled or ln is closed.
	// wait returns when it has then reset the open ones. log also receives the notices of to.Resume.
	Forward(ctx context.Context, ln *tunnel.Listener, to Target, log *tunnel.Log) (wait func())
	// Expose connects a port with what e names, until stop is called.
	Expose(e Exposed) (p Protection, stop func(), err error)
	// Open opens a port of a member, or a service, for many messages. It waits for a member that has not
	// joined yet.
	Open(ctx context.Context, to Target) (*Remote, error)
	// OpenAll opens a service for messages to all its members, each of which has the timeout. It does not wait.
	OpenAll(ctx context.Context, service string, timeout Timeout) (*Remote, error)
	// OpenTopic opens a topic for publishing. It does not wait.
	OpenTopic(net Network, topic string) (*Remote, error)
	// OpenTopics is like OpenTopic for messages that each name their topic.
	OpenTopics(net Network) (*Remote, error)
	// ServingNetwork returns the network in which a port is served if net is asked for. The result is not empty.
	ServingNetwork(net Network, number uint16) (Network, error)
	// Serve serves a port until stop is called, with a handler for each network. It must not keep a message, as with port.ReuseData.
	Serve(
		net Network, number uint16, name string, mode port.Mode, handler func(Network) port.Handler,
	) (stop func(), err error)
	// ServeFree is Serve in the cluster, with a number that the node chooses.
	ServeFree(net Network, name string, mode port.Mode, handler port.Handler) (number uint16, stop func(), err error)
	// Withdraw begins to close a port of Serve in each of its networks. It replaces the call of stop.
	Withdraw(net Network, number uint16) []*port.Withdrawal
	// Listen serves a port of mode stream. For number 0, the address of the listener has the chosen one.
	Listen(net Network, number uint16, name string) (net.Listener, error)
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
