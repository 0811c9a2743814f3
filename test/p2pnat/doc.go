// Package p2pnat compares the two runtimes of the P2PNat API, kith run and the npm package.
//
// TestGenerated generates short programs from a seed, together with the output that docs/JAVASCRIPT.md promises. It runs
// each program in both runtimes against a member written in Go, which also cuts their sessions. To search with new seeds:
//
//	KITH_INTEGRATION=1 KITH_SEED=$RANDOM go test ./test/p2pnat -programs 500 -timeout 1h
//
// TestUpload checks the backpressure of connection.stream(), and logs the peak memory. To upload 1 GiB:
//
//	KITH_INTEGRATION=1 go test -v ./test/p2pnat -run Upload -upload 1024
//
// TestMatrix runs one service with all three modes in five variants: in Go, which is the control, and in both runtimes
// with plain and with openPid handlers. Each meets overload, a slow link, a pause, blocked and closed output, little CPU
// time, restarts and crashes, and its callers must fare no worse than those of the control. It needs Linux and root.
// Without -matrix, it runs only one scenario:
//
//	KITH_INTEGRATION=1 go test -v ./test/p2pnat -matrix -run Matrix
//	KITH_INTEGRATION=1 go test -v ./test/p2pnat -matrix -run Matrix/pause
//
// Add a scenario to scenarios_linux_test.go. matrix_linux_test.go compares the results, trial_linux_test.go runs one
// variant in a sandbox, callers_linux_test.go makes its calls, and process_linux_test.go controls its process. The
// service is in service_linux_test.go and testdata/service.js.
package p2pnat
