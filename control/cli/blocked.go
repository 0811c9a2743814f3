package cli

import (
	"context"
	"io"
	"log"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/internal/stall"
)

// A reader of the output may stop, like a paused terminal or a stuck log collector. A command that serves callers then
// continues without its log. Any other command waits, because its output is its result, but still obeys a signal.
// After a signal, every reader has at least the time that the command has to stop.

// defaultStopTime leaves a second of the ten that Docker gives a process after SIGTERM.
const defaultStopTime = 9 * time.Second

// allowDrain extends the time to stop for a node whose calls may take longer than by default.
func (a *app) allowDrain(drain time.Duration) {
	a.stopTime = max(a.stopTime, defaultStopTime+drain-admin.DrainTimeout)
}

// sinceCancel returns a function that reports how long ago ctx was cancelled, or 0 before that.
func sinceCancel(ctx context.Context) func() time.Duration {
	var cancelled atomic.Pointer[time.Time]
	context.AfterFunc(ctx, func() { cancelled.Store(new(time.Now())) })
	return func() time.Duration {
		if at := cancelled.Load(); at != nil {
			return time.Since(*at)
		}
		return 0
	}
}

// servesCallers reports whether everything that a command prints itself is a log.
func servesCallers(cmd any) bool {
	switch c := cmd.(type) {
	case *upCmd, *relayCmd, *runCmd, *exposeCmd, *forwardCmd, *proxyCmd, *serveCmd, *devp2pListenCmd:
		return true
	case *joinCmd:
		return !c.NoUp
	}
	return false
}

// guardLogs keeps the command's own lines from blocking it.
func (a *app) guardLogs(cmd any) {
	direct := &app{stderr: os.Stderr} // unlessBlocked must not see these writes
	losses := direct.warnings()
	if c, ok := cmd.(loggingCmd); ok {
		losses = c.lossLogger(direct)
	}
	report := func(lost int) { losses.Warn(stall.LostText, "lost", lost) }
	a.Out = stall.NewWriter(os.Stdout, func() int { return unread(os.Stdout) }, report)
	a.stderr = stall.NewWriter(logOutput(), func() int { return unread(os.Stderr) }, report)
	a.Notes = a.stderr
	log.SetOutput(a.stderr) // for quic-go and net/http
}

// awaitReader waits until a guarded output has no waiting lines, or ctx is done. Loops that only print events call it,
// because their source tells the reader where events are missing.
func awaitReader(ctx context.Context, out io.Writer) {
	if guarded, ok := out.(*stall.Writer); ok {
		guarded.Flush(ctx)
	}
}

// finishLog precedes the exit, which loses the lines that still wait.
func (a *app) finishLog(out io.Writer) {
	if guarded, ok := out.(*stall.Writer); ok {
		guarded.Finish(a.isOverdue)
	}
}

// isOverdue reports whether the time to stop has passed since a signal that the command does not ignore.
func (a *app) isOverdue() bool { return a.ctx.Err() != nil && a.sinceSignal() >= a.stopTime }

// unlessBlocked returns the result of command. It abandons the command when the time to stop has passed both since
// ctx was cancelled and since its reader last made progress. A reply must reach a slow reader, because the call has run.
func unlessBlocked(ctx context.Context, command func() exit.Code, outputs ...*stall.Output) exit.Code {
	var code exit.Code
	done := make(chan struct{})
	go func() { // may run until the process exits
		code = command()
		close(done)
	}()
	select {
	case <-done:
		return code
	case <-ctx.Done():
	}
	for pause := defaultStopTime; ; pause = stall.CheckEvery {
		select {
		case <-done:
			return code
		case <-time.After(pause):
		}
		if slices.ContainsFunc(outputs, func(o *stall.Output) bool { return o.Blocked() >= defaultStopTime }) {
			return exit.Interrupted
		}
	}
}
