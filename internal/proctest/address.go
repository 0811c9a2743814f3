package proctest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"testing"
)

// No system assigns these ports for port 0 or to outgoing connections: Linux begins at 32768, and macOS and Windows
// at 49152. They are also below Kith's default ports.
const firstPort, lastPort = 21000, 22999

// Address returns a loopback address whose port is free for TCP and UDP, and that no other test gets until t has
// finished. It is for a process that must know its address in advance, or that returns to it after a restart.
//
// The ports are used in pairs. A listener on the second one is the lock for the first, among all processes.
func Address(t testing.TB) string {
	t.Helper()
	var err error
	// A random start makes it unlikely that a node still dials the port because an earlier test has used it.
	const pairs = (lastPort - firstPort + 1) / 2
	start := rand.IntN(pairs)
	for i := range pairs {
		port := firstPort + (start+i)%pairs*2
		var lock net.Listener
		if lock, err = net.Listen("tcp", loopback(port+1)); err != nil {
			continue
		}
		t.Cleanup(func() { lock.Close() })
		if err = checkFree(loopback(port)); err == nil {
			return loopback(port)
		}
	}
	t.Fatalf("proctest: no port from %d to %d is free: %v", firstPort, lastPort, err)
	return ""
}

func loopback(port int) string { return fmt.Sprint("127.0.0.1:", port) }

func checkFree(address string) error {
	tcp, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	udp, err := net.ListenPacket("udp", address)
	if err == nil {
		err = udp.Close()
	}
	return errors.Join(err, tcp.Close())
}
