// Package retry repeats what has failed for a reason that passes: accepting without file descriptors or memory,
// and dialling during an outage.
package retry

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"syscall"
	"time"

	"kith/internal/deadline"
	"kith/internal/lograte"
	"kith/internal/sockerr"
)

// The pauses keep a lasting error from occupying a processor, and the interval keeps it from filling the log.
const (
	firstPause      = 5 * time.Millisecond
	maxPause        = time.Second
	warningInterval = time.Hour
)

// Listener returns a listener whose Accept fails only when ln is closed or ctx is cancelled, with net.ErrClosed.
// It logs other errors and tries again.
func Listener(ctx context.Context, ln net.Listener, log *slog.Logger) net.Listener {
	return &listener{Listener: ln, ctx: ctx, log: log}
}

type listener struct {
	net.Listener
	ctx context.Context
	log *slog.Logger

	noFiles, others lograte.Limit
}

func (l *listener) Accept() (net.Conn, error) {
	for pause := firstPause; ; pause = min(2*pause, maxPause) {
		conn, err := l.Listener.Accept()
		if err == nil || errors.Is(err, net.ErrClosed) {
			return conn, err
		}
		if l.ctx.Err() == nil {
			l.warn(err)
		}
		if !deadline.Sleep(l.ctx, pause) {
			return nil, net.ErrClosed
		}
	}
}

func (l *listener) warn(err error) {
	limit, text := &l.others, "cannot accept connections; trying again"
	if sockerr.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) {
		limit, text = &l.noFiles, "cannot accept connections: too many open files; raise the limit, for example with ulimit -n"
	}
	if limit.Allow(warningInterval) {
		l.log.Warn(text, "addr", l.Addr().String(), "err", err)
	}
}
