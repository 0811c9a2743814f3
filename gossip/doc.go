// Package gossip maintains the list of members of a cluster.
//
// Set the fields of a [Gossip], add its Protocol to the Protocols of a p2p.Server and the Gossip
// itself to the server's Discovery, and start the server:
//
//	g := &gossip.Gossip{Key: key, Generation: srv.Epoch, Dialer: srv, Seeds: []string{"pub:24080"}}
//	srv.Policy = p2p.OnDemand
//	srv.Protocols = []p2p.Protocol{g.Protocol()}
//	srv.Discovery = []p2p.Discovery{g}
//	if err := srv.Start(); err != nil {
//		return err
//	}
//	for members := range g.Watch(ctx) {
//		fmt.Println(len(members), "members")
//	}
//
// [Gossip.Members], [Gossip.Watch] and [Gossip.Events] report the members and whether they are suspect
// or dead, and the server can dial them by id. Nothing is written to disk. The example is a complete
// program.
package gossip

// This package runs internal/machine, a state machine without a clock or a socket, which has the
// rules. Gossip.run passes the messages of a peer to the machine. The machine returns the messages
// to send, each of which waits in its receiver's outbox until a goroutine has sent it, after
// opening a session if there is none.
//
// The files in reading order:
//
//	gossip.go     the Gossip: its fields, Start and Close, and what this node publishes about itself
//	room.go       whether a further port fits into that record
//	invite.go     publishes that this node accepts joins
//	health.go     publishes the problems and the untried ports of this node
//	members.go    the members, as a list and as nodes to dial
//	leafcache.go  their most recently parsed certificates
//	summary.go    the counts and the notable members, for health checks
//	live.go       whether the loop of this node still runs
//	delta.go      only what has changed, for large clusters
//	events.go     the events; text.go puts them into words
//	reach.go      how members are reached, and requests to be dialled
//	observers.go  asks the observers of a member for their view of it
//	engine.go     runs the machine: time, addresses and certificates that change
//	peers.go      sessions and outboxes
//	superseded.go whose report of a newer generation stops this node
//	seeds.go      joins the cluster through seeds
//	joinerror.go  why this node has not joined
//	notary.go     signs, and verifies signatures and certificates
//
// These run internal/feeds, the rules for light members:
//
//	fleet.go        their counts and their hosts
//	view.go         adds them to the members of the machine
//	feed.go         the protocol and its sessions
//	feed_verify.go  verifies the members of feeds
//	feed_follow.go  asks a host for its feed
//	light.go        how a light member finds its host
//	light_pause.go  how long it waits between its attempts

// Every full member knows all others. By extrapolation, a node that joins 10,000 members would receive 2.7 MB and verify
// signatures for 2 s, and a rolling restart would cost each member 31 MB. A member that calls all others would need
// 1.5 GB for its sessions. That size needs light members, and forwarding trees for topics, which Kith does not have.
