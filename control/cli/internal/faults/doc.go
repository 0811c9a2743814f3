// Package faults tests that the commands that move data never report success after a failure.
//
// Each round starts two nodes and transfers random data with one command. When a seeded number of bytes has
// passed, the test holds the transfer and injects one fault: it kills a process, resets a connection, fills the
// disk or changes the source. The command may then fail or recover, but:
//
//   - it exits with 0, and a program at the end of a tunnel sees a normal end, only if the data is complete;
//   - if it fails, it prints a message;
//   - a file under its final name is never partial;
//   - after the fault has been repaired, the same transfer succeeds.
//
// The test runs a short series, and 1,000 rounds if KITH_LONG is set. With -v it prints how many faults have
// hit. Flags select another series, one of its rounds, or another build of the command:
//
//	export KITH_INTEGRATION=1
//	go test -v ./control/cli/internal/faults -timeout 1h -rounds 1000 -seed 7
//	go test -v ./control/cli/internal/faults -rounds 1000 -seed 7 -run 'Faults/^412,'
//	go test -v ./control/cli/internal/faults -kith /usr/bin/kith
//
// kith send receives no reply, so its message may be lost if the receiver fails after it has arrived at the node.
// Even then, the program must not receive a part of it.
//
// series_test.go plans the rounds and round_test.go runs one, with the processes of process_test.go.
// trigger_test.go counts the bytes, and faults_test.go has the faults. copy_test.go, tunnel_test.go,
// message_test.go and topic_test.go have the transfers. The test needs Linux, and root for full disks.
package faults
