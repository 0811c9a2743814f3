package gossip_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"kith/gossip"
)

// A blockedLog does not accept that a member is dead until free is closed, like a full pipe.
type blockedLog struct {
	slog.Handler
	free chan struct{}
}

func (l blockedLog) Enabled(context.Context, slog.Level) bool { return true }

func (l blockedLog) Handle(_ context.Context, r slog.Record) error {
	if r.Message == "member dead" {
		<-l.free
	}
	return nil
}

func TestLive(t *testing.T) {
	runCluster(t, 1, lan(t), func(t *testing.T, r *rig) {
		log := blockedLog{slog.DiscardHandler, make(chan struct{})}
		r.configure = func(g *gossip.Gossip) { g.Logger = slog.New(log) }
		if r.make("n1").g.Live() {
			t.Error("Live before Start = true")
		}
		x := r.start("n1")
		for range 60 {
			time.Sleep(time.Second)
			if !x.g.Live() {
				t.Fatal("Live = false while the node runs")
			}
		}
		r.net.Crash("n0")
		r.within(time.Minute, "the loop waits for the log", func() bool { return !x.g.Live() })
		close(log.free)
		r.within(time.Second, "the loop runs again", x.g.Live)
		x.srv.Close()
		if x.g.Live() {
			t.Error("Live after Close = true")
		}
	})
}
