package cli

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// signalEcho is how long further signals count as copies of the first. A command that runs below npx or the
// launcher of the npm package receives one Ctrl-C twice: from the terminal, and forwarded by its parent.
const signalEcho = 500 * time.Millisecond

// untilInterrupted returns a context that is cancelled by Ctrl-C and SIGTERM. A second one terminates the
// process at once.
func untilInterrupted() (context.Context, context.CancelFunc) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, func() { time.AfterFunc(signalEcho, stop) })
	return ctx, stop
}

// ignoreInterrupts is for a node that belongs to another program. Supervisors signal all processes of a
// service, and the program needs its node while it finishes. The result replaces the context of
// untilInterrupted.
func ignoreInterrupts(ctx context.Context) context.Context {
	discard(os.Interrupt, syscall.SIGTERM, syscall.SIGQUIT)
	return context.WithoutCancel(ctx)
}

// surviveClosedOutput keeps the process running when the reader of its output has exited: writes
// then return an error.
func surviveClosedOutput() { discard(syscall.SIGPIPE) }

// discard is like signal.Ignore, but does not affect child processes.
func discard(signals ...os.Signal) { signal.Notify(make(chan os.Signal, 1), signals...) }

// interruptible returns when f has returned or ctx was cancelled. Nothing interrupts a read from a pipe or a write
// to one, so f may run until the process exits.
func interruptible(ctx context.Context, f func() error) error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
