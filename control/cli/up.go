package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"kith/cluster"
	"kith/control/cli/internal/systemd"
	"kith/control/internal/admin"
	"kith/control/internal/daemon"
	"kith/control/internal/exit"
	"kith/control/internal/remedy"
	"kith/gossip"
	"kith/internal/deadline"
)

type upCmd struct {
	Config string `short:"c" help:"The configuration, or - for standard input (default: kith.json; with an invitation none is needed)." placeholder:"FILE"`
	settings
	adminFlag
	logFlags
	WhileStdin    bool `help:"Leave when standard input ends. With -c -, it begins with the configuration."`
	IgnoreSignals bool `help:"With --while-stdin: keep running after SIGINT, SIGTERM and SIGQUIT." env:"KITH_IGNORE_SIGNALS"`
}

func (c *upCmd) Validate() error {
	if c.IgnoreSignals && !c.WhileStdin {
		return errors.New("--ignore-signals (KITH_IGNORE_SIGNALS) needs --while-stdin, so that the node stops with its parent")
	}
	return nil
}

func (upCmd) Help() string {
	return `
Runs a node of a private cluster, of an open network or of both, as the configuration says. It prints one
line for each event in its networks. Ctrl-C, SIGTERM and kith leave stop it: the node finishes the calls
that it is handling and notifies the other nodes, which takes at most ten seconds. A second Ctrl-C stops it
at once.

SIGHUP makes it load changed certificates, CAs and revocation lists now instead of within two
seconds, and say which other changes of the configuration need a restart. It also stops the node if its
terminal was closed, unless it was started with nohup.

With the key invitation or the variable KITH_INVITATION, a node without a valid certificate first gets one, like
kith join. An expired certificate is renewed if a signer has renew_expired_days. While the cluster does not answer,
the command keeps trying, with --while-stdin for a minute.

A program that starts its own node passes --while-stdin, so that the node stops with it. With --ignore-signals
the node also outlasts the signals that a supervisor sends to both, so the program can finish its work.

As a service of systemd it supports Type=notify, ExecReload=kill -HUP $MAINPID and WatchdogSec.

If a certificate is not valid yet, the command waits for the clock. If the files get a new key, it restarts the
node before the old certificate expires. With --while-stdin it exits in both cases, with 3 and with 1.

The exit code is 3 if the configuration or a certificate is invalid, 7 if the invitation is rejected, and 9 if
another node with the same key has started.

Example:

    kith up -c a.json
    kith up -c a.json --set local_host=127.0.0.1:0 --admin /tmp/a.sock
    kith up -c open.json --set open.listen=127.0.0.1:0
`
}

type adminFlag struct {
	Admin string `help:"Path of the local socket (default: in $XDG_RUNTIME_DIR/kith)." placeholder:"PATH"`
}

type logLevelFlag struct {
	LogLevel slog.Level `default:"warn" help:"Log level: debug, info, warn, error." placeholder:"LEVEL"`
}

type logFlags struct {
	logLevelFlag
	LogFormat string `enum:"text,json" default:"text" help:"Log format." placeholder:"FORMAT"`
}

func (f logFlags) logger(a *app) *slog.Logger {
	options := &slog.HandlerOptions{Level: f.LogLevel}
	if f.LogFormat == "json" {
		return slog.New(slog.NewJSONHandler(a.stderr, options))
	}
	return slog.New(slog.NewTextHandler(a.stderr, options))
}

func (c *upCmd) Run(a *app) error {
	if c.IgnoreSignals {
		a.ctx = ignoreInterrupts(a.ctx)
		_ = os.Unsetenv("KITH_IGNORE_SIGNALS") // not for the programs that serve ports; fails only for an invalid name
	}
	n := c.newNode(a)
	defer n.joined()
	conf, err := c.loadFirst(a)
	if err != nil {
		return err
	}
	return n.serve(conf)
}

// newNode announces the start to other commands, until the caller calls joined.
func (c *upCmd) newNode(a *app) *upNode {
	surviveClosedOutput()
	log := c.logger(a)
	return &upNode{app: a, cmd: c, log: log, joined: admin.AnnounceStart(admin.StartNode), hangups: catchHangups(), systemd: systemd.FromEnvironment(log)}
}

// serve runs the node of a configuration until it is stopped.
func (n *upNode) serve(conf *cluster.Config) error {
	a, c := n.app, n.cmd
	if c.WhileStdin {
		n.stdinEnd = endOf(a.stdin)
	}
	conf.Admin = cmp.Or(c.Admin, conf.Admin)
	if !c.WhileStdin && n.awaitClock(conf) != nil { // a parent program gets the error instead
		return nil // as if the node had been stopped
	}
	for {
		if stopped, err := n.awaitCertificate(conf); stopped || err != nil {
			return err
		}
		n.Daemon = &daemon.Daemon{Config: conf, Log: n.log, Note: a.Note, Version: kithVersion(), Own: c.ownFiles()}
		if err := n.Start(a.ctx); conf.IsDefaultPortTaken(err) {
			takeFreePort(a, conf)
			continue
		} else if err != nil {
			return err
		}
		if err := n.run(); !n.restarts(err) {
			return err
		}
		if a.ctx.Err() != nil { // a signal has arrived while the node stopped
			return nil
		}
	}
}

// ownFiles has the file of the configuration. Without one, the next start would read the default.
func (c *upCmd) ownFiles() *daemon.OwnFiles {
	own := new(daemon.OwnFiles)
	if c.Config == "-" {
		own.Withhold("/dev/stdin") // on Linux, it leads to the file that the shell has opened
	} else {
		own.AddConfigFile(cmp.Or(c.Config, defaultConfig))
	}
	return own
}

// restarts reports whether the node is started again after this error. A parent program has to do that itself,
// because it knows the node by its old id.
func (n *upNode) restarts(err error) bool {
	return (errors.Is(err, daemon.ErrNewKey) || errors.Is(err, daemon.ErrExpired)) && !n.cmd.WhileStdin
}

// awaitClock waits until the certificates are valid. It fails if the command is stopped before.
func (n *upNode) awaitClock(conf *cluster.Config) error {
	ctx, cancel := context.WithCancel(n.app.ctx)
	defer n.loops.Wait()
	defer cancel()
	return daemon.AwaitClock(ctx, conf, func(why error) {
		n.joined() // other commands need not wait too
		n.app.Note("kith: warning: waiting for the clock: %v", why)
		n.systemd.Status("Waiting for the clock: " + why.Error())
		n.loops.Go(func() { n.hangups.watch(ctx, func() {}, cancel) })
	})
}

// awaitCertificate uses the invitation, or has an expired certificate renewed. It reports whether the command was
// stopped meanwhile.
func (n *upNode) awaitCertificate(conf *cluster.Config) (stopped bool, err error) {
	running, stop := context.WithCancel(n.app.ctx)
	defer n.loops.Wait()
	defer stop()
	ctx := running
	if n.cmd.WhileStdin {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(running, daemon.JoinTimeout)
		defer cancel()
	}
	watch := sync.OnceFunc(func() {
		n.joined() // other commands need not wait too
		n.loops.Go(func() { n.hangups.watch(running, func() {}, stop) })
		n.loops.Go(func() {
			select {
			case <-n.stdinEnd:
				stop()
			case <-running.Done():
			}
		})
	})
	_, err = daemon.Join(ctx, conf, n.log, func(why error) {
		watch()
		n.app.Note("kith: warning: waiting for a certificate: %v", why)
		n.systemd.Status("Waiting for a certificate: " + why.Error())
	})
	if err != nil && running.Err() != nil {
		return true, nil
	}
	return false, err
}

// defaultConfig is the file that kith join writes.
const defaultConfig = "kith.json"

// loadFirst loads the configuration. If standard input says how long to run, it reads only one JSON value
// there.
func (c *upCmd) loadFirst(a *app) (*cluster.Config, error) {
	if c.Config == "" && exists(defaultConfig) {
		c.Config = defaultConfig
	}
	if c.Config != "-" || !c.WhileStdin {
		return c.loadFile(a)
	}
	var value json.RawMessage
	if err := json.NewDecoder(io.LimitReader(a.stdin, maxFile)).Decode(&value); err != nil {
		return nil, exit.Errorf(exit.Config, "", "config: standard input: %w", err)
	}
	return c.parse(a, c.Config, value)
}

// loadFile loads the configuration. Without a file, variables or flags must have an invitation.
func (c *upCmd) loadFile(a *app) (*cluster.Config, error) {
	if c.Config != "" {
		return c.load(a, c.Config)
	}
	invites := func(set string) bool { return strings.HasPrefix(set, "invitation") }
	if a.invitation == "" && os.Getenv(envName("invitation_file")) == "" && !slices.ContainsFunc(c.Set, invites) {
		return nil, exit.Errorf(exit.Usage, "kith init begins a cluster, and kith join joins one; kith up --help",
			"missing flags: --config=FILE, because there is neither %s nor %s", defaultConfig, invitationVariable)
	}
	return c.parse(a, "", []byte("{}"))
}

// An upNode is the node of kith up, with what connects it to the terminal and the service manager.
type upNode struct {
	*daemon.Daemon
	app     *app
	cmd     *upCmd
	joined  func() // called when the node has joined its cluster or cannot
	hangups hangups
	systemd *systemd.Notifier
	loops   sync.WaitGroup

	log      *slog.Logger
	stdinEnd <-chan error      // nil without --while-stdin
	welcome  func(members int) // called when the node has joined its cluster; may be nil
}

// reload loads what can change while the node runs, and says what else has changed.
func (n *upNode) reload() {
	n.systemd.Reloading()
	defer n.systemd.Ready()
	n.Reload(n.app.ctx)
	if n.cmd.Config == "-" {
		return
	}
	now, err := n.cmd.loadFile(n.app)
	if err != nil {
		n.app.Note("kith: warning: the node keeps its configuration, and would not start again: %v", err)
		return
	}
	if changed := changedKeys(n.Config, now); len(changed) > 0 {
		n.app.Note("kith: warning: restart the node to use the new values of %s", strings.Join(changed, ", "))
	}
}

// run prints events until the node should stop, and stops it.
func (n *upNode) run() error {
	ctx, cancel := context.WithCancel(n.app.ctx)
	defer cancel()
	events := n.Backend.Events(ctx)
	status := n.Backend.Status()
	status.Problems, status.NotReady = nil, nil // it has had no time to join
	status.Health = slices.DeleteFunc(status.Health, func(p admin.Problem) bool { return p.Kind == "not-joined" })
	n.app.Announce(status, func() string { return statusTable(status, time.Now()).String() + "ready" })
	newer := ""             // address of the generation that has superseded this one
	var printing sync.Mutex // of the printer, which two loops use
	n.loops.Go(func() {
		for e := range events {
			if e.Kind == gossip.Superseded.String() {
				newer = e.Other
			}
			if e.Kind != gossip.Changed.String() { // which is only interesting for kith events
				printing.Lock()
				n.app.Announce(e, func() string { return eventLine(e) })
				printing.Unlock()
			}
		}
	})
	n.loops.Go(func() {
		if err := n.Backend.AwaitJoin(ctx); err == nil && n.welcome != nil { // the node logs why it has not joined
			members := len(n.Cluster.Members())
			printing.Lock()
			n.welcome(members)
			printing.Unlock()
			n.welcome = nil
		}
		n.joined()
	})
	n.systemd.Ready() // members may be started one after the other, so it does not wait for others
	n.loops.Go(func() { n.systemd.Run(ctx, func() string { return serviceStatus(n.Daemon) }, n.Live) })
	n.loops.Go(func() { n.hangups.watch(ctx, n.reload, cancel) })
	n.checkStaticNodes(ctx)
	failure := n.awaitEnd(ctx)
	if n.restarts(failure) {
		n.app.Note("kith: restarting: %v", failure)
		n.systemd.Reloading()
	} else {
		n.systemd.Stopping()
	}
	n.Stop()
	cancel()
	n.loops.Wait()
	if n.Cluster != nil && errors.Is(n.Cluster.Err(), cluster.ErrSuperseded) {
		return n.supersededBy(newer)
	}
	return failure
}

// awaitEnd returns when the node should stop. The error is the reason, if that is a failure.
func (n *upNode) awaitEnd(ctx context.Context) error {
	stop := make(chan error, 1)
	n.loops.Go(func() { stop <- n.Wait(ctx) })
	select {
	case err := <-n.stdinEnd:
		return err
	case err := <-stop:
		if ctx.Err() == nil {
			return err
		}
		n.app.Note("kith: leaving")
		return nil
	}
}

// supersededBy reports which process has taken over. One on this machine gets the local socket within a
// second.
func (n *upNode) supersededBy(addr string) error {
	err := cluster.ErrSuperseded
	if addr != "" {
		err = fmt.Errorf("%w, at %s", err, addr)
	}
	path := n.Socket
	client := admin.Open(path)
	defer client.Close()
	for range 10 {
		s, failed := client.Status(context.Background())
		if failed == nil && s.ID == n.Cluster.ID().ID.String() {
			hint := fmt.Sprintf("the node was started twice; kith --node %s leave stops the other process", path)
			return exit.Errorf(exit.Superseded, hint, "%w, process %d on this machine", err, s.PID)
		}
		deadline.Sleep(n.app.ctx, 100*time.Millisecond)
	}
	return supersededError(err)
}

func supersededError(err error) error {
	return exit.Errorf(exit.Superseded, remedy.Copied+"; kith members on another node shows where the newer generation is", "%w", err)
}

// checkStaticNodes warns about static nodes that cannot be reached at first. The server keeps
// trying.
func (n *upNode) checkStaticNodes(ctx context.Context) {
	if n.Open == nil {
		return
	}
	for _, static := range n.Open.Server.StaticNodes {
		n.loops.Go(func() {
			if why := dialProblem(ctx, &n.Open.Server, static); why != "" {
				n.Log.Warn("static node cannot be reached, trying again", "err", why)
			}
		})
	}
}

// endOf returns a channel that is closed at the end of standard input. It first receives the error of reading it, if any.
func endOf(stdin io.Reader) <-chan error {
	done := make(chan error, 1)
	go func() { // may run until the process exits
		defer close(done)
		if _, err := io.Copy(io.Discard, stdin); err != nil {
			done <- fmt.Errorf("--while-stdin: %w", err)
		}
	}()
	return done
}
