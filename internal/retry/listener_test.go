package retry

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// A failingListener never accepts a connection.
type failingListener struct {
	net.Listener
	attempts int
}

func (*failingListener) Addr() net.Addr { return &net.TCPAddr{Port: 7} }

func (l *failingListener) Accept() (net.Conn, error) {
	l.attempts++
	return nil, &net.OpError{Op: "accept", Err: []error{syscall.EMFILE, syscall.ENOBUFS}[l.attempts%2]}
}

func TestListener_LastingErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const seconds = 119 * 60
		ctx, cancel := context.WithTimeout(t.Context(), seconds*time.Second)
		defer cancel()
		var log strings.Builder
		failing := new(failingListener)
		if _, err := Listener(ctx, failing, slog.New(slog.NewTextHandler(&log, nil))).Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("Accept = %v, want net.ErrClosed", err)
		}
		if failing.attempts < seconds || failing.attempts > seconds+10 {
			t.Errorf("%d attempts in %d s, want about one per second", failing.attempts, seconds)
		}
		for _, warning := range []string{"raise the limit", "trying again"} {
			if n := strings.Count(log.String(), warning); n != 2 {
				t.Errorf("the log has %q %d times, want once per hour:\n%s", warning, n, &log)
			}
		}
	})
}
