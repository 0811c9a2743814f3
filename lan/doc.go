// Package lan finds nodes on the same machine and its local networks, without any other node. Each
// node announces itself by multicast DNS (RFC 6762) as a service of the type _kith._tcp (RFC 6763).
//
//	srv := &p2p.Server{PrivateKey: key, ListenAddr: ":30303", Protocols: protocols}
//	srv.Discovery = []p2p.Discovery{&lan.Discovery{}}
//	if err := srv.Start(); err != nil {
//		return err
//	}
//	defer srv.Close()
//
// Add a [Discovery] to p2p.Server.Discovery; its zero value is ready to use. Members of a private
// cluster set Discovery.Cluster and add the Discovery to cluster.Node.Finders. Other programs can
// list the nodes too: avahi-browse -r _kith._tcp, or dns-sd -B _kith._tcp.
//
// Messages reach only the machines on the same link, and those behind routers that repeat them. Any
// of these machines can send false ones. A Discovery therefore accepts a node of an open network
// only with its signed record, and dials it
//
//   - at the address from which its announcement came, if the announcement contains this address
//   - otherwise, because a router has repeated the announcement, at the private addresses that it
//     contains, but never at one on the Internet.
//
// A false announcement can thus have machines in private networks dialled, once a minute for each
// of at most 256 nodes. The node that answers must prove its identity, and repeated announcements
// never replace an address at which the node was announced directly. Every machine on the link can also
// read this node's record, and fill its list of nodes.
//
// Other programs on the same machine may use multicast DNS too. If one of them does not share the
// port, nodes are found by a query each minute.
package lan

// The files in reading order:
//
//	discovery.go  Discovery and its goroutines
//	mdns.go       decides when to send, and remembers the nodes found; has no clock and no socket
//	message.go    the format of the messages
//	link.go       our networks
//	socket.go     multicast sockets; socket_linux.go and socket_other.go open them
