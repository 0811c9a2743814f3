// Package interop tests Kith against other implementations of devp2p with real processes and
// sockets: the p2p package of go-ethereum, @ethereumjs/devp2p and, for discv5, @chainsafe/discv5.
//
// Run go test in this directory. It needs node and npm, and first installs the packages in
// js/package-lock.json.
//
// The tests control nodes by messages on standard input and output:
//
// - cmd/kithnode, cmd/gethnode and js/node.js connect to peers and exchange messages (package
// puppet).
// - cmd/kithscout, cmd/gethscout and js/scout.js find other nodes (package scout).
//
// Malformed messages are sent by a rawPeer, which uses rlpx.Conn of geth. The devp2p tool of geth
// runs its own conformance tests against Kith.
//
// The directory porting compares the two Go APIs within one process.
package interop
