// Package p2p connects nodes and runs custom protocols between them.
//
//	greet := p2p.Protocol{Name: "greet", Version: 1, Length: 1}
//	greet.Run = func(peer *p2p.Peer, rw p2p.MsgReadWriter) error {
//		return p2p.Send(rw, 0, "hello, "+peer.Name())
//	}
//	srv := &p2p.Server{PrivateKey: key, ListenAddr: ":30303", Protocols: []p2p.Protocol{greet}}
//	if err := srv.Start(); err != nil {
//		return err
//	}
//	defer srv.Close()
//
// To start a node, give a [Server] a PrivateKey and your [Protocol]s, and call Start. The server
// calls Run of each protocol in a goroutine for every peer that shares it. [Send], [SendItems] and
// [Msg.Decode] carry values in RLP. [MsgPipe] and package p2ptest test a protocol without a
// network. ExampleServer is a complete program.
//
// With a PrivateKey the node joins an open network over RLPx, the transport of devp2p. For private
// clusters, package cluster uses another [Transport].
//
// A [Transport] connects two nodes, a [Discovery] finds nodes to dial, and a [Protocol] is what two
// peers exchange. Each can be replaced separately.
//
// Everything that a peer can make the server store is limited: peers and pending handshakes by
// fields of the Server, remembered addresses and failures by constants, messages and queues by the
// Transport. Errors name the limit.
//
// A Discovery can make the server dial any address that NetRestrict allows. A private address is
// dialled only if the source that has named it is local too, or if the target has no public address.
// A false address delays the connection to that node by minutes.
//
// While a protocol's Run does not read, its session stops reading too. A lost network is then noticed
// only by TCP, which may need a quarter of an hour.
//
// # Rare cases
//
// Server.Close first gives a port.Mux up to 1 s to exchange the confirmations of one-way messages.
//
// Messages have 20 s to arrive after a protocol's Run has returned nil. Meanwhile the peer keeps its slot, and Dial and
// Server.Close wait. An error, Disconnect, RemovePeer and the stop of a cluster's node cut that to 1 s. Close fails with
// [ErrUnconfirmed] if messages are unacknowledged, unless an error or a disconnect had ended their session. The
// acknowledgement may come from a TCP proxy on the way, so only a reply proves delivery.
//
// With a Mesh, a server without a free slot closes an unused session at once for a dial of its own. Static, trusted and
// RLPx peers keep their slots.
package p2p

// The files in reading order:
//
//	server.go     the Server: its fields, Start and Close
//	dial.go       Server.Dial; callers that want the same node share one dial
//	resolve.go    finds the address of a node that has none, or has moved
//	accept.go     inbound connections, limited in number; throttle.go limits them per address
//	admit.go      dialled and accepted connections: hello, duplicate connections
//	slots.go      all sessions of each node, and how they count against MaxPeers
//	relay.go      a second transport for nodes without a direct way, and the change between both
//	mesh.go       what differs with a Mesh; mesh_slots.go shares MaxPeers with its swarms,
//	              and mesh_unneeded.go finds the sessions that yield to others
//	attempt.go    lets the attempts of a cluster take turns, and finish late
//	peer.go       a connected Peer, its leases and its end
//	run.go        calls Run, and closes the protocol or the session afterwards
//	linger.go     lets the last messages of a Run arrive before the session closes
//	everyone.go   connects to all members for a protocol with Everyone
//	idle.go       disconnects idle peers, and the least useful ones to make room
//
// # Where a dial is retried
//
// Server.Dial tries once. After a failure it returns [ErrBackOff] for a while, which backoff.go
// computes. The server itself redials two kinds of nodes: static ones, to keep them connected, and
// with Policy [Fill] those that a Discovery finds, to fill free slots:
//
//	plan.go       decides which of them to dial and when to retry
//	autodial.go   carries out the plan; AddPeer and RemovePeer
//	discovery.go  takes nodes from each Discovery and filters them
//
// # Messages
//
// A [Session] queues each received message for its protocol's ReadMsg, and sends those of WriteMsg.
// Over RLPx, rlpx.go converts between the types of package rlpx and this one; no other file imports
// rlpx.
//
// The other files are:
//
//	config.go     checks the fields of a Server
//	transport.go  the interfaces that a transport implements; norlpx.go replaces RLPx with nosecp256k1
//	protocol.go   protocols, and which of them two peers share
//	msg.go        messages, and the interfaces that read and write them
//	pipe.go       a connection in memory, to test Run; pipe_peer.go has its Peer
//	address.go    the addresses of this node, and port mapping
//	events.go     Server.Events
//	info.go       statistics, and descriptions of the node and its peers; traffic.go counts bytes
//	misuse.go     warns of messages that a program can never send or decode
//	repeats.go    limits log messages about repeated events
//	errors.go     the errors, and the reasons for disconnecting
