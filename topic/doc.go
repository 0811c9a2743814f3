// Package topic implements publish and subscribe without a broker, in clusters and in open networks.
//
// In a cluster, cluster.Node.Topics returns the [Hub]. In an open network, create one with the key of the
// p2p.Server, and add [Hub.Protocol] to its protocols.
//
//	sub, err := hub.Subscribe("orders.new")
//	…
//	for m, err := range sub.Messages(ctx) {
//		if err != nil {
//			return err // or, after a *topic.GapError, reload the state and continue
//		}
//		fmt.Println(m.Publisher, m.Seq, string(m.Data))
//	}
//
// Any node publishes with
//
//	err := hub.Publish(ctx, "orders.new", data)
//
// The example is a complete program.
//
// The root of a topic is the part before its first dot. A pattern is a topic, or a prefix followed by *.
//
// # Guarantees
//
// The messages of one generation of a publisher on one topic are a stream.
//
//  1. A subscription receives the messages of a stream once and in order. Streams have no order among
//     each other.
//  2. A message that is published after Subscribe has returned is delivered or covered by a gap, if the two
//     nodes get in contact while the publisher runs. Slightly earlier messages may arrive too. In an open
//     network, a node whose only sources have subscribed after it begins with a gap of unknown size.
//  3. After a network partition or the crash of a forwarder, a node continues at its position if a log
//     still has it: for 60 seconds, or Buffer bytes.
//  4. Loss is reported by a [GapError] at its place in the stream. If a member fails without closing its
//     streams, subscribers get a gap of unknown size when it restarts with the same ID, or 60 seconds after
//     its death. In an open network, only a later message reveals a loss.
//  5. A slow reader costs the others at most one second each time it falls behind, and no memory beyond the
//     log.
//  6. In a cluster, a member that [Hub.Allow] does not admit never receives the messages. Open networks have
//     no secrecy.
//
// Nothing is durable. An acknowledgement means that the node has a message, not that its program has
// handled it.
//
// # Speed
//
// With the defaults, a stream carries up to about 5 MB in each round trip, and reaches that rate within about 20 round
// trips. For more, raise the subscriber's Buffer and Budget by the same factor. A subscriber has room for about 900 new
// topics a second from all publishers together.
//
// # Many topics
//
// A member that publishes on more than 32 topics of one root, or on more than 64 roots, closes their streams a
// minute after the last message, and all nodes forget them. A topic may be used again, but its Seq may then begin
// again at 1. One gap of unknown size stands for all closed streams of a publisher that match a pattern.
package topic

// # From Publish to a subscriber
//
// Each node keeps the end of a stream in a bounded log, and every reader is a position in that log. Order,
// repair and gaps all follow from the position. In a cluster a node follows the publisher, which the session
// authenticates. In an open network it follows a neighbour, and batches are signed.
//
//	publisher or forwarder                       subscriber
//	log: [41 42][43][44 45 46]                   log: [41 42] <- each Subscription
//	            ^ sendStream                      recvStream
//	            <-- want(pattern) --------------
//	            --- open(stream, my clock) ---->
//	            <-- follow(position or time) ---
//	            --- start, data, data --------->
//	            <-- ack(position, credit) ------
//
// The machine makes the decisions and does no I/O; the Hub adds the lock, the clock and the goroutines.
// The files in reading order:
//
//	hub.go           the Hub: its fields, timers, dials and Close
//	publish.go       Publish, batches, and when it waits
//	subscription.go  Subscribe and Messages
//	names.go         valid topics and patterns
//	access.go        follows the access rules
//	machine.go       streams and timers
//	sweep.go         the timeouts of streams, and when they are forgotten
//	log.go           logs, cursors, Buffer and Budget
//	session.go       the reader and the writer of a session; signatures and Validate
//	link.go          the state of a session; patterns
//	sendstream.go    the sending side of a stream
//	recvstream.go    the receiving side: start, gaps and credit
//	flush.go         acknowledgements
//	casualty.go      clusters: subscribers that died before they had confirmed
//	members.go       clusters: which members to dial, and failed publishers
//	retire.go        clusters: when a publisher closes an idle stream
//	room.go          clusters: how finished streams make room near maxStreams
//	sentinel.go      clusters: which idle streams stay open
//	checkpoint.go    clusters: where a closed stream continues
//	tombstone.go     clusters: the gap for closed streams that a member has missed
//	overlap.go       finds topics on which light members miss each other
//	route.go         open networks: announcements and the choice of sources
//	wire.go          the records; docs/internals/WIRE.md specifies them
//	wiring.go        what package cluster needs of a Hub
//	stats.go         the counters of each topic
//	errors.go        errors and gaps
