// Package cluster runs a member of a private cluster. The members have certificates of the same CA,
// find each other, detect failures and call each other's ports.
//
// To join a cluster, set the fields of a [Node], or read them with [FromJSON], and call Start.
// [Node.Handle] offers a port, and [Node.ConnectTo] connects to that of another member.
// ExampleNode is a complete program. A [Service] calls any member that offers a port, all of them, or
// the owner of a key. Package clustertest runs a cluster in a unit test.
//
// A Node combines a p2p.Server, which opens sessions to other members on demand, with an
// mtls.Transport, a gossip.Gossip and a port.Mux. ConnectTo calls the Mux, which asks the Server for
// a session; the Server gets the member's addresses from the Gossip. Then the port.Client and the
// other member's Mux communicate directly.
//
// The comment of Node lists its methods by purpose. The files, in the same order:
//
//	Lifecycle
//	node.go          starts and closes a Node
//	shutdown.go      stops it without failed calls
//	config.go        reads configurations, with internal/config
//	profile.go       how quickly the cluster notices changes
//	protocols.go     which protocols run with a peer
//	state.go         keeps what the next start needs, with internal/statefile
//
//	Serving and calling
//	ports.go         offers ports, connects to them, and drains the node
//	conn.go          ports as net.Listener and net.Conn
//	resume.go        how long connections wait for a member
//	find.go          finds members by name
//	service.go       load balancing between the members that offer a service
//	group.go         calls to all of them, or to one by name
//	owners.go        which of them owns a key
//	topics.go        publish and subscribe
//
//	Membership
//	join.go          finds the first members
//	invitations.go   creates, lists and cancels invitations at a signer
//	tokenaddress.go  the addresses in their tokens
//	joins.go         accepts new machines, and passes their requests on
//	joiner.go        gets a certificate with an invitation
//	joinerror.go     why that has failed
//	configjoin.go    does the same for a configuration
//	members.go       lists and watches members and their metadata
//	duplicate.go     detects another process with the same certificate
//
//	NAT traversal
//	address.go       finds the addresses at which members can dial this node
//	roam.go          notices a new address or the end of a sleep
//	nat.go           maps the port on the router
//	reach.go         decides whether the node relays or needs relays
//	relay.go         hole punching, and sessions through relays
//
//	Certificates, with internal/pki
//	certificate.go   loads the certificates, and replaces them while the node runs
//	renewal.go       renews them through a signer
//	revocation.go    distributes revocations
//	secrets.go       rejects keys that are passed as paths
//
//	Monitoring
//	status.go        the snapshot, and the answers of the probes
//	problems.go      what is wrong, with internal/problem
//	history.go       the last events and samples
//	path.go          whether a session is direct, and why not
//	callers.go       which members call a port
//	seedcheck.go     examines the seeds without joining
//	restarts.go      counts the restarts of scripts
//	deprecated.go    the methods that Status replaces
//
// The build tag nosecp256k1 makes a program 0.55 MB smaller. It removes the keys of open
// networks, and with them RLPx; see package crypto.
package cluster
