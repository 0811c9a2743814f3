// Package contract checks that a call means the same in all five interfaces: Go, kith run, P2PNat and Node in Node.js, and
// Python.
//
// TestContract runs each situation through each interface, with real processes. The slow situations, which have outages
// and restarts, need a flag:
//
//	KITH_INTEGRATION=1 go test ./test/contract
//	KITH_INTEGRATION=1 go test ./test/contract -run Contract/Python/handlers
//	KITH_INTEGRATION=1 go test ./test/contract -slow
//
// A situation is written once, in the file of its subject. If an interface differs on purpose, the situation has an
// exception for it. TestDifferences checks that the manual lists exactly these, and writes its table with -update.
//
// Each interface has a driver: a program that makes the calls that it is ordered to, and whose handlers do what their
// messages say. orders_test.go defines both. The drivers are in driver_test.go and testdata. program_test.go starts them,
// beside a second member in Go, the peer.
package contract
