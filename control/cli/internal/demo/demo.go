// Package demo shows both kinds of network on this machine: a private cluster of three nodes and an
// open network of two, with real processes and sockets.
//
// [Demo.Run] plays one step after another. cluster.go starts nodes with kith up and controls them
// through their local sockets; open.go starts nodes with kith devp2p listen and reads their output.
//
// Each node stops when its standard input, which the demo holds open, is closed. So no process survives
// the demo, even if the demo is killed. All files are in one temporary directory.
package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"kith/control/cli/internal/output"
	"kith/control/internal/admin"
	"kith/internal/deadline"
)

// stepTimeout limits each wait for a node.
const stepTimeout = 30 * time.Second

// A Demo says where to show the demo.
type Demo struct {
	Program string // path of this program
	Out     io.Writer
	Color   bool
	// MembersTable formats the members that a node sees.
	MembersTable func([]admin.Member) string
}

// Run plays all steps and then sends traffic until ctx is cancelled, which is not an error. On return, all
// processes have exited and all files are removed.
func (d *Demo) Run(ctx context.Context) error {
	dir, err := os.MkdirTemp("", "kith-demo-")
	if err != nil {
		return fmt.Errorf("demo: %w", err)
	}
	r := &run{Demo: d, dir: dir}
	if err = r.play(ctx); ctx.Err() != nil || r.outputErr() != nil {
		err = nil // it is only the consequence
	}
	err = errors.Join(err, r.end())
	if failed := r.outputErr(); !output.ReaderEnded(failed) {
		err = errors.Join(err, failed)
	}
	return err
}

type run struct {
	*Demo
	dir     string
	members []*member
	open    [2]openNode
	loops   sync.WaitGroup // event readers and served ports
	stop    context.CancelFunc

	notes, ticks atomic.Int64 // messages received by the services

	mu       sync.Mutex // protects Out and writeErr
	writeErr error      // the first one, which stops the demo
}

func (r *run) outputErr() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.writeErr
}

func (r *run) play(ctx context.Context) error {
	ctx, r.stop = context.WithCancel(ctx)
	for _, step := range []func(context.Context) error{
		r.createCertificates, r.startCluster, r.servePorts, r.useAllModes, r.killMember, r.restartMember,
		r.startOpenNetwork, r.continueTraffic,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) end() error {
	r.title("The end")
	processes := r.processes()
	errs := make([]error, len(processes))
	var stopping sync.WaitGroup
	for i, p := range processes {
		stopping.Go(func() { errs[i] = p.stop() })
	}
	stopping.Wait()
	for _, m := range r.members {
		m.close()
	}
	if r.stop != nil {
		r.stop()
	}
	r.loops.Wait()
	if err := errors.Join(append(errs, os.RemoveAll(r.dir))...); err != nil {
		return err
	}
	r.print("  all nodes have stopped, and their files are removed")
	return nil
}

func (r *run) processes() []*process {
	var all []*process
	for _, m := range r.members {
		all = append(all, &m.process)
	}
	return append(all, &r.open[0].process, &r.open[1].process)
}

// await calls ready until it returns true or an error, or until a node has failed.
func (r *run) await(ctx context.Context, what string, ready func(context.Context) (bool, error)) error {
	waitCtx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	for {
		done, err := ready(waitCtx)
		if done || err != nil {
			return err
		}
		if err := r.checkProcesses(); err != nil {
			return err
		}
		if !deadline.Sleep(waitCtx, 50*time.Millisecond) {
			return cmp.Or(ctx.Err(), fmt.Errorf("demo: the nodes took longer than %v %s", stepTimeout, what))
		}
	}
}

func (r *run) checkProcesses() error {
	for _, p := range r.processes() {
		if err := p.check(); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) print(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, err := fmt.Fprintf(r.Out, format+"\n", args...); err != nil && r.writeErr == nil {
		r.writeErr = err
		r.stop()
	}
}

func (r *run) title(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if r.Color {
		text = "\x1b[1m" + text + "\x1b[0m"
	}
	r.print("\n%s", text)
}

func (r *run) paint(text string, tone output.Tone) string {
	if r.Color {
		return output.Paint(text, tone)
	}
	return text
}
