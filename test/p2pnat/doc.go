// Package p2pnat compares the two runtimes of the P2PNat API, kith run and the npm package.
//
// Its test generates short programs from a seed, together with the output that docs/JAVASCRIPT.md promises. It runs
// each program in both runtimes against a member written in Go. To search with new seeds:
//
//	KITH_INTEGRATION=1 KITH_SEED=$RANDOM go test ./test/p2pnat -programs 500 -timeout 1h
package p2pnat
