// Package cluster runs a member of a private cluster. The members have certificates of the same CA,
// find each other, detect failures and call each other's ports.
//
// This program joins with a token from kith invite, offers a service, and calls it on any member:
//
//	n, err := cluster.Join(ctx, token, "pki") // keeps the key and the certificate in this directory
//	if err != nil {
//		return err
//	}
//	if err := n.Handle(8080, "upper", port.Request, handler); err != nil {
//		return err
//	}
//	if err := n.Start(); err != nil {
//		return err
//	}
//	defer n.Close()
//	if err := n.AwaitJoin(ctx); err != nil {
//		return err
//	}
//	reply, err := n.Service("upper").Request(ctx, []byte("hello"))
//
// A machine that has its certificate needs no [Join]: set the fields of a [Node], or read them with [FromJSON].
//
// A [Service] calls any member that offers a port, all of them, or the owner of a key. [Node.ConnectTo] calls one
// member, [Node.Listen] and [Node.Dial] carry protocols such as HTTP, and [Node.Topics] publishes and subscribes.
// Package [kith/control] lets the command kith operate the node, and [kith/cluster/clustertest] runs a cluster in
// a unit test.
//
// The build tag nosecp256k1 makes a program 0.55 MB smaller. It removes the keys of open
// networks, and with them RLPx; see package crypto.
package cluster

// A Node combines a p2p.Server, which opens sessions to other members on demand, with an
// mtls.Transport, a gossip.Gossip and a port.Mux. ConnectTo calls the Mux, which asks the Server for
// a session; the Server gets the member's addresses from the Gossip. Then the port.Client and the
// other member's Mux communicate directly. NAT traversal is in internal/traversal.
//
// The comment of Node lists its methods by purpose. The files, in the same order:
//
//	Lifecycle
//	node.go                 starts and closes a Node
//	shutdown.go             stops it without failed calls
//	config.go               reads configurations, with internal/config
//	config_unapplied.go     the settings that a Node cannot apply
//	profile.go              how quickly the cluster notices changes
//	protocols.go            which protocols run with a peer
//	state.go                keeps what the next start needs, with internal/statefile
//
//	Serving and calling
//	ports.go                offers ports, connects to them, and drains the node
//	conn.go                 ports as net.Listener and net.Conn
//	resume.go               how long connections wait for a member
//	find.go                 finds members by name
//	await.go                waits for a member that starts later
//	service.go              calls to any member that offers a service; kith/internal/balance chooses it
//	providers.go            keeps the list of those members
//	noprovider.go           explains why there is none
//	registry.go             keeps one Service for each name, and releases unused ones
//	attempt.go              connects to one of them, and waits while it is overloaded
//	inband.go               replies that report a failure, for kithgrpc
//	group.go                calls to all of them, or to one by name
//	owners.go               which of them owns a key
//	hostname.go             the names of services and the host names that Dial accepts
//	access.go               sets, lists and examines the access rules, with kith/internal/access
//	accesslog.go            the access log, with kith/internal/accesslog
//	isolation.go            whether the node is cut off, for operations on all members
//	topics.go               publish and subscribe
//
//	Membership
//	seeds.go                joins through seeds, finders and the members of the last start
//	members.go              lists and watches members and their metadata
//	duplicate.go            detects another process with the same certificate
//
//	Enrolment of new machines, with internal/enroll and internal/invite
//	guests.go               confines guests, and reports members that would not
//	invitations.go          creates, lists and cancels invitations at a signer
//	invitations_address.go  the addresses in their tokens
//	enroll.go               gets a certificate with an invitation
//	enroll_config.go        does the same for a configuration
//	enroll_slot.go          gives each process in a directory its own identity
//	enroll_errors.go        why that has failed
//	enroll_watch.go         notices that a running node has lost its identity
//	enroll_server.go        accepts new machines, and passes their requests on
//
//	Certificates, with internal/pki
//	certificate.go          loads the certificates, and replaces them while the node runs
//	renewal.go              renews them through a signer
//	revocation.go           distributes revocations
//	secrets.go              rejects keys that are passed as paths
//
//	Monitoring
//	status.go               the snapshot, and the answers of the probes
//	capacity.go             the limited resources that all peers share
//	problems.go             what is wrong, with internal/problem
//	history.go              the last events and samples
//	path.go                 whether a session is direct, and why not
//	callers.go              which members call a port
//	seedcheck.go            examines the seeds without joining
//	restarts.go             counts the restarts of scripts
//	deprecated.go           the methods that Status replaces
