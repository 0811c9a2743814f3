//go:build linux

package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"log/slog"
	"net"
	"net/rpc"
	"os"
	"slices"
	"sync"
	"time"

	"kith/crypto"
	"kith/mesh"
	"kith/node"
	"kith/p2p"
	"kith/port"
	"kith/topic"
)

// asOpenNode is the first argument of a process that runs an OpenNode. The second is its openConfig in JSON.
const asOpenNode = "open-node"

const (
	upperPort = 1
	filePort  = 2
	filePart  = 256 << 10
	// requestTimeout limits a request, which would otherwise wait on a session that has lost its path.
	requestTimeout = 2 * time.Second
)

type openConfig struct {
	Socket   string // for the calls of the lab
	Listen   string
	Relays   []string // enode URLs; a node without any is a relay
	Room     string   // its swarm and topic, if not empty
	MaxPeers int
	LogLevel slog.Level
}

// An OpenNode is an application of package mesh. The lab calls its exported methods with net/rpc, and never the same
// one twice at a time. It sends requests and a file to only one other node.
type OpenNode struct {
	server  p2p.Server
	network mesh.Network
	mux     port.Mux
	hub     topic.Hub
	client  *port.Client
	file    *port.Conn
	sent    hash.Hash // of the file so far

	mu       sync.Mutex // protects received
	received []string
}

// An OpenState is what an OpenNode reports about itself.
type OpenState struct {
	ID       node.ID
	URL      string
	Relays   int                   // the connected ones
	Paths    map[node.ID]mesh.Path // of all peers, including relays
	Received []string              // the messages of its room, and any gaps
}

// runOpenNode runs until the process is killed.
func runOpenNode(config string) {
	var c openConfig
	must(json.Unmarshal([]byte(config), &c))
	slog.SetLogLoggerLevel(c.LogLevel)
	n := newOpenNode(c)
	n.servePorts()
	if c.Room != "" {
		room, err := n.hub.Subscribe(c.Room)
		must(err)
		go n.readRoom(room)
	}
	must(n.server.Start())
	must(rpc.Register(n))
	must(os.RemoveAll(c.Socket)) // of a node that was killed
	ln, err := net.Listen("unix", c.Socket)
	must(err)
	rpc.Accept(ln)
}

func newOpenNode(c openConfig) *OpenNode {
	key, err := crypto.GenerateKey()
	must(err)
	n := &OpenNode{
		server:  p2p.Server{PrivateKey: key, ListenAddr: c.Listen, MaxPeers: c.MaxPeers},
		network: mesh.Network{Swarm: c.Room},
		mux:     port.Mux{ResumeTimeout: patience},
		hub:     topic.Hub{PrivateKey: key},
		sent:    sha256.New(),
	}
	n.server.Mesh = &n.network
	if len(c.Relays) == 0 {
		n.network.Serve = &mesh.Limits{}
		return n
	}
	n.server.Protocols = []p2p.Protocol{n.mux.Protocol(), n.hub.Protocol()}
	for _, url := range c.Relays {
		relay, err := node.Parse(url)
		must(err)
		n.network.Relays = append(n.network.Relays, relay)
	}
	return n
}

func (n *OpenNode) servePorts() {
	upper := func(_ context.Context, m *port.Message) ([]byte, error) { return bytes.ToUpper(m.Data), nil }
	must(n.mux.Handle(upperPort, "upper", port.Request, port.HandlerFunc(upper)))
	files, err := n.mux.Listen(filePort, "files")
	must(err)
	go func() {
		for {
			conn, err := files.Accept()
			must(err)
			go func() { slog.Info("a file is closed", "err", receiveFile(conn)) }()
		}
	}()
}

// receiveFile answers each part with the hash of all that it has received.
func receiveFile(conn net.Conn) error {
	defer conn.Close()
	sum := sha256.New()
	for {
		if _, err := io.CopyN(sum, conn, filePart); err != nil {
			return err
		}
		if _, err := conn.Write(sum.Sum(nil)); err != nil {
			return err
		}
	}
}

func (n *OpenNode) readRoom(room *topic.Subscription) {
	for m, err := range room.Messages(context.Background()) {
		text := fmt.Sprint(err)
		if err == nil {
			text = string(m.Data)
		}
		n.mu.Lock()
		n.received = append(n.received, text)
		n.mu.Unlock()
	}
}

// State reports the current state.
func (n *OpenNode) State(_ struct{}, s *OpenState) error {
	self := n.server.Self()
	*s = OpenState{ID: self.ID, URL: self.String(), Paths: make(map[node.ID]mesh.Path)}
	for _, relay := range n.network.Status().Relays {
		if relay.Connected {
			s.Relays++
		}
	}
	for _, p := range n.server.Peers() {
		s.Paths[p.ID()] = n.network.Path(p)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	s.Received = slices.Clone(n.received)
	return nil
}

// Connect opens the client for Request and the connection for SendPart. Neither is ever opened again.
func (n *OpenNode) Connect(to node.ID, _ *struct{}) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if n.client, err = n.mux.Connect(ctx, &n.server, &node.Node{ID: to}, 0, upperPort); err != nil {
		return err
	}
	n.file, err = n.mux.Dial(ctx, &n.server, &node.Node{ID: to}, 0, filePort)
	return err
}

// Request returns the other node's reply.
func (n *OpenNode) Request(data []byte, reply *[]byte) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	*reply, err = n.client.Request(ctx, data)
	return err
}

// SendPart sends the next part of a random file, and waits until all parts have arrived unchanged.
func (n *OpenNode) SendPart(struct{}, *struct{}) error {
	if err := n.file.SetDeadline(time.Now().Add(patience)); err != nil {
		return err
	}
	if _, err := io.CopyN(io.MultiWriter(n.file, n.sent), rand.Reader, filePart); err != nil {
		return err
	}
	sum := make([]byte, sha256.Size)
	if _, err := io.ReadFull(n.file, sum); err != nil {
		return err
	}
	if !bytes.Equal(sum, n.sent.Sum(nil)) {
		return errors.New("the received file has another hash")
	}
	return nil
}

// Publish sends a message to the node's room.
func (n *OpenNode) Publish(text string, _ *struct{}) error {
	return n.hub.Publish(context.Background(), n.network.Swarm, []byte(text))
}
