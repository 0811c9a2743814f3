//go:build unix

package locate

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"kith/control/internal/admin"
)

// busySocket returns a socket in Dir that takes no connections. One that does not listen refuses them on every
// system, as macOS does with a full queue.
func busySocket(t *testing.T, listens bool) (path string, fd int) {
	t.Helper()
	t.Chdir(t.TempDir())
	t.Setenv("XDG_RUNTIME_DIR", "run") // short enough for the path of a socket
	path = filepath.Join(Dir(), "a.sock")
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err := errors.Join(err, makeDir(path), syscall.Bind(fd, &syscall.SockaddrUnix{Name: path})); err != nil {
		t.Fatal(err)
	}
	if !listens {
		return path, fd
	}
	if err := syscall.Listen(fd, 1); err != nil {
		t.Fatal(err)
	}
	for {
		c, err := net.Dial("unix", path)
		if err != nil {
			return path, fd
		}
		t.Cleanup(func() { c.Close() })
	}
}

func TestDial_WaitsForRoomInTheQueue(t *testing.T) {
	for _, listens := range []bool{true, false} {
		path, fd := busySocket(t, listens)
		defer syscall.Close(fd)
		synctest.Test(t, func(t *testing.T) {
			if _, err := admin.Dial(t.Context(), path); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("listens %t: dial while the queue stays full = %v, want a timeout", listens, err)
			}
			room := make(chan error, 1)
			time.AfterFunc(10*time.Second, func() { room <- syscall.Listen(fd, 100) })
			c, err := admin.Dial(t.Context(), path)
			if err := errors.Join(err, <-room); err != nil {
				t.Fatalf("listens %t: %v", listens, err)
			}
			c.Close()
		})
	}
}

func TestRemoveStale_KeepsBusySocket(t *testing.T) {
	for _, listens := range []bool{true, false} {
		path, fd := busySocket(t, listens)
		removeStale()
		if _, err := os.Stat(path); err != nil {
			t.Errorf("listens %t: a busy socket was removed: %v", listens, err)
		}
		syscall.Close(fd)
		removeStale()
		if _, err := os.Stat(path); err == nil {
			t.Errorf("listens %t: a closed socket was kept", listens)
		}
	}
}
