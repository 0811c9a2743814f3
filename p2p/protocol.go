package p2p

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"

	"kith/node"
)

// A Protocol is a set of messages between two peers, and the function that handles them.
type Protocol struct {
	// Name and Version identify the protocol. Of each name, the highest version that both peers
	// support runs. A name has 1 to 64 bytes.
	Name    string
	Version uint
	// Length is the number of message codes, 1 to 65536. The codes are 0 to Length - 1.
	Length uint64
	// MaxMessage is the maximum size of a payload in bytes. A peer that sends a longer one is
	// disconnected; our own are rejected with ErrTooLarge. Zero, or more than the transport
	// supports, means the transport's maximum: just below 16 MiB over RLPx. It limits the memory for
	// received messages, so set it as low as possible.
	MaxMessage int
	// Run is called in its own goroutine for every peer that shares the protocol. It must return soon
	// after ReadMsg or WriteMsg has failed, except with ErrTooLarge or ErrBadCode. WriteMsg can fail while
	// the last messages of a peer that has finished are unread. To handle them, keep reading until ReadMsg
	// fails; otherwise they are lost, and the server logs a warning.
	//
	// In a cluster, the protocol is closed with this peer when Run returns. The peer's ReadMsg returns
	// io.EOF, the other protocols continue, and Run is called again with the next session. An error is
	// logged on both sides, and so is a panic. To close the session, call Peer.Disconnect; it also closes
	// with its last protocol.
	//
	// When a direct session replaces one through a relay, Run is called for the new one while that of
	// the old one continues, so that it can finish what it does. The old session is closed after 5 seconds
	// without messages, and at the latest after 5 minutes. A Peer.Lease on both sides prevents that;
	// release it when the operation is finished. Peer.Replaced reports the change.
	//
	// In an open network, the peer is disconnected when the first Run returns: nil means that we are
	// leaving, an error that the peer violated the protocol.
	//
	// If nil closes the session, the peer keeps its slot for up to 20 seconds while written messages are on
	// their way. Meanwhile WriteMsg fails with DiscQuitting, and Server.Dial waits unless it finds the
	// connection dead. Server.Close waits too. Peer.Disconnect, RemovePeer, the end of a cluster's node and a
	// Run that returns another error cut that time to one second. Peer.Err matches ErrUnconfirmed
	// if that wait runs out of time, or the connection fails after its first second. Only a reply proves that
	// the peer has handled a message, so wait for one before you return if that matters.
	Run func(peer *Peer, rw MsgReadWriter) error

	// The fields below are optional.

	// Everyone connects this node to every member of a cluster that runs the protocol, and keeps the
	// session open until Run returns. Set it on all members. Without it, the protocol runs only on the
	// sessions that two nodes open for other reasons: with all members of a small cluster, but with
	// few of a large one.
	//
	// An idle session costs each side about 75 KiB of memory and sends 100 bytes per second. With 1000
	// members that is 75 MB and 100 kB/s for each, and connecting to all takes 10 seconds. In open
	// networks, and with Policy Fill in general, Everyone does nothing: MaxPeers decides.
	Everyone bool
	// Essential closes the session when Run returns, on every transport. Set it if the other protocols
	// are useless without this one.
	Essential bool
	// Leased declares that the protocol holds a Lease, on at least one side, for as long as it needs a
	// session. If all protocols of a session do, the session can rest; see Lease.Background.
	Leased bool
	// InUse reports whether the protocol needs a session that has no lease. Nil means that it always does. A full
	// server with a Mesh may close a session that no protocol needs; see package mesh. Several goroutines call
	// InUse, and it must not block.
	InUse func(peer *Peer) bool
	// NodeInfo and PeerInfo return information for Server.NodeInfo and Peer.Info that can be
	// encoded as JSON.
	NodeInfo func() any
	PeerInfo func(id node.ID) any
	// DialCandidates yields nodes that probably run the protocol, as Discovery.Nodes does. With
	// Policy Fill they are dialled while there are free slots.
	DialCandidates func(ctx context.Context) iter.Seq[*node.Node]
	// Accepts reports whether a found node can run the protocol, judging by its record, so that
	// nodes of other networks are not dialled: some of them block the address of a node that shares
	// no protocol. If several protocols have Accepts, one that accepts is enough. In an open network,
	// found nodes without a record are not dialled. This protocol's DialCandidates are only passed to
	// its own Accepts, and need no record. Several goroutines call it, and it must not block.
	Accepts func(r *node.Record) bool
	// Attributes are entries for our own record in an open network, by key, with values that
	// package rlp can encode. A record has 300 bytes, so keep them few and small. Clusters ignore
	// them.
	Attributes map[string]any
}

// Cap returns the protocol as it is listed in a Hello.
func (p *Protocol) Cap() Cap { return Cap{p.Name, p.Version} }

// A Cap (capability) is the name and version of a protocol.
type Cap struct {
	Name    string
	Version uint
}

// String returns "name/version".
func (c Cap) String() string { return fmt.Sprintf("%s/%d", c.Name, c.Version) }

// Compare orders by name, then by version.
func (c Cap) Compare(d Cap) int {
	return cmp.Or(cmp.Compare(c.Name, d.Name), cmp.Compare(c.Version, d.Version))
}

func caps(protos []Protocol) []Cap {
	out := make([]Cap, len(protos))
	for i := range protos {
		out[i] = protos[i].Cap()
	}
	slices.SortStableFunc(out, Cap.Compare)
	return out
}

// shared returns the protocols to run with a peer: the highest common version of each name, sorted
// by name. Both sides compute the same list, so transports can identify a protocol by its position.
func shared(ours []Protocol, theirs []Cap) []Protocol {
	best := make(map[string]Protocol)
	for _, p := range ours {
		if old, ok := best[p.Name]; (!ok || p.Version > old.Version) && slices.Contains(theirs, p.Cap()) {
			best[p.Name] = p
		}
	}
	out := make([]Protocol, 0, len(best))
	for _, name := range slices.Sorted(maps.Keys(best)) {
		out = append(out, best[name])
	}
	return out
}
