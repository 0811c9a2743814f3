package sockets

import (
	"net"
	"syscall"
	"testing"
	"time"
)

func listen(t *testing.T, network, address string) net.Listener {
	t.Helper()
	ln, err := net.Listen(network, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	return ln
}

func wantListens(t *testing.T, address string, want bool) {
	t.Helper()
	if got := Listens(t.Context(), address); got != want {
		t.Errorf("Listens(%q) = %v, want %v", address, got, want)
	}
}

func control(t *testing.T, ln net.Listener, f func(fd uintptr)) {
	t.Helper()
	raw, err := ln.(syscall.Conn).SyscallConn()
	if err == nil {
		err = raw.Control(f)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func wantNoConnection(t *testing.T, ln net.Listener) {
	t.Helper()
	control(t, ln, func(fd uintptr) {
		if _, _, err := syscall.Accept(int(fd)); err != syscall.EAGAIN {
			t.Errorf("Accept = %v, want no connection", err)
		}
	})
}

func TestListens_TCP(t *testing.T) {
	for bound, hosts := range map[string]map[string]bool{
		"127.0.0.1:0": {"127.0.0.1": true, "localhost": true, "": true, "127.0.0.9": false},
		":0":          {"127.0.0.1": true, "127.0.0.9": true, "198.51.100.77": false},
	} {
		ln := listen(t, "tcp", bound)
		_, port, _ := net.SplitHostPort(ln.Addr().String())
		for host, want := range hosts {
			wantListens(t, net.JoinHostPort(host, port), want)
		}
		wantNoConnection(t, ln)
	}
}

func TestListens_FullBacklog(t *testing.T) {
	ln := listen(t, "tcp", "127.0.0.1:0")
	control(t, ln, func(fd uintptr) { syscall.Listen(int(fd), 0) })
	address := ln.Addr().String()
	wantListens(t, address, true)
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for began := time.Now(); Listens(t.Context(), address); { // Dial can return before the last ACK has arrived
		if time.Since(began) > time.Minute {
			t.Fatal("a listener that takes no connection is reported")
		}
	}
}

func TestListens_Unix(t *testing.T) {
	t.Chdir(t.TempDir())
	wantListens(t, "unix:s.sock", false)
	ln := listen(t, "unix", "s.sock")
	wantListens(t, "unix:s.sock", true)
	wantNoConnection(t, ln)
	ln.(*net.UnixListener).SetUnlinkOnClose(false)
	ln.Close()
	wantListens(t, "unix:s.sock", false)
}

func TestAbsent(t *testing.T) {
	t.Chdir(t.TempDir())
	ln, local := listen(t, "tcp", "127.0.0.1:0"), listen(t, "unix", "up.sock")
	stale := listen(t, "unix", "stale.sock").(*net.UnixListener)
	stale.SetUnlinkOnClose(false)
	stale.Close()
	_, port, _ := net.SplitHostPort(ln.Addr().String())
	for address, want := range map[string]bool{
		"127.0.0.1:" + port: false, "localhost:" + port: false, "0.0.0.0:" + port: false, "127.0.0.9:" + port: true,
		"unix:up.sock": false, "unix:stale.sock": true, "unix:missing.sock": true,
		"db.invalid:" + port: false, // the system cannot know
	} {
		if got := Absent(address); got != want {
			t.Errorf("Absent(%q) = %v, want %v", address, got, want)
		}
	}
	wantNoConnection(t, ln)
	wantNoConnection(t, local)
}
