package topic

import "time"

// A Volume is a number of messages and the size of their data.
type Volume struct{ Messages, Bytes uint64 }

// Counters only increase.
type Counters struct {
	// Published counts the calls of Publish, and Received the messages from other nodes that have
	// entered a log. Sent counts one copy for each node to which a message was sent.
	Published, Received, Sent Volume
	// Duplicates is the number of received messages that the node had already.
	Duplicates uint64
	// Gaps is the number of gaps that the subscriptions of this node have reported. Lost is the sum of
	// their Count, indexed by Reason.
	Gaps uint64
	Lost [NotAllowed + 1]uint64
	// Waited is the time that Publish has waited for slow readers.
	Waited time.Duration
}

// Stats describe a topic on this node.
type Stats struct {
	// Topic is the name of the topic, or the pattern of subscriptions that match no known topic.
	Topic string
	// Counters begin when the node sees the topic. The node forgets a topic that is no longer used.
	Counters
	// Rate is the number of published and received messages per second, averaged over about 10 seconds.
	Rate float64
	// Publishers is the number of streams, with that of this node.
	Publishers int
	// Subscriptions is the number of those on this node, and Subscribers the number of other nodes that
	// follow this one.
	Subscriptions, Subscribers int
	// Buffered is the memory of the logs in bytes.
	Buffered int64
	// Slowest is the name of the node whose reader is furthest behind, which may be this node, and
	// Behind the number of messages that it has not read or acknowledged. They are zero if none is behind.
	Slowest string
	Behind  uint64
	// LastLoss is the most recent loss, or zero.
	LastLoss Loss
}

// A Loss records that a reader has lost messages: a subscription of this node, or a node that
// follows this one too slowly.
type Loss struct {
	Time time.Time
	// Subscriber is the name of the reader's node, and Local reports whether that is this node.
	Subscriber string
	Local      bool
	Reason     Reason
}

// A Total is the sum of all topics with one root, including those that the node has forgotten.
type Total struct {
	// Root is one of the first MaxRoots roots that the node has seen, or "*" for all later ones.
	Root string
	Counters
	// Buffered is the memory of the logs in bytes.
	Buffered int64
}

// Stats returns the topics of this node, sorted by name.
func (h *Hub) Stats() []Stats { return nil }

// Totals returns the sums for each root, sorted by name. They suit metrics, because their number is
// limited and they never decrease.
func (h *Hub) Totals() []Total { return nil }
