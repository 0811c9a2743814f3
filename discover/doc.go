// Package discover finds nodes of open networks, and makes this node known to them. It implements
// discv4 and discv5 on one UDP socket.
//
//	srv := &p2p.Server{PrivateKey: key, ListenAddr: ":30303", Protocols: protocols}
//	srv.Discovery = []p2p.Discovery{discover.New(boot)}
//	if err := srv.Start(); err != nil {
//		return err
//	}
//	defer srv.Close()
//
// Create a [Discovery] with [New] and a few boot nodes, and set the Discovery field of a p2p.Server
// to it. Without a Server, call Start with the local node. Other nodes report the address at which
// they see this one, and the local node publishes it in its record. With Talk and HandleTalk, two
// nodes exchange requests of a custom protocol without connecting.
//
// # Attackers
//
//   - A node with addresses in many networks can take a part of the routing table. It cannot hide a node, insert
//     nodes that have not proved their address, or use another node's session.
//   - An attacker who forges source addresses cannot use this node to amplify traffic. It can make joining nodes
//     wait, and prevent the first discv5 handshake between two nodes that it knows.
//   - An eavesdropper sees which nodes this node knows and looks for with discv4. discv5 is encrypted.
//   - The nodes that report this node's address can make it announce a false one, if they are a majority and are in
//     several networks. They cannot replace a public address by a private one.
package discover

// The files in reading order:
//
//	discovery.go  the Discovery: its fields, Start and Close, and its statistics
//	settings.go   the defaults that it takes from a server
//	engine.go     runs a Discovery: its socket, its goroutines and its timer
//	boot.go       the first nodes to contact: boot nodes, and nodes stored before a restart
//	search.go     the search for any nodes, and when it slows down
//	lookup.go     finds and queries given nodes
//	talk.go       requests of custom protocols
//
// # From a packet to a reply
//
// The protocols are state machines without a clock, a socket or a goroutine, in four internal
// packages:
//
//	overlay  keeps the node connected to a network: checks the nodes in its table, and looks up more
//	table    the routing table (Kademlia), and the choice of the nodes that a lookup asks
//	v4, v5   the packets of the two protocols
//
// engine.read passes each packet to overlay.Loop.Receive, which offers it first to discv5, whose
// packets can be recognized with one AES block, and then to discv4, whose packets start with a
// hash. engine.do sends the replies after it has released the lock. source_linux.go chooses their
// source address.
//
// Each protocol has its own routing table, because few nodes implement both. To add a protocol,
// implement overlay.Protocol, and create it in newEngine.
