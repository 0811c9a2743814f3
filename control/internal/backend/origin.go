package backend

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"kith/cluster"
	"kith/control/internal/admin"
	"kith/control/internal/command"
	"kith/control/internal/exit"
	"kith/control/internal/files"
	"kith/control/internal/sandbox"
	"kith/control/internal/tunnel"
	"kith/internal/deadline"
	"kith/internal/endpoint"
	"kith/internal/parts"
)

const (
	// RetryInterval is the pause between attempts to use something that is down. With the 4 seconds of a dial that
	// gets no answer, a repair shows within 6 seconds.
	RetryInterval = 2 * time.Second
	// pollInterval is how often a working directory or program is checked. A working service is left alone, because
	// sshd and databases log each connection.
	pollInterval = 5 * time.Second
)

// An origin is the service, directory or program behind a port. It is down from a failed attempt until a successful
// one, whether that was made for a member, for kith doctor or by watch.
type origin struct {
	part   parts.Part
	handle func(context.Context, tunnel.Conn)

	state   *parts.Entry  // set by start, as is stop
	stop    func()        // removes the state; open connections continue
	failed  chan struct{} // wakes watch
	started atomic.Uint64 // the number of attempts that have begun

	mu     sync.Mutex // protects latest, and orders the changes of state
	latest uint64     // the number of the attempt that state describes
}

func newOrigin(kind parts.Kind, e admin.Exposed, address string) *origin {
	return &origin{part: parts.Part{Kind: kind, Port: e.Port, Name: e.Name, Address: address}, failed: make(chan struct{}, 1)}
}

// start reports the state to the node until stop is called, ctx is cancelled or the node stops.
func (o *origin) start(ctx context.Context, n *cluster.Node) {
	o.mu.Lock() // the table can call Probe before Add has returned
	o.state = parts.Of(n).Add(o.part)
	o.mu.Unlock()
	if o.part.Kind != parts.Service {
		o.part.Probe(ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	var loop sync.WaitGroup
	loop.Go(func() {
		defer o.state.Remove()
		o.watch(ctx, n.Done())
	})
	o.stop = func() {
		cancel()
		loop.Wait()
	}
}

func (o *origin) watch(ctx context.Context, stopped <-chan struct{}) {
	for ctx.Err() == nil {
		var poll <-chan time.Time
		if o.part.Kind != parts.Service {
			poll = time.After(deadline.Align(pollInterval))
		}
		select {
		case <-ctx.Done():
		case <-stopped:
			return
		case <-poll:
			o.part.Probe(ctx)
		case <-o.failed:
			if deadline.Sleep(ctx, RetryInterval) && o.state.Err() != nil {
				o.part.Probe(ctx) // another failure continues the retries
			}
		}
	}
}

// attempt records the result of use, unless it was cancelled or a later attempt has overtaken it. A dial that times
// out after the repair would otherwise begin a second problem.
func (o *origin) attempt(ctx context.Context, use func() error) error {
	number := o.started.Add(1)
	err := use()
	o.mu.Lock()
	defer o.mu.Unlock()
	if ctx.Err() != nil || number < o.latest {
		return err
	}
	o.latest = number
	o.setLocked(err)
	return err
}

// inherit keeps the problem of the origin that o replaces until o has been tried, because the new address may be
// wrong too.
func (o *origin) inherit(previous *origin) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if err := previous.state.Err(); err != nil && o.latest == 0 {
		o.setLocked(err)
	}
}

func (o *origin) setLocked(err error) {
	o.state.Set(err)
	if err != nil {
		select {
		case o.failed <- struct{}{}:
		default:
		}
	}
}

// WatchProgram reports to a node whether the program of a port exists, until stop is called or ctx is cancelled.
func WatchProgram(ctx context.Context, n *cluster.Node, s cluster.Serve) (stop func()) {
	o := newOrigin(parts.Program, admin.Exposed{Port: s.Port, Name: s.Name}, s.Command[0])
	check := command.Handler{Args: s.Command}.Check
	o.part.Probe = func(ctx context.Context) { _ = o.attempt(ctx, check) } // the state has the error
	o.start(ctx, n)
	return o.stop
}

// newService returns the origin for e.Address.
func newService(e admin.Exposed, info Info, sockets []string) (*origin, error) {
	dial, err := serviceDialer(e.Address, info, sockets)
	if err != nil {
		return nil, err
	}
	o := newOrigin(parts.Service, e, e.Address)
	connect := func(ctx context.Context) (c tunnel.Conn, err error) {
		err = o.attempt(ctx, func() error {
			c, err = dial(ctx)
			return sandbox.Explain(err)
		})
		return c, err
	}
	o.handle = tunnel.To(connect)
	o.part.Probe = func(ctx context.Context) {
		if c, err := connect(ctx); err == nil {
			c.Close()
		}
	}
	return o, nil
}

// serviceDialer rejects the local socket of a node, through which members could do all that its user can. It checks
// each connection too, because the path may become a link later.
func serviceDialer(address string, info Info, sockets []string) (tunnel.Dialer, error) {
	dial := info.Dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	path, isUnix := endpoint.Unix(address)
	if !isUnix {
		return tunnel.ServiceDialer(dial, "tcp", address), nil
	}
	path, err := filepath.Abs(path)
	if err == nil {
		err = tunnel.CheckLength(path)
	}
	if err != nil {
		return nil, exit.With(err, exit.Usage, "")
	}
	refusal := exit.Errorf(exit.Refused, "", "%s is the local socket of a node, with which members could control it", path)
	if admin.IsNodeSocket(path, sockets...) {
		return nil, refusal
	}
	// A missing socket is a service that is down. Postgres, for one, is configured with the directory of its socket.
	if file, err := os.Stat(path); err == nil && (file.IsDir() || file.Mode().IsRegular()) {
		return nil, exit.Errorf(exit.Failed, "", "%s: the file exists and is not a socket", path)
	}
	connect := tunnel.ServiceDialer(dial, "unix", path)
	return func(ctx context.Context) (tunnel.Conn, error) {
		if admin.IsNodeSocket(path, sockets...) {
			return nil, refusal
		}
		return connect(ctx)
	}, nil
}

// newDirectory returns the origin for e.Folder, and adds the files that it protects now to p. The server looks for
// them again in each call, so they are also protected in a directory that appears later.
func newDirectory(n *cluster.Node, e admin.Exposed, info Info, p *admin.Protection) (*origin, error) {
	server := &files.Server{Dir: e.Folder, Write: e.Write, Private: info.Private, Record: recordCopies(n, e)}
	server.Warn = func(p *files.Problem) {
		cmp.Or(n.Logger, slog.Default()).Warn("a file has arrived with a warning", "port", e.Port, "err", p)
	}
	err := server.Check()
	if err == nil {
		p.Withheld, p.ReadOnly, err = server.Protected()
	} else if info.MayBeAbsent && isAbsent(e.Folder) {
		err = nil
	}
	if err != nil {
		return nil, exit.With(err, exit.Failed, "")
	}
	d := &directory{origin: newOrigin(parts.Directory, e, e.Folder), server: server}
	d.part.Probe = d.probe
	d.handle = d.serve
	return d.origin, nil
}

// A directory is an origin that is also down while its disk takes no data. It still serves downloads then.
type directory struct {
	*origin
	server *files.Server
	// suspect is set from a failed copy until a successful trial. The node writes nothing to a working disk.
	suspect atomic.Bool
}

func (d *directory) probe(ctx context.Context) { _ = d.attempt(ctx, d.check) } // the state has the error

func (d *directory) check() error {
	if err := d.server.Check(); err != nil || !d.suspect.Load() {
		return err
	}
	err := d.server.CheckDisk()
	d.suspect.Store(err != nil)
	if err != nil {
		return fmt.Errorf("%w: %w", parts.ErrUnwritable, err)
	}
	return nil
}

func (d *directory) serve(ctx context.Context, c tunnel.Conn) {
	err := d.attempt(ctx, d.check) // before c is used, so that callers of @NAME can try another member
	if err != nil && !errors.Is(err, parts.ErrUnwritable) {
		tunnel.Fail(c, err)
		return
	}
	if err := d.server.Handle(ctx, c); err != nil {
		tunnel.Fail(c, err)
		d.suspect.Store(d.server.Write)
		d.probe(ctx)
	}
}

// isAbsent accepts any error, because a failed disk or mount has many besides fs.ErrNotExist.
func isAbsent(path string) bool {
	_, err := os.Stat(path)
	return err != nil
}
