package raftkv

import (
	"context"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"kith/cluster"
)

// A layer is a raft.StreamLayer whose addresses are "MEMBER:PORT".
type layer struct {
	net.Listener // of Node.Listen
	node         *cluster.Node
	address      address
}

// Addr returns what raft tells the others. The listener's own address has an id, and none before Start.
func (l layer) Addr() net.Addr { return l.address }

func (l layer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return l.node.Dial(ctx, string(to))
}

type address string

func (address) Network() string  { return "kith" }
func (a address) String() string { return string(a) }
