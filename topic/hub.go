// Package topic implements publish and subscribe without a broker.
package topic

import (
	"context"
	"errors"
	"iter"
	"log/slog"

	"kith/crypto"
	"kith/node"
	"kith/p2p"
)

// The limits of a node.
const (
	MaxTopic    = 255     // bytes of a topic or a pattern
	MaxMessage  = 1 << 20 // bytes of the data of a message
	MaxRoots    = 64      // different roots in the subscriptions of a member of a cluster
	MaxPatterns = 4096    // different patterns in the subscriptions
	MaxStreams  = 65536   // pairs of a publisher and a topic
)

// Defaults for zero fields of a Hub.
const (
	DefaultBuffer = 8 << 20
	DefaultBudget = 64 << 20
)

// The name and the version of the protocol.
const (
	ProtocolName    = "kith-pub"
	ProtocolVersion = 1
)

// A Hub has the topics of one node in one network. In a cluster, cluster.Node.Topics returns it. In
// an open network, set PrivateKey and add the result of Protocol to the p2p.Server.
//
// The first call of Publish or Subscribe reads the fields, and fails if they are invalid. The Hub never
// modifies them. All methods are safe for concurrent use.
type Hub struct {
	// PrivateKey is the key of the p2p.Server in an open network. Set either PrivateKey or Cluster.
	PrivateKey *crypto.PrivateKey
	// Cluster is the membership of a cluster. cluster.Node sets it.
	Cluster Cluster
	// Allow restricts topics. Its keys are topics or patterns, and the longest match applies.
	Allow map[string]Access
	// Validate is called before a message is published, delivered or forwarded. Several goroutines call
	// it, and it delays the other messages from the same peer. Nil accepts every message.
	Validate func(Message) error
	// MaxMessage is the largest size of a message in bytes. 0 means 1 MiB, which is the maximum.
	MaxMessage int
	// Buffer is the size in bytes of the log of one stream. 0 means DefaultBuffer.
	Buffer int
	// Budget is the size in bytes of all logs together. 0 means DefaultBudget.
	Budget int64
	// Logger receives the log messages. Nil means slog.Default.
	Logger *slog.Logger
}

// Access lists the nodes that may use a topic, by the names of Message.Publisher. In a name, * stands
// for any characters. An empty list admits no node. A nil list is like a topic without an entry: it
// admits every node in an open network, and those that Cluster.Admits in a cluster.
type Access struct {
	// Publish are the nodes whose messages this node accepts. If the list is not nil and lacks this
	// node, its own calls of Publish fail with ErrNotAllowed.
	Publish []string `json:"publish,omitzero"`
	// Subscribe are the other members to which this node sends its messages. It must be nil in an open
	// network, which has no secrecy.
	Subscribe []string `json:"subscribe,omitzero"`
}

// A Message is one message of a stream.
type Message struct {
	Topic string
	// From is the run of the publisher, proved by the session or the signature.
	From node.Ref
	// Publisher is the name in the certificate of the publisher. In an open network it is its ID in
	// hexadecimal.
	Publisher string
	// Seq is the position in the stream: 1, 2, 3 and so on.
	Seq uint64
	// Data is shared between all subscriptions and must not be modified. It may be kept.
	Data []byte
}

// Cluster is what a Hub needs of the membership.
type Cluster interface {
	p2p.Retrier
	// Self returns this run of the node, or zero before it has started.
	Self() node.Ref
	// Announce publishes the roots to which this node subscribes. It does not wait for the network.
	Announce(roots []string) error
	// Watch yields the other members when the node has joined, and after each change, until ctx ends.
	Watch(ctx context.Context) iter.Seq[[]Member]
	// Name returns the name in the certificate of a peer, or for nil that of this node.
	Name(peer *p2p.Peer) string
	// Admits reports whether a member may use the topics for which Hub.Allow has no list.
	Admits(name string) bool
}

// A Member is a node of a cluster.
type Member struct {
	Ref   node.Ref
	Name  string
	Alive bool
	// Roots are those that the member has passed to Announce.
	Roots []string
}

// Protocol returns the protocol kith-pub/1, for the Protocols of a p2p.Server.
func (h *Hub) Protocol() p2p.Protocol {
	return p2p.Protocol{Name: ProtocolName, Version: ProtocolVersion, Length: 1, Run: func(p *p2p.Peer, _ p2p.MsgReadWriter) error {
		<-p.Done()
		return nil
	}}
}

// Publish appends a copy of data to this node's stream on a topic, and returns when it is in the log.
// If the log is full, it waits for slow readers for at most one second. The error wraps ErrBadTopic,
// ErrTooLarge, ErrNotAllowed, ErrRejected, ErrBusy, ErrClosed or that of ctx.
func (h *Hub) Publish(ctx context.Context, topic string, data []byte) error {
	return errors.ErrUnsupported
}

// Flush waits until the messages published before the call have been acknowledged: in a cluster by the
// nodes of all known living subscribers, in an open network by one neighbour. If ctx ends or the Hub is
// closed first, the error is a *FlushError.
func (h *Hub) Flush(ctx context.Context) error { return errors.ErrUnsupported }

// FlushTopic is like Flush for one topic.
func (h *Hub) FlushTopic(ctx context.Context, topic string) error { return errors.ErrUnsupported }

// Subscribe subscribes to a topic, or in a cluster also to a prefix followed by *. It does not wait:
// messages that are published after it has returned are delivered or covered by a gap. The error wraps
// ErrBadTopic, ErrBusy or ErrClosed. The caller must close the Subscription.
func (h *Hub) Subscribe(pattern string) (*Subscription, error) { return nil, errors.ErrUnsupported }

// Close flushes for up to two seconds, ends the streams and the subscriptions, and waits for the
// goroutines. It returns a *FlushError if messages were not acknowledged. cluster.Node.Close calls it.
func (h *Hub) Close() error { return nil }

// A Subscription reads the streams of the topics that match a pattern.
type Subscription struct{}

// Messages yields the messages and, as a *GapError, the gaps between them; after a gap the iteration
// continues. The last value is the error of ctx, or ErrClosed. A later call continues where the
// previous one has stopped.
func (s *Subscription) Messages(ctx context.Context) iter.Seq2[Message, error] {
	return func(yield func(Message, error) bool) { yield(Message{}, errors.ErrUnsupported) }
}

// Close ends the subscription. It may be called more than once.
func (s *Subscription) Close() error { return nil }

// CheckTopic returns an error that wraps ErrBadTopic unless name is 1 to MaxTopic bytes of UTF-8
// without * and control characters.
func CheckTopic(name string) error { return nil }

// CheckPattern is like CheckTopic, but also accepts a * at the end.
func CheckPattern(pattern string) error { return nil }
