//go:build unix

package tunnel

import (
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"kith/internal/endpoint"
)

func listenAt(t *testing.T, at endpoint.Local) *Listener {
	t.Helper()
	ln, err := ListenAt(t.Context(), at, func(err error) { t.Errorf("the listener reports %v", err) })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	return ln
}

// unixPair returns both ends of a connection.
func unixPair(t *testing.T) (a, b *net.UnixConn) {
	t.Helper()
	t.Chdir(t.TempDir())
	ln := listenAt(t, endpoint.Local{Path: "pair"})
	dialled, accepted := through(t, ln.Addr(), ln)
	return dialled.(*net.UnixConn), accepted.(*socket).systemConn.(*net.UnixConn)
}

// through opens a connection that ln has to accept.
func through(t *testing.T, at net.Addr, ln *Listener) (dialled, accepted net.Conn) {
	t.Helper()
	dialled, err := net.Dial(at.Network(), at.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { dialled.Close() })
	if accepted, err = ln.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { accepted.Close() })
	return dialled, accepted
}

func TestListenAt_Unix(t *testing.T) {
	t.Chdir(t.TempDir())
	defer syscall.Umask(syscall.Umask(0))
	at := endpoint.Local{Path: "@db"} // not an abstract socket
	first := listenAt(t, at)
	if info, err := os.Stat(at.Path); err != nil || info.Mode() != os.ModeSocket|0o600 {
		t.Fatalf("the file is %v, %v, want a socket with mode 0600", info, err)
	}
	if _, err := ListenAt(t.Context(), at, nil); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("ListenAt of a socket in use = %v, want EADDRINUSE", err)
	}
	if err := os.Rename(at.Path, "abandoned"); err != nil {
		t.Fatal(err)
	}
	second := listenAt(t, at)
	first.Close()
	through(t, second.Addr(), second) // Close has left the file of the other listener
	if err := second.Close(); err != nil || !errors.Is(os.Remove(at.Path), os.ErrNotExist) {
		t.Errorf("Close = %v, and has to remove the file", err)
	}
	listenAt(t, endpoint.Local{Path: "abandoned"})
	for path, want := range map[string]string{".": "not a socket", "missing/db": "no such file", strings.Repeat("x", 200): "has 200 bytes"} {
		if _, err := ListenAt(t.Context(), endpoint.Local{Path: path}, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("ListenAt(%q) = %v, want %q", path, err, want)
		}
	}
}

func TestPass(t *testing.T) {
	command, node := unixPair(t)
	for _, at := range []endpoint.Local{{Host: "localhost"}, {Path: "db"}} {
		own := listenAt(t, at)
		for range 2 { // the second time is after a restart of the node
			err := own.Pass(command, func() error {
				received, err := Receive(node, own.report)
				if err != nil {
					return err
				}
				for _, s := range own.sockets {
					through(t, s.Addr(), received)
				}
				return received.Close()
			})
			if err != nil {
				t.Fatal(err)
			}
			for _, s := range own.sockets {
				through(t, s.Addr(), own)
			}
		}
	}
	if _, err := command.Write([]byte{0}); err != nil {
		t.Fatal(err)
	}
	if _, err := Receive(node, nil); err == nil {
		t.Error("Receive has succeeded without a descriptor")
	}
}

// The service has closed its direction, so only the wait for it can notice the loss.
func TestJoin_UnixServiceLeavesDataUnread(t *testing.T) {
	for _, reads := range []bool{true, runtime.GOOS != "linux"} {
		local, service := unixPair(t)
		command, node := pipe()
		joined := make(chan error, 1)
		go func() { joined <- Join(t.Context(), node, local) }()
		_ = service.CloseWrite()
		_, _ = io.ReadAll(command)
		_, _ = command.Write([]byte("ab"))
		_ = command.CloseWrite()
		if _, _ = service.Read(make([]byte, 1)); reads {
			_, _ = io.ReadAll(service)
		}
		service.Close()
		if err, waited := command.Wait(t.Context()), <-joined; (err == nil) != reads || (waited == nil) != reads {
			t.Errorf("the service reads everything: %v, but Wait = %v and Join = %v", reads, err, waited)
		}
		command.Close()
	}
}
