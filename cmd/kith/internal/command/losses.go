package command

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"kith/internal/safetext"
	"kith/port"
)

// lossInterval is the shortest time between two warnings, because peers can make a program fail.
const lossInterval = 10 * time.Second

// Losses logs messages without a reply that a program has failed to handle, because their senders never learn
// of it. It is safe for concurrent use.
type Losses struct {
	Log *slog.Logger

	mu     sync.Mutex // protects the fields below
	count  int
	warned time.Time
}

func (l *Losses) add(m *port.Message, err error) {
	level := slog.LevelDebug
	l.mu.Lock()
	l.count++
	count := l.count
	if time.Since(l.warned) >= lossInterval {
		level, l.warned = slog.LevelWarn, time.Now()
	}
	l.mu.Unlock()
	l.Log.Log(context.Background(), level, "the program has not handled a message",
		"port", m.Port, "peer", m.From.ID.Short(), "total", count, "err", safetext.Line(err.Error(), 200))
}
