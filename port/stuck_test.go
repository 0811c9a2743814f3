package port

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/p2p/p2ptest"
)

func TestSend_WarnsOfStuckHandler(t *testing.T) {
	for name, tt := range map[string]struct {
		messages, warnings int
		each               time.Duration
	}{
		"one that blocks":     {1, 1, 40 * time.Second},
		"several that block":  {2, 1, 40 * time.Second},
		"a long batch":        {500, 0, 200 * time.Millisecond},
		"several slow ones":   {4, 0, 29 * time.Second},
		"a pause after a job": {1, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			r := newRig(t, new(p2ptest.Network), new(Mux), &Mux{Logger: slog.New(slog.NewTextHandler(&log, nil))})
			handle(t, r.b, 1, Send, func(context.Context, *Message) ([]byte, error) {
				time.Sleep(tt.each)
				return nil, nil
			})
			c := r.connect(t, 1)
			for range tt.messages {
				if err := c.Send(t.Context(), nil); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(5 * time.Minute)
			synctest.Wait()
			if got := strings.Count(log.String(), "a handler has not finished"); got != tt.warnings {
				t.Errorf("%s: %d warnings, want %d:\n%s", name, got, tt.warnings, &log)
			}
		})
	}
}
