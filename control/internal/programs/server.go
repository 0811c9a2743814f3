// Package programs serves the programs that are attached to a node through its local socket, such as those of the npm
// package and the Python client. It decides about the order of their messages, their credit, the ports that they
// share, and their drain. docs/reference/LOCAL.md describes the protocol, and docs/internals/CLIENTS.md the part that
// only Kith's own clients use.
//
// A [Server] is an admin.Server with three more requests, each of which turns into a connection:
//
//	messages.go   POST /v1/messages: reads the frames of one program
//	connect.go    POST /v1/connect: a connection to a port of a member
//	accept.go     POST /v1/accept: a connection to a port of the program
//
// These files handle the operations of a program:
//
//	do.go         dispatches those that are requested with JSON
//	operation.go  counts and answers them
//	workers.go    reuses the goroutines for requests
//	header.go     the frames with the header of a call
//	window.go     paces the documents of a subscription
//	stop.go       the last frame of a node that has stopped
//
// These carry what a program sends:
//
//	remote.go     the ports and services to which it has connected
//	groups.go     calls to all members of a service, and to the owner of a key
//	topics.go     publications
//	own.go        keeps its one-way messages to a service apart from those of other programs
//	credit.go     lets it post messages, which get no answer
//	posts.go      sends those whatever happens to the program, and reports refusals later
//	absence.go    lets them wait for a receiver that is unreachable or restarts
//	confirm.go    tells it whether its one-way messages have arrived
//	written.go    how much data of its connections the node has passed on
//	reader_*.go   knows whether the node has read all that it has written
//
// These carry what it receives:
//
//	delivery.go   passes the messages of a port to the program
//	share.go      several programs that serve one port
//	clients.go    keeps a client of one-way messages with one program, and shares the window among clients
//	order.go      keeps replies behind the one-way messages of their member
//	turn.go       a port with a maximum age passes on one message of each sender at a time
//	counts.go     counts the results of messages without a reply
//	drain.go      lets a program stop without failing a call
package programs

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"

	"kith/control/internal/admin"
	"kith/control/internal/tunnel"
	"kith/dash"
	"kith/internal/stall"
	"kith/port"
)

// A Backend is the node behind a Server.
type Backend interface {
	admin.Backend
	// Connect opens a connection to a port of mode stream.
	Connect(ctx context.Context, to admin.Target) (tunnel.Conn, error)
	// Open opens a port of a member, or a service, for many messages. It waits for a member that has not
	// joined yet.
	Open(ctx context.Context, to admin.Target) (*Remote, error)
	// OpenAll opens a service for messages to all its members, each of which has the timeout. It does not wait.
	OpenAll(ctx context.Context, service string, timeout admin.Timeout) (*Remote, error)
	// OpenTopic opens a topic for publishing. It does not wait.
	OpenTopic(net admin.Network, topic string) (*Remote, error)
	// OpenTopics is like OpenTopic for messages that each name their topic.
	OpenTopics(net admin.Network) (*Remote, error)
	// ServingNetwork returns the network in which a port is served if net is asked for. The result is not empty.
	ServingNetwork(net admin.Network, number uint16) (admin.Network, error)
	// ServeFree is Serve in the cluster, with a number that the node chooses.
	ServeFree(net admin.Network, name string, mode port.Mode, handler port.Handler) (number uint16, stop func(), err error)
	// Listen serves a port of mode stream. For number 0, the address of the listener has the chosen one.
	Listen(net admin.Network, number uint16, name string) (net.Listener, error)
}

// A Server answers commands and programs at the local socket. Start reads the fields.
type Server struct {
	Backend Backend
	// Listener is closed by Close.
	Listener admin.Listener
	// Dash serves the dashboard of a node in a cluster, or is nil.
	Dash *dash.Server
	// Logger receives warnings about the socket and about lost messages. Nil means slog.Default.
	Logger *slog.Logger

	http  admin.Server
	table map[string]row
	ctx   context.Context // cancelled by Close
	stop  context.CancelFunc
	loop  sync.WaitGroup // accepts the connections to the ports of programs

	stopped    atomic.Pointer[Stop] // set by CloseAfter
	programs   sync.Map             // has each *programConn as a key
	unsent     atomic.Int64         // see UnsentPosts
	groups     portGroups
	conns      countedConns
	unaccepted sync.Map // *unaccepted by its token
}

// Start answers requests in the background until Close.
func (s *Server) Start() {
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.http = admin.Server{
		Backend: s.Backend, Listener: s.Listener, Dash: s.Dash, Logger: s.Logger,
		Routes: map[string]admin.Handler{
			"POST /v1/messages": s.messages, "POST /v1/connect": s.connect, "POST /v1/connect_udp": s.connectUDP, "POST /v1/accept": s.accept,
		},
	}
	s.table = newTable(s.Backend.Operations(&s.http))
	s.http.Start()
}

// Close disconnects the programs, stops all streams and waits up to a second for the last answers.
func (s *Server) Close() {
	s.stop()
	s.http.Close()
	s.loop.Wait()
}

func (s *Server) log() *slog.Logger { return stall.Logger(s.Logger) }
