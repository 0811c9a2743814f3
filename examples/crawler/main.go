// Command crawler finds the nodes of an Ethereum network, exchanges an eth status with each, and prints one
// line of JSON for each node. It runs until Ctrl-C.
//
//	go run kith/examples/crawler enode://… enr:…
//
// The arguments are boot nodes. The server does the crawling: it dials found nodes while it has free slots,
// and every visit frees its slot again.
package main

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"time"

	"kith/crypto"
	"kith/discover"
	"kith/node"
	"kith/p2p"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := crawl(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "crawler:", err)
		os.Exit(1)
	}
}

// A report is a line of the output.
type report struct {
	Node    node.Text `json:"node"`
	Client  string    `json:"client"`
	Network uint64    `json:"network"`
	Genesis string    `json:"genesis"`
	Block   uint64    `json:"block"`
}

func crawl(ctx context.Context, args []string) error {
	boot, err := parseNodes(args)
	if err != nil {
		return err
	}
	key, err := crypto.GenerateKey()
	if err != nil {
		return err
	}
	c := &crawler{reports: make(chan report), stopped: make(chan struct{})}
	srv := &p2p.Server{
		PrivateKey:     key,
		Name:           "kith-crawler",
		Protocols:      []p2p.Protocol{{Name: "eth", Version: 69, Length: 18, Run: c.visit}},
		BootstrapNodes: boot,
		Discovery:      []p2p.Discovery{discover.New()},
		Admit:          c.admit,
	}
	if err := srv.Start(); err != nil {
		return err
	}
	defer srv.Close()
	defer close(c.stopped) // first, because Close waits for the visits
	out := json.NewEncoder(os.Stdout)
	for {
		select {
		case r := <-c.reports:
			if err := out.Encode(r); err != nil {
				return err
			}
		case <-ctx.Done():
			return nil
		}
	}
}

func parseNodes(texts []string) ([]*node.Node, error) {
	if len(texts) == 0 {
		return nil, errors.New("name at least one boot node, as enode://KEY@HOST:PORT or as a record")
	}
	var nodes []*node.Node
	for _, text := range texts {
		n, err := node.Parse(text)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

type crawler struct {
	visited sync.Map // of node.ID
	reports chan report
	stopped chan struct{}
}

// admit keeps the server from dialling a node again that has answered.
func (c *crawler) admit(id node.ID) error {
	if _, ok := c.visited.Load(id); ok {
		return p2p.DiscUselessPeer
	}
	return nil
}

// visit reports a peer. Its return disconnects it.
func (c *crawler) visit(peer *p2p.Peer, rw p2p.MsgReadWriter) error {
	timeout := time.AfterFunc(10*time.Second, func() { peer.Disconnect(p2p.DiscReadTimeout) })
	defer timeout.Stop()
	s, err := exchangeStatus(rw)
	if err != nil {
		return err
	}
	c.visited.Store(peer.ID(), true)
	select {
	case c.reports <- report{node.Text{Node: peer.Node()}, peer.Name(), s.Network, hex.EncodeToString(s.Genesis[:]), s.Latest}:
	case <-c.stopped:
	}
	return nil
}

const statusCode = 0

// A status is the first message of each side in eth/69.
type status struct {
	Version uint32
	Network uint64
	Genesis [32]byte
	Fork    struct { // EIP-2124
		Hash [4]byte
		Next uint64
	}
	Earliest, Latest uint64 // the blocks that the node has
	LatestHash       [32]byte
}

// exchangeStatus returns the peer's status. It answers as a node of the same chain that has only the genesis block.
func exchangeStatus(rw p2p.MsgReadWriter) (theirs status, err error) {
	msg, err := rw.ReadMsg()
	if err != nil {
		return theirs, err
	}
	if msg.Code != statusCode {
		return theirs, fmt.Errorf("message %d before the status", msg.Code)
	}
	if err := msg.Decode(&theirs); err != nil {
		return theirs, err
	}
	ours := status{Version: theirs.Version, Network: theirs.Network, Genesis: theirs.Genesis, Fork: theirs.Fork, LatestHash: theirs.Genesis}
	return theirs, p2p.Send(rw, statusCode, ours)
}
