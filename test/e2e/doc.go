// Package e2e tests the command and the libraries with real processes, certificates and sockets.
//
// A test starts the command, or this test binary in one of the roles in main_test.go. child_test.go
// controls such a process, peer_test.go starts nodes with ports only, and member_test.go starts
// members with "kith up".
//
// Most tests belong to the integration tier; the others need only this binary and 127.0.0.1. A test that waits fails
// at once if one of its processes has exited, unless it has called kill, exit or mayExit for that process.
//
// Tests that disconnect machines or drop packets run each process in its own network namespace
// (lab_test.go). Without Linux, root, ip, nft and nsenter, and miniupnpd for tests with a router,
// they are skipped. A namespace is removed when its process exits, so nothing remains after an interrupted run.
package e2e
