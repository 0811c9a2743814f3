package discover

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/node"
)

func TestTalk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newMemNet(t)
		x, selfX := startWith(t, a, Both, 1)
		y, selfY := startWith(t, a, Both, 2)
		y.HandleTalk("greet", func(ctx context.Context, from *node.Node, request []byte) []byte {
			if from.ID != selfX.ID() || from.UDPHosts()[0] != "10.0.0.1:30303" {
				t.Errorf("request from %v, want %v", from, selfX.Node())
			}
			back, err := y.Talk(ctx, from, "name", nil)
			if err != nil {
				t.Error(err)
			}
			return append(append(back, ' '), request...)
		})
		x.HandleTalk("name", func(context.Context, *node.Node, []byte) []byte { return []byte("x") })
		if got, err := x.Talk(t.Context(), selfY.Node(), "greet", []byte("hello")); err != nil || string(got) != "x hello" {
			t.Errorf("Talk = %q, %v, want x hello", got, err)
		}
		if got, err := x.Talk(t.Context(), selfY.Node(), "unknown", []byte("hello")); err != nil || len(got) > 0 {
			t.Errorf("Talk of an unknown protocol = %q, %v, want no response", got, err)
		}
		y.HandleTalk("greet", nil)
		if got, err := x.Talk(t.Context(), selfY.Node(), "greet", nil); err != nil || len(got) > 0 {
			t.Errorf("Talk after the handler was removed = %q, %v, want no response", got, err)
		}
		if _, err := x.Talk(t.Context(), selfY.Node(), "greet", make([]byte, MaxTalk)); err == nil {
			t.Error("Talk with more than MaxTalk bytes = nil")
		}
	})
}

// Handlers that take too long, return too much or panic cause no response and do not block others.
// Close waits for them.
func TestHandleTalk_Limits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newMemNet(t)
		x, _ := startWith(t, a, V5, 1)
		y, selfY := startWith(t, a, V5, 2)
		var running atomic.Int32
		y.HandleTalk("slow", func(ctx context.Context, _ *node.Node, _ []byte) []byte {
			defer running.Add(-1)
			running.Add(1)
			<-ctx.Done()
			return []byte("too late")
		})
		y.HandleTalk("long", func(context.Context, *node.Node, []byte) []byte { return make([]byte, MaxTalk+1) })
		y.HandleTalk("panic", func(context.Context, *node.Node, []byte) []byte { panic("oh") })
		y.HandleTalk("full", func(context.Context, *node.Node, []byte) []byte { return bytes.Repeat([]byte{1}, MaxTalk) })
		for _, name := range []string{"slow", "long", "panic"} {
			if got, err := x.Talk(t.Context(), selfY.Node(), name, nil); err == nil {
				t.Errorf("Talk(%s) = %q, want an error", name, got)
			}
		}
		if got, err := x.Talk(t.Context(), selfY.Node(), "full", nil); err != nil || len(got) != MaxTalk {
			t.Errorf("Talk(full) = %d bytes, %v, want %d", len(got), err, MaxTalk)
		}
		for range 2 * maxTalks {
			go func() { _, _ = x.Talk(t.Context(), selfY.Node(), "slow", nil) }()
			time.Sleep(time.Microsecond) // so that the queue of the memConn does not overflow
		}
		time.Sleep(talkTimeout / 2)
		if n := running.Load(); n != maxTalks {
			t.Errorf("%d handlers are running, want %d", n, maxTalks)
		}
		if err := y.Close(); err != nil {
			t.Error(err)
		}
		if n := running.Load(); n != 0 {
			t.Errorf("%d handlers are running after Close", n)
		}
	})
}

func TestTalk_WithoutDiscv5(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newMemNet(t)
		x, _ := startWith(t, a, V4, 1)
		_, selfY := startWith(t, a, V5, 2)
		if _, err := x.Talk(t.Context(), selfY.Node(), "p", nil); !errors.Is(err, ErrNoV5) {
			t.Errorf("Talk = %v, want ErrNoV5", err)
		}
		_ = x.Close()
		if _, err := x.Talk(t.Context(), selfY.Node(), "p", nil); !errors.Is(err, ErrNotRunning) {
			t.Errorf("Talk after Close = %v, want ErrNotRunning", err)
		}
	})
}
