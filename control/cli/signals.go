package cli

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"kith/internal/deadline"
)

// signalEcho is how long further signals count as copies of the first. A command that runs below npx or the
// launcher of the npm package receives one Ctrl-C twice: from the terminal, and forwarded by its parent.
const signalEcho = 500 * time.Millisecond

// untilInterrupted returns a context that is cancelled by Ctrl-C and SIGTERM. A second one terminates the
// process at once. awaitSignals returns when the signals that have been sent so far have had their effect.
func untilInterrupted() (ctx context.Context, awaitSignals, stop func()) {
	received := make(chan os.Signal, 1) // keeps the first signal, which ctx shows only a moment later
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	signal.Notify(received, os.Interrupt, syscall.SIGTERM)
	stop = func() {
		cancel()
		signal.Stop(received)
	}
	context.AfterFunc(ctx, func() { time.AfterFunc(signalEcho, stop) })
	awaitSignals = func() {
		awaitDelivery(ctx)
		if len(received) > 0 {
			<-ctx.Done()
		}
	}
	return ctx, awaitSignals, stop
}

// signalDelay is how long a signal may take where the system cannot show whether one is on its way.
const signalDelay = 100 * time.Millisecond

// awaitDelivery returns when the signals that have been sent so far are in the channels of package signal.
func awaitDelivery(ctx context.Context) {
	isRelayed := os.Getenv("SUDO_UID") != "" // sudo gives its command another terminal, and passes Ctrl-C on
	if isRelayed {
		deadline.Sleep(ctx, signalDelay)
	}
	if !awaitHandlers(ctx) && !isRelayed {
		deadline.Sleep(ctx, signalDelay)
	}
	// Stop waits until the runtime has passed on what its handlers have queued.
	unused := make(chan os.Signal, 1)
	signal.Notify(unused, os.Interrupt)
	signal.Stop(unused)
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
