package script

import (
	"context"
	"errors"
	"strings"
	"syscall"
	"time"
)

// drainTimeout is how long calls may take to complete when a node or the program is closed, unless
// the key drain_timeout is set. Listeners for signals always have this time.
const drainTimeout = 8 * time.Second

// maxListenerTime includes the waits for close and for the reader of the output. With 2 s to close the nodes, it is the
// time after which kith run exits.
const maxListenerTime = 18 * time.Second

// minAfterClose is left of that time for the code after a close that has needed all of drain_timeout.
const minAfterClose = 2 * time.Second

var errSlowReader = errors.New("it was not read in time after the signal")

// interrupted stops the program after ctx was cancelled. A script that listens to the signal is expected
// to exit by itself; otherwise the calls are completed first.
func (r *runner) interrupted(ctx context.Context, done <-chan error) (int, error) {
	e := r.emitSignal(signalOf(ctx), done)
	if result := e.wait(drainTimeout); result != nil {
		return result()
	}
	r.signalled.Store(true)
	limit := max(maxListenerTime, drainTimeout+r.longestDrainTime()+minAfterClose)
	if result := e.waitForNodes(); result != nil {
		return result()
	}
	if result := e.waitForRest(limit); result != nil {
		return result()
	}
	if e.handled {
		r.log.Warn("the script handles the signal but has not ended", "took", time.Since(e.began).Round(time.Second))
	}
	return r.exitStatus(0)
}

// completeWork waits for the calls that a node has received, and for its sends.
func (r *runner) completeWork(in *instance) {
	ctx, cancel := context.WithTimeout(context.Background(), in.drainTime)
	defer cancel()
	if !r.drain(ctx, in) {
		r.stopFailed.Store(true)
	}
	_, _ = r.flush(ctx, in) // prints what may be lost, which decides the exit status
}

func (r *runner) longestDrainTime() (longest time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, in := range r.nodes {
		longest = max(longest, in.drainTime)
	}
	return longest
}

// signalOf returns the signal that cancelled ctx, or SIGINT if there was another reason.
func signalOf(ctx context.Context) string {
	if cause := context.Cause(ctx); cause != nil && strings.Contains(cause.Error(), syscall.SIGTERM.String()) {
		return "SIGTERM"
	}
	return "SIGINT"
}

// An emission is a signal that was emitted in all VMs.
type emission struct {
	run     *runner
	done    <-chan error // receives the result of runMain
	began   time.Time
	busy    time.Duration // runner.writeTime at began
	closing time.Duration // runner.closeTime at began
	waited  time.Duration // for the reader of the output, until all VMs had answered
	answers chan bool     // from each VM, whether it has a listener
	pending int           // the VMs that have not answered
	handled bool
}

func (r *runner) emitSignal(signal string, done <-chan error) *emission {
	vms := r.vms()
	e := &emission{run: r, done: done, began: time.Now(), answers: make(chan bool, len(vms)), pending: len(vms)}
	e.busy, _ = r.writeTime.read()
	e.closing, _ = r.closeTime.read()
	for _, v := range vms {
		if !r.spawn(func() { e.answers <- v.host.Emit(signal, signal) }) {
			e.answers <- false
		}
	}
	return e
}

// An outcome returns the results of Run for a script that has ended by itself.
type outcome func() (int, error)

// wait returns nil after the limit, or as soon as no VM has a listener.
func (e *emission) wait(limit time.Duration) outcome {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for e.pending > 0 {
		select {
		case handled := <-e.answers:
			e.noteWaiting()
			e.pending--
			e.handled = e.handled || handled
		case <-timer.C: // a script does not return
			return e.exit()
		}
	}
	if result := e.exit(); result != nil || !e.handled {
		return result
	}
	select {
	case err := <-e.done:
		return func() (int, error) { return e.run.mainEnded(err) }
	case code := <-e.run.exits:
		return func() (int, error) { return e.run.exited(code) }
	case <-timer.C:
		return nil
	}
}

// waitForNodes returns nil when all nodes have completed their work. If the script exits first, it returns at once, and
// runner.close ends that work.
func (e *emission) waitForNodes() outcome {
	completed := make(chan struct{})
	e.run.spawn(func() {
		e.run.eachNode(e.run.completeWork)
		close(completed)
	})
	select {
	case <-completed:
		return e.exit()
	case code := <-e.run.exits:
		return func() (int, error) { return e.run.exited(code) }
	}
}

// exit returns nil unless the script has called process.exit.
func (e *emission) exit() outcome {
	select {
	case code := <-e.run.exits:
		return func() (int, error) { return e.run.exited(code) }
	default:
		return nil
	}
}

// noteWaiting counts only until the listeners have returned. Otherwise a timer that prints would prolong the stop.
func (e *emission) noteWaiting() {
	if e.pending > 0 {
		busy, _ := e.run.writeTime.read()
		e.waited = busy - e.busy
	}
}

// waitForRest gives the listeners the time back that they have waited for close or for the reader of the output. A
// script that still prints at the limit fails, because the reader has cost it the end of its output.
func (e *emission) waitForRest(limit time.Duration) outcome {
	for e.pending > 0 || e.handled {
		elapsed := time.Since(e.began)
		e.noteWaiting()
		closing, _ := e.run.closeTime.read()
		owed := drainTimeout + e.waited + (closing - e.closing) - elapsed
		if owed <= 0 {
			return nil
		}
		if elapsed >= limit {
			readerIsCause := drainTimeout+e.waited > limit
			if _, idle := e.run.writeTime.read(); readerIsCause && idle < time.Second {
				e.run.loseOutput(errSlowReader)
			}
			return nil
		}
		if result := e.wait(min(owed, limit-elapsed)); result != nil {
			return result
		}
	}
	return nil
}
