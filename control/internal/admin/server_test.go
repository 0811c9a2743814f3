package admin_test

import (
	"bufio"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"kith/control/internal/admin/admintest"
	"kith/control/internal/programs"
)

type chanListener struct {
	conns chan net.Conn
	done  chan struct{}
}

func (l chanListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l chanListener) Close() error {
	select {
	case <-l.done:
	default:
		close(l.done)
	}
	return nil
}

func (l chanListener) Addr() net.Addr { return &net.UnixAddr{Name: "test", Net: "unix"} }

func TestServer_CloseWithUnusedConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := chanListener{make(chan net.Conn), make(chan struct{})}
		s := &programs.Server{Backend: admintest.New("a"), Listener: admintest.InMemory(l)}
		s.Start()
		ours, theirs := net.Pipe()
		defer ours.Close()
		l.conns <- theirs
		synctest.Wait()
		start := time.Now()
		s.Close()
		if took := time.Since(start); took > 100*time.Millisecond { // virtual time
			t.Errorf("Close took %v", took)
		}
	})
}

// A failingListener fails a number of times before it accepts connections.
type failingListener struct {
	chanListener
	failures int
}

func (l *failingListener) Accept() (net.Conn, error) {
	if l.failures--; l.failures >= 0 {
		return nil, &net.OpError{Op: "accept", Err: syscall.ENOBUFS}
	}
	return l.chanListener.Accept()
}

// request sends a request through l and returns the status of the answer.
func (l chanListener) request(t *testing.T, line string) int {
	t.Helper()
	ours, theirs := net.Pipe()
	defer ours.Close()
	l.conns <- theirs
	if _, err := io.WriteString(ours, line+" HTTP/1.1\r\nHost: kith\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	answer, err := http.ReadResponse(bufio.NewReader(ours), nil)
	if err != nil {
		t.Fatal(err)
	}
	return answer.StatusCode
}

func TestServer_SurvivesAcceptErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		l := &failingListener{chanListener{make(chan net.Conn), make(chan struct{})}, 100}
		s := &programs.Server{Backend: admintest.New("a"), Listener: admintest.InMemory(l), Logger: slog.New(slog.NewTextHandler(&log, nil))}
		s.Start()
		defer s.Close()
		if got := l.request(t, "GET /v1/status"); got != http.StatusOK {
			t.Errorf("status = %d, want 200", got)
		}
		if n := strings.Count(log.String(), "cannot accept connections"); n != 1 {
			t.Errorf("the log has %d warnings, want 1:\n%s", n, &log)
		}
	})
}
