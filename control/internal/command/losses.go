package command

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"kith/internal/lograte"
	"kith/internal/safetext"
	"kith/port"
)

// lossInterval is the shortest time between two warnings, because peers can make a program fail.
const lossInterval = 10 * time.Second

// Losses logs messages without a reply that a program has failed to handle, because their senders never learn
// of it. It is safe for concurrent use.
type Losses struct {
	Log *slog.Logger

	count    atomic.Int64
	warnings lograte.Limit
}

func (l *Losses) add(m *port.Message, err error) {
	l.Log.Log(context.Background(), l.warnings.Level(lossInterval), "the program has not handled a message",
		"port", m.Port, "peer", m.From.ID.Short(), "total", l.count.Add(1), "err", safetext.Line(err.Error(), 200))
}
