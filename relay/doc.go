// Package relay carries connections between two nodes through a third one, for nodes that cannot
// dial each other.
//
// Add the Protocol of a [Relay] to the p2p.Server of each node. If a node R has sessions with A and
// B, A calls Dial with the ids of R and B, B calls Accept, and both get a net.Conn: a circuit.
//
//	conn, err := a.Dial(ctx, idOfR, idOfB) // on A
//
//	conn, err := b.Accept() // on B
//
// The program on R does nothing for that. A relay never dials a node for a circuit, and a circuit does
// not run through a second relay. The example is a complete program.
//
// A relay is not trusted: it could read and change what a circuit carries. Members of a cluster run
// mutual TLS inside, as over TCP, so the relay learns only which nodes communicate, when and how
// much.
package relay

// The files in reading order:
//
//	relay.go       Relay: Dial, Accept and Close
//	forward.go     at the relay: which circuits it accepts, and their statistics
//	address.go     at the relay of an open network: what the nodes of an IP address use together
//	rate.go        at such a relay: data waits for the rate of its address and for the total rate
//	conn.go        the ends of a circuit
//	leg.go         the part of a circuit on one session, at its ends and at the relay alike
//	link.go        a session: receives messages, and decides what is sent next
//	roundrobin.go  nodes and their circuits take turns
//	queue.go       the bytes that wait to be sent or read
//	frame.go       the messages; docs/internals/WIRE.md follows a circuit
//	errors.go      why a circuit is rejected or closed
//
// # Flow control
//
// Data waits at each node until the next one has room for it. Three rules decide how much, all for
// each session separately, so the relay adapts to two different links:
//
//	window.go    what a peer may send on a circuit, and so the memory that it can occupy here. All
//	             windows share a budget
//	inflight.go  what is on its way to a peer on all circuits together, so that the link does not
//	             delay this node's own messages
//	meter.go     measures what a link carries, for both
//
// No goroutine belongs to a circuit: the sessions call this package when messages have arrived and when
// there is room to send, and timers when a rate allows more.
