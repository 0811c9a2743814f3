package mtls

import (
	"net"
	"syscall"
	"testing"
	"unsafe"
)

// A node can start although the system has given its port to an outgoing connection of another node.
func TestSystem_ListenAtPortOfConnection(t *testing.T) {
	cfg, err := newWorld(t).transport("a").config()
	if err != nil {
		t.Fatal(err)
	}
	seed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer seed.Close()
	for range 20 { // a connection of another program may have the same port
		var conn net.Conn
		if conn, err = cfg.network.DialContext(t.Context(), "tcp", seed.Addr().String()); err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		var l net.Listener
		if l, err = cfg.network.Listen(t.Context(), "tcp", conn.LocalAddr().String()); err == nil {
			l.Close()
			return
		}
	}
	t.Error(err)
}

// The peer reads nothing, and the socket stops accepting data long before its buffer is full.
func TestTCPCarrier_LimitsUnsent(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	conn, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	c := newTCPCarrier(conn, true, nil)
	for b := make([]byte, 1024); c.raw.tryWrite(b) > 0; {
	}
	const countUnsent = 0x894b // SIOCOUTQNSD
	var unsent int32
	var errno syscall.Errno
	err = rawTCP(conn).Control(func(fd uintptr) {
		_, _, errno = syscall.Syscall(syscall.SYS_IOCTL, fd, countUnsent, uintptr(unsafe.Pointer(&unsent)))
	})
	if err != nil || errno != 0 {
		t.Fatal(err, errno)
	}
	if most := int32(maxUnsent + 64<<10); unsent > most { // Linux checks the limit when it begins a segment
		t.Errorf("%d bytes wait in the socket, want at most %d", unsent, most)
	}
}
