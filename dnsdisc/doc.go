// Package dnsdisc finds nodes of open networks in lists published in DNS, and creates such lists
// (EIP-1459).
//
//	srv := &p2p.Server{PrivateKey: key, ListenAddr: ":30303", Protocols: protocols}
//	srv.Discovery = []p2p.Discovery{dnsdisc.New("enrtree://KEY@nodes.example.org")}
//	if err := srv.Start(); err != nil {
//		return err
//	}
//	defer srv.Close()
//
// To find nodes, add the result of [New] to p2p.Server.Discovery. To publish a list, call
// [List.Zone], sign the [Zone] and copy its records to a DNS server.
//
// A list is a tree of TXT records below a domain. Its URL, enrtree://KEY@DOMAIN, has the public key
// that signs the root. Every other record is named after the hash of its text, so a DNS server can
// withhold nodes but not forge any. It can also answer slowly, and give an old list to a node that has
// just started. Lists are numbered, so a running node does not go back to an older one. The owner of a
// list can name any nodes and link to any lists, but cannot keep a node from reading other lists.
package dnsdisc

// The files in reading order:
//
//	discovery.go  Discovery, which looks up names while a caller waits for nodes
//	resolve.go    Discovery.Resolve, which reads lists until it meets a node
//	walk.go       decides which name to look up next; does no I/O and has no clock
//	tree.go       the format of URLs and records
//	fetch.go      Discovery.Fetch, which downloads a whole list
//	zone.go       creates, signs and verifies lists, and finds them among other records
//	zonefile.go   the syntax of zone files
