package backend_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"kith/control/internal/frames"
	"kith/internal/deadline"
	"kith/port"
)

func TestServe_CountsHandlersWithoutAReply(t *testing.T) {
	const slow = 20 * time.Millisecond
	for _, mode := range []string{"send", "unreliable"} {
		t.Run(mode, func(t *testing.T) {
			_, b := startPair(t)
			replies := make(chan func([]byte, error), 1)
			serve(t, b, fmt.Sprintf(`{"do":"serve","port":7,"mode":%q}`, mode), func(_ *frames.MessageBody, reply func([]byte, error)) { replies <- reply })
			to := do(t, b, `{"do":"connect","peer":"self","port":7}`, nil)
			full := errors.New("the disk is full")
			for i, c := range []struct {
				result          error
				errors, failing uint64
			}{{full, 1, 1}, {full, 2, 2}, {nil, 2, 0}} {
				sendAll(t, b, to, "x")
				reply := <-replies
				time.Sleep(slow)
				reply(nil, c.result)
				do(t, b, `{"do":"get","key":"k"}`, nil) // the node handles frames in order
				got := b.node.Status().Ports[0].Stats
				if got.Errors != c.errors || got.Failing != c.failing || got.LastError != full.Error() {
					t.Errorf("message %d: %d errors, %d in a row, the last %q; want %d, %d and %q",
						i, got.Errors, got.Failing, got.LastError, c.errors, c.failing, full)
				}
				if shortest := got.Latency.Quantile(0); shortest < slow || got.Duration < time.Duration(i+1)*slow {
					t.Errorf("message %d: the shortest took %v and all took %v, want at least %v each", i, shortest, got.Duration, slow)
				}
			}
		})
	}
}

// The clients reset a connection when its handler throws.
func TestServe_CountsConnectionsThatItsProgramResets(t *testing.T) {
	a, b := startPair(t)
	tokens := make(chan string, 1)
	serve(t, b, `{"do":"serve","port":7,"mode":"stream"}`, func(m *frames.MessageBody, _ func([]byte, error)) { tokens <- string(m.Data) })
	for _, reason := range []string{"the caller has given up", "the disk is full"} {
		first, _, err := a.stream(t, "connect?peer=b&port=7&wait=1")
		if err != nil {
			t.Fatal(err)
		}
		second, _, err := b.stream(t, "accept?connection="+<-tokens)
		if err != nil {
			t.Fatal(err)
		}
		if reason == "the disk is full" {
			first, second = second, first
		}
		if err := first.ResetFor(reason); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadAll(second); err == nil {
			t.Fatalf("the other end has not seen the reset %q", reason)
		}
		second.Close()
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var got port.PortStats
	err := deadline.Poll(ctx, time.Millisecond, func() bool {
		got = b.node.Status().Ports[0].Stats
		return got.Errors > 0
	})
	if err != nil || got.Errors != 1 || got.LastError != "the disk is full" {
		t.Errorf("%d errors, the last %q; want only the program's own: %v", got.Errors, got.LastError, err)
	}
}
