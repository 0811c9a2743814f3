// Package mesh lets the nodes of an open network dial each other by their IDs, also from behind routers. It gives a
// [p2p.Server] with a PrivateKey the TLS 1.3, QUIC, relays, hole punching and roaming of a cluster, without a CA:
//
//	srv := &p2p.Server{PrivateKey: key, ListenAddr: ":0", Protocols: protocols,
//		Mesh: &mesh.Network{Relays: relays, Swarm: "my-app"}}
//	lease, err := srv.Dial(ctx, &node.Node{ID: id}) // after Start
//
// A relay is a public node with [Network.Serve]. A session begins through a relay, which cannot read it, and is
// replaced by a direct one if the routers allow that. Ports and topics continue. The Run of a custom protocol is
// called again for the new session, and the first one gets an error when the old session closes, so keep its state
// by *p2p.Peer and not by ID. No message is repeated; see [p2p.Protocol].
//
// A swarm is the set of nodes that have joined one name. Each is connected to a few of the others, so that all are
// connected through members, as the subscribers of a topic need to be.
//
// # The fields of the Server
//
// Start rejects DialConn, NoDial and NetRestrict, which relays would bypass, and a Version whose first number is not
// 0, which relays would reject. These fields mean more than usual:
//
//   - Admit: a relay that it rejects is still used, but runs none of the Protocols. At a relay, it decides which
//     nodes may use it.
//   - Protocols: a Run that returns disconnects the peer, as over RLPx, but not a session with a relay.
//   - Filter also selects the members of a swarm that are dialled. Only their IDs are known.
//   - MaxPeers does not count the relays. When it is reached, a new peer displaces an unneeded one, or else one of a
//     swarm that has no lease. At a relay it limits all sessions, none is displaced, and zero means 4096.
//   - IdleTimeout is how long a peer must have been silent to be unneeded. A dial of this node may displace the peers
//     of its earlier dials sooner, also when a relay has no circuit left. A peer is always needed if it is static,
//     trusted or leased, uses RLPx, shares a topic, or runs a custom protocol without [p2p.Protocol.InUse].
//   - MaxPendingPeers: zero means 1,024 accepted connections, except with RLPx at a node that is no relay.
//   - DialRatio reserves slots for the members of swarms that this node chooses.
//   - ListenAddr is also the UDP port of QUIC, so package discover derives another one from it. Without ListenAddr
//     a node can be dialled through its relays, but punches no holes.
//
// A cluster never accepts the certificate of a mesh, and a mesh never accepts one with a name or a CA.
//
// # Attackers with many keys
//
// Keys cost nothing, so a relay limits each address. An attacker can still do this:
//
//   - Fill a relay from several addresses, or use up the quota of an address that it shares with others.
//   - Flood a node with handshakes through its relays. That can keep other relayed callers out, but not direct ones.
//   - Take a node's slots, except those of static and trusted nodes, of peers with a lease, and of the peers that the
//     node has chosen in a swarm.
//   - Withhold messages in a swarm. Each node connects to the node with the next higher ID, and an attacker can
//     generate keys until it has that ID. If MaxPeers allows six peers for each swarm, a node also connects to random
//     nodes.
//   - Direct a few of a node's handshakes to a third party. Of the addresses that a peer announces, a node ignores
//     host names, link-local addresses, and private addresses outside its own networks. So two private subnets of
//     one office stay relayed.
package mesh

// The files in reading order:
//
//	network.go     Network, and how it is attached to a server
//	identity.go    the certificate that binds the key of TLS to that of the node
//	relays.go      which relays a node uses, and its sessions with them
//	wire.go        the messages of kith-mesh/1
//	link.go        that protocol on one session
//	directory.go   addresses and hole punching, for internal/traversal
//	rendezvous.go  at a relay: the members of the swarms
//	topology.go    decides to which members a node connects
//	swarm.go       Join and Leave; dials and dismisses those members
//	rlpx.go        RLPx on the same port
//	status.go      paths and counters
//	pace.go        limits how often a peer causes work
//
// The tests with simulated routers are in cluster/mesh*_test.go, beside that simulation.
