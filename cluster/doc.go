// Package cluster runs a member of a private cluster. The members have certificates of the same CA,
// find each other, detect failures and call each other's ports.
//
// To join a cluster, set the fields of a [Node], or read them with [FromJSON], and call Start.
// [Node.Handle] offers a port, and [Node.ConnectTo] connects to that of another member.
// ExampleNode is a complete program.
//
// A Node combines a p2p.Server, which opens sessions to other members on demand, with an
// mtls.Transport, a gossip.Gossip and a port.Mux. ConnectTo calls the Mux, which asks the Server for
// a session; the Server gets the member's addresses from the Gossip. Then the port.Client and the
// other member's Mux communicate directly.
//
// The files in reading order: node.go starts and closes a Node; ports.go and members.go have its
// other methods; protocols.go decides which protocols run with a peer; find.go finds members by
// name; join.go finds the first members; state.go keeps what the next start needs; address.go finds
// out how other members reach this node; certificate.go replaces certificates while the node runs;
// revocation.go distributes the list of revoked certificates; duplicate.go detects another node
// with the same certificate; config.go reads configurations with cluster/internal/config.
//
// The build tag nosecp256k1 makes a program 0.8 MB smaller. It removes RLPx and the keys of open
// networks; see package crypto.
package cluster
