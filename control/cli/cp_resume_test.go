package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/control/internal/exit"
	"kith/control/internal/files"
	"kith/control/internal/tunnel"
	"kith/port"
)

// A dyingConn is the end of a member that dies after it has written some bytes.
type dyingConn struct {
	net.Conn
	left int
}

func (c *dyingConn) Write(b []byte) (int, error) {
	if c.left -= len(b); c.left < 0 {
		return 0, errors.Join(io.ErrClosedPipe, c.Close())
	}
	return c.Conn.Write(b)
}

func (c *dyingConn) CloseWrite() error { return c.Close() }

func TestCopyPatiently(t *testing.T) {
	const size, forever = 1 << 20, 1000 * time.Hour
	unreachable := exit.Errorf(exit.Timeout, "", "unreachable")
	for name, test := range map[string]struct {
		dies    int           // after this many bytes of each connection
		away    time.Duration // after each death
		why     error
		output  bool
		timeout time.Duration
		took    time.Duration
		want    string
	}{
		"reboot":             {size * 3 / 4, 9 * time.Minute, unreachable, false, 10 * time.Minute, 9 * time.Minute, ""},
		"two reboots":        {size / 2, 9 * time.Minute, unreachable, false, 10 * time.Minute, 18 * time.Minute, ""},
		"never returns":      {size / 2, forever, unreachable, false, 10 * time.Minute, 10 * time.Minute, "gave up after 10m0s: unreachable"},
		"stops slowly":       {size * 3 / 4, 9 * time.Second, exit.With(port.ErrDraining, exit.Refused, ""), false, time.Minute, 9 * time.Second, ""},
		"access withdrawn":   {size / 2, forever, exit.With(port.ErrNotAllowed, exit.Refused, ""), false, time.Minute, retryPause, "not allowed"},
		"busy":               {-1, forever, exit.With(port.ErrBusy, exit.Refused, ""), false, time.Minute, beginTimeout, "busy"},
		"no timeout":         {size / 2, forever, unreachable, false, 0, 0, "interrupted"},
		"standard output":    {size / 2, 0, nil, true, time.Minute, 0, "interrupted"},
		"no progress":        {1000, 0, nil, false, time.Minute, time.Minute, "gave up"},
		"not a file server":  {0, 0, nil, false, time.Minute, beginTimeout, "gave up"},
		"unreachable at all": {-1, forever, unreachable, false, time.Minute, 0, "unreachable"},
	} {
		t.Run(name, func(t *testing.T) {
			server := &files.Server{Dir: t.TempDir()}
			if err := os.WriteFile(filepath.Join(server.Dir, "f"), make([]byte, size), 0o600); err != nil {
				t.Fatal(err)
			}
			c := &files.Copy{Peer: "b", Sources: []string{"f"}, Target: t.TempDir()}
			if test.output {
				c.Output = io.Discard
			}
			synctest.Test(t, func(t *testing.T) {
				began, back, notes := time.Now(), time.Now(), ""
				c.Dial = func(ctx context.Context) (io.ReadWriteCloser, error) {
					if time.Now().Before(back) || test.dies < 0 {
						return nil, test.why
					}
					back = time.Now().Add(test.away)
					here, there := net.Pipe()
					go func() { _ = server.Handle(ctx, &dyingConn{there, test.dies}) }()
					return here, nil
				}
				retries := &retryState{timeout: test.timeout, note: func(format string, args ...any) { notes += fmt.Sprintf(format, args...) }}
				err := retries.copy(t.Context(), c)
				if took := time.Since(began); took != test.took || (err == nil) != (test.want == "") || !strings.Contains(fmt.Sprint(err), test.want) {
					t.Errorf("copy = %v after %v, want %q after %v", err, took, test.want, test.took)
				}
				if waited := test.took > 0 && c.Began(); strings.Contains(notes, "waiting") != waited {
					t.Errorf("the notes are %q", notes)
				}
				if test.want == "" && strings.Count(notes, "continues") != strings.Count(notes, "waiting") {
					t.Errorf("the notes are %q, want that the copy continues after each wait", notes)
				}
			})
		})
	}
}

// The time for which the connection has waited counts, so that --resume-timeout does not apply twice.
func TestCopyPatiently_AfterTheConnectionHasWaited(t *testing.T) {
	for _, waits := range []time.Duration{4 * time.Minute, 10*time.Minute - time.Millisecond} {
		server := &files.Server{Dir: t.TempDir()}
		if err := os.WriteFile(filepath.Join(server.Dir, "f"), make([]byte, 1<<20), 0o600); err != nil {
			t.Fatal(err)
		}
		c := &files.Copy{Peer: "b", Sources: []string{"f"}, Target: t.TempDir()}
		synctest.Test(t, func(t *testing.T) {
			began, retries := time.Now(), &retryState{timeout: 10 * time.Minute, note: t.Logf}
			c.Dial = func(ctx context.Context) (io.ReadWriteCloser, error) {
				if c.Began() {
					return nil, exit.Errorf(exit.Timeout, "", "unreachable")
				}
				here, there := net.Pipe()
				go func() { _ = server.Handle(ctx, &dyingConn{waitingConn{there, retries, waits}, 1 << 19}) }()
				return here, nil
			}
			if err := retries.copy(t.Context(), c); err == nil || time.Since(began).Round(time.Second) != retries.timeout {
				t.Errorf("after a wait of %v, copy = %v after %v, want an error after %v", waits, err, time.Since(began), retries.timeout)
			}
		})
	}
}

// A waitingConn waits for a new session before it closes.
type waitingConn struct {
	net.Conn
	retries *retryState
	waits   time.Duration
}

func (c waitingConn) Close() error {
	if c.SetDeadline(time.Time{}) == nil { // it is still open
		c.retries.notify(tunnel.Notice{Waiting: true})
		time.Sleep(c.waits)
	}
	return c.Conn.Close()
}
