package cli

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"kith/internal/deadline"
)

// hangups are the signals SIGHUP of this process. Services are sent one to reload their files. But a
// process in a terminal also receives one when the terminal is closed, and then has to end.
type hangups struct {
	signals chan os.Signal
	nohup   bool // the process was started with nohup, so it survives its terminal
}

// catchHangups keeps SIGHUP from terminating the process. Signals before the call of watch are handled
// there.
func catchHangups() hangups {
	h := hangups{make(chan os.Signal, 1), signal.Ignored(syscall.SIGHUP)}
	signal.Notify(h.signals, syscall.SIGHUP) // until the process exits: a closed terminal can send several
	return h
}

// terminalInterval is how often watch checks whether there still is a terminal.
const terminalInterval = deadline.RestInterval

// watch calls reload or end for each signal, until ctx is cancelled. A process whose terminal was closed
// earlier, such as one in the background, reloads.
func (h hangups) watch(ctx context.Context, reload, end func()) {
	var seen time.Time // when there was a terminal
	for {
		if hasTerminal() {
			seen = time.Now()
		}
		select {
		case <-h.signals:
			closed := !hasTerminal() && time.Since(seen) < 2*terminalInterval
			if closed && !h.nohup {
				end()
			} else {
				reload()
			}
		case <-time.After(deadline.UntilMultiple(terminalInterval)):
		case <-ctx.Done():
			return
		}
	}
}

// hasTerminal reports whether a terminal controls this process.
func hasTerminal() bool {
	f, err := os.Open("/dev/tty")
	if err == nil {
		f.Close()
	}
	return err == nil
}
