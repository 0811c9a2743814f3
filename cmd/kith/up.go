package main

import (
	"cmp"
	"context"
	"crypto/sha256"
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

	"kith/cert"
	"kith/cluster"
	"kith/cmd/kith/internal/admin"
	"kith/cmd/kith/internal/backend"
	"kith/cmd/kith/internal/command"
	"kith/cmd/kith/internal/exit"
	"kith/cmd/kith/internal/opennet"
	"kith/cmd/kith/internal/systemd"
	"kith/crypto"
	"kith/dash"
	"kith/gossip"
	"kith/lan"
	"kith/p2p"
	"kith/port"
)

type upCmd struct {
	Config string `short:"c" required:"" help:"The configuration, or - for standard input." placeholder:"FILE"`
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
that it is handling and notifies the other nodes, which takes at most ten seconds. A second Ctrl-C ends it
at once.

SIGHUP makes it load changed certificates, authorities and revocation lists now instead of within two
seconds, and say which other changes of the configuration need a restart. It also ends the node if its
terminal was closed, unless it was started with nohup.

A program that starts its own node passes --while-stdin, so that the node stops with it. With --ignore-signals
the node also outlasts the signals that a supervisor sends to both, so the program can finish its work.

As a service of systemd it supports Type=notify, ExecReload=kill -HUP $MAINPID and WatchdogSec.

The exit code is 3 if the configuration or a certificate is invalid, and 9 if another node with the same
key has started.

Example:

    kith up -c a.json
    kith up -c a.json --set local_host=127.0.0.1:0 --admin /tmp/a.sock
    kith up -c open.json --set open.listen=127.0.0.1:0
`
}

type adminFlag struct {
	Admin string `help:"Path of the admin socket (default: in $XDG_RUNTIME_DIR/kith)." placeholder:"PATH"`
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

// The node ends within ten seconds: calls have drainTimeout to finish, and the process ends after
// stopTimeout even if something hangs.
const (
	drainTimeout = 6 * time.Second
	stopTimeout  = 9500 * time.Millisecond
)

func (c *upCmd) Run(a *app) error {
	surviveClosedOutput()
	if c.IgnoreSignals {
		a.ctx = ignoreInterrupts(a.ctx)
		_ = os.Unsetenv("KITH_IGNORE_SIGNALS") // not for the programs that serve ports; fails only for an invalid name
	}
	ready := admin.AnnounceStart(admin.StartNode)
	defer ready()
	log := c.logger(a)
	n := &upNode{app: a, log: log, joined: ready, hangups: catchHangups(), systemd: systemd.FromEnvironment(log)}
	n.lifetime, n.endLifetime = context.WithCancel(context.Background())
	defer n.endLifetime()
	conf, err := c.loadFirst(a)
	if err != nil {
		return err
	}
	if err := checkFiles(conf); err != nil {
		return err
	}
	n.reload = func() {
		n.systemd.Reloading()
		defer n.systemd.Ready()
		c.reload(n, conf)
	}
	if err := n.prepare(conf); err != nil {
		return err
	}
	conf.Admin = cmp.Or(c.Admin, conf.Admin)
	if err := n.start(conf); err != nil {
		return err
	}
	return n.run(c.WhileStdin)
}

// loadFirst loads the configuration. If standard input says how long to run, it reads only one JSON value
// there.
func (c *upCmd) loadFirst(a *app) (*cluster.Config, error) {
	if c.Config != "-" || !c.WhileStdin {
		return c.load(a, c.Config)
	}
	var value json.RawMessage
	if err := json.NewDecoder(io.LimitReader(a.stdin, maxFile)).Decode(&value); err != nil {
		return nil, exit.Errorf(exit.Config, "", "config: standard input: %w", err)
	}
	return c.parse(a, c.Config, value)
}

// reload loads what can change while the node runs, and says what else has changed.
func (c *upCmd) reload(n *upNode, running *cluster.Config) {
	if n.cluster != nil {
		reloadCertificates(n.app, n.cluster)
	}
	if c.Config == "-" {
		return
	}
	now, err := c.load(n.app, c.Config)
	if err != nil {
		n.app.Note("kith: warning: the node keeps its configuration, and would not start again: %v", err)
		return
	}
	if changed := changedKeys(running, now); len(changed) > 0 {
		n.app.Note("kith: warning: restart the node to use the new values of %s", strings.Join(changed, ", "))
	}
}

// An upNode is the node that kith up runs, with its admin socket.
type upNode struct {
	app     *app
	log     *slog.Logger
	cluster *cluster.Node // nil if the node is not in a cluster
	open    *opennet.Node // nil if the node is not in an open network
	backend *backend.Backend
	server  *admin.Server
	dash    *dash.Server // nil if the node is not in a cluster
	joined  func()       // called when the node has joined its cluster or cannot
	hangups hangups
	reload  func() // called after a SIGHUP
	systemd *systemd.Notifier
	loops   sync.WaitGroup

	lifetime    context.Context // ends when the node has drained
	endLifetime context.CancelFunc
}

func (n *upNode) prepare(conf *cluster.Config) error {
	if conf.InCluster() {
		if err := n.prepareCluster(conf); err != nil {
			return err
		}
	}
	if conf.Open != nil {
		return n.prepareOpen(conf.Open)
	}
	return nil
}

func (n *upNode) prepareCluster(conf *cluster.Config) error {
	n.cluster = conf.Node()
	n.cluster.Logger = n.log
	if err := searchLAN(n.cluster, conf, n.log); err != nil {
		return err
	}
	if err := mapPorts(n.cluster, conf); err != nil {
		return err
	}
	var err error
	if n.dash, err = newDash(n.app, conf, n.cluster); err != nil {
		return err
	}
	return servePorts(n.lifetime, n.cluster, conf.Serve)
}

func (n *upNode) prepareOpen(conf *cluster.Open) error {
	key, err := openNetworkKey(n.app, conf.KeyFile)
	if err != nil {
		return err
	}
	if n.open, err = opennet.New(conf, key, n.log); err != nil {
		return exit.With(err, exit.Config, "kith config explain open")
	}
	mapper, err := newNAT(conf.NAT, key.Bytes())
	if err != nil {
		return exit.With(err, exit.Config, "kith config explain open.nat")
	}
	if mapper != nil {
		n.open.Server.NAT = &loggedNAT{NAT: mapper, log: n.log}
	}
	return servePrograms(n.lifetime, n.log, conf.Serve, "open.serve", admin.NetOpen, n.open.Ports.Handle)
}

// openNetworkKey loads the key of a node and creates it if the file is missing.
func openNetworkKey(a *app, path string) (*crypto.PrivateKey, error) {
	key, created, err := opennet.LoadKey(path)
	if err != nil {
		hint := ""
		if errors.Is(err, crypto.ErrBadKey) {
			hint = "kith devp2p key --out FILE creates another key"
		}
		return nil, exit.With(err, exit.Config, hint)
	}
	if created {
		a.Note("kith: created %s, the key of this node; keep it, because it is the node's identity", path)
	}
	return key, nil
}

// searchLAN lets a node find members on the local network, if the configuration asks for that. They announce
// a hash of the CA's public key, so that nodes of other clusters ignore them.
func searchLAN(n *cluster.Node, conf *cluster.Config, log *slog.Logger) error {
	if !conf.LAN {
		return nil
	}
	all, err := readPEM(conf.CA, cert.DecodeCerts)
	if err != nil {
		return exit.With(err, exit.Config, "kith certs inspect "+conf.CA)
	}
	sum := sha256.Sum256(all[0].RawSubjectPublicKeyInfo)
	n.Finders = []p2p.Discovery{&lan.Discovery{Cluster: fmt.Sprintf("%x", sum[:16]), Logger: log}}
	return nil
}

// servePorts serves the ports of a configuration in a cluster. Those with an address or a folder are like
// those of kith expose.
func servePorts(lifetime context.Context, n *cluster.Node, serve []cluster.Serve) error {
	for i, s := range serve {
		if s.Command != nil {
			continue
		}
		e := admin.Exposed{Port: s.Port, Name: s.Name, Address: s.Address, Folder: s.Files, Write: s.Write}
		if _, err := backend.Expose(n, e); err != nil { // it stops with the node
			return exit.Errorf(exit.Config, "kith config explain serve", "config: serve[%d]: %w", i, err)
		}
	}
	return servePrograms(lifetime, n.Logger, serve, "serve", admin.NetCluster, n.Handle)
}

// servePrograms serves the ports for which a configuration names a program, listed under key. Messages
// without a reply are cancelled when lifetime ends.
func servePrograms(
	lifetime context.Context, log *slog.Logger,
	serve []cluster.Serve, key string, net admin.Network, handle func(uint16, string, port.Mode, port.Handler) error,
) error {
	for i, s := range serve {
		if s.Command == nil {
			continue
		}
		slots := command.NewSlots(command.DefaultWorkers())
		h := command.Handler{Args: s.Command, Slots: slots, Network: string(net), Losses: &command.Losses{Log: log}}
		err := h.Check()
		if err == nil {
			err = handle(s.Port, s.Name, s.Mode, backend.Outlive(lifetime, h))
		}
		if err != nil {
			return exit.Errorf(exit.Config, "kith config explain "+key, "config: %s[%d]: %w", key, i, err)
		}
	}
	return nil
}

// start starts the nodes and then the admin socket. If it fails, nothing is running.
func (n *upNode) start(conf *cluster.Config) error {
	started := time.Now()
	if err := startDash(n.app.ctx, conf, n.dash); err != nil {
		return err
	}
	id, short, err := n.startNodes(conf)
	if err != nil {
		n.closeDash()
		return err
	}
	l, err := admin.Listen(conf.Admin, id, short)
	if err != nil {
		n.closeNodes()
		return exit.With(err, exit.Failed, "kith up --admin PATH sets another path")
	}
	n.backend = backend.New(n.cluster, n.open, newInfo(conf, l.Addr().String(), started))
	n.server = &admin.Server{Backend: n.backend, Listener: l, Dash: n.dash, Logger: n.log}
	n.server.Start()
	return nil
}

func newInfo(conf *cluster.Config, adminPath string, started time.Time) backend.Info {
	return backend.Info{
		Version: conf.Version, Kith: kithVersion(), Seeds: conf.Seeds, Admin: adminPath, Started: started,
	}
}

// startNodes returns the id for the admin socket: that of the cluster, if the node is in one.
func (n *upNode) startNodes(conf *cluster.Config) (id, short string, err error) {
	if n.open != nil {
		if err := n.open.Server.Start(); err != nil {
			return "", "", exit.With(err, exit.Failed, listenHint(n.app.ctx, err, "open.listen"))
		}
		id, short = n.open.Self().IDText(), n.open.Self().Short()
	}
	if n.cluster != nil {
		if err := n.cluster.Start(); err != nil {
			n.closeNodes()
			return "", "", startError(n.app.ctx, err, conf)
		}
		id, short = n.cluster.ID().ID.String(), n.cluster.ID().ID.Short()
	}
	return id, short, nil
}

func startError(ctx context.Context, err error, conf *cluster.Config) error {
	if _, ok := errors.AsType[*cluster.ConfigError](err); ok || isCertError(err) {
		return exit.With(err, exit.Config, verifyHint(conf))
	}
	if _, ok := errors.AsType[*os.PathError](err); ok {
		return exit.With(err, exit.Config, "")
	}
	return exit.With(err, exit.Failed, listenHint(ctx, err, "local_host"))
}

func (n *upNode) closeDash() {
	if n.dash != nil {
		_ = n.dash.Close() // always returns nil
	}
}

func (n *upNode) closeNodes() {
	n.closeDash()
	if n.cluster != nil {
		_ = n.cluster.Close() // always returns nil
	}
	if n.open != nil {
		if err := n.open.Close(); err != nil {
			n.log.Warn("failed to leave the open network", "err", err)
		}
	}
}

// run prints events until the node should end, and stops it.
func (n *upNode) run(whileStdin bool) error {
	ctx, cancel := context.WithCancel(n.app.ctx)
	defer cancel()
	events := n.backend.Events(ctx)
	status := n.backend.Status()
	status.Problems, status.NotReady = nil, nil // it has had no time to join
	status.Health = slices.DeleteFunc(status.Health, func(p admin.Problem) bool { return p.Kind == "not-joined" })
	n.app.Announce(status, func() string { return statusTable(status, time.Now()).String() + "ready" })
	newer := "" // address of the run that has superseded this one
	n.loops.Go(func() {
		for e := range events {
			if e.Kind == gossip.Superseded.String() {
				newer = e.Other
			}
			if e.Kind != gossip.Changed.String() { // which is only interesting for kith events
				n.app.Announce(e, func() string { return eventLine(e) })
			}
		}
	})
	n.loops.Go(func() {
		_ = n.backend.AwaitJoin(ctx) // the node logs why it has not joined
		n.joined()
	})
	n.systemd.Ready() // members may be started one after the other, so it does not wait for others
	n.loops.Go(func() { n.systemd.Run(ctx, n.serviceStatus, n.live) })
	n.loops.Go(func() { n.hangups.watch(ctx, n.reload, cancel) })
	n.checkStaticNodes(ctx)
	failure := n.awaitEnd(ctx, whileStdin)
	n.systemd.Stopping()
	n.stop()
	cancel()
	n.loops.Wait()
	if n.cluster != nil && errors.Is(n.cluster.Err(), cluster.ErrSuperseded) {
		return n.supersededBy(newer)
	}
	return failure
}

// awaitEnd returns when the node should stop. The error is the reason, if that is a failure.
func (n *upNode) awaitEnd(ctx context.Context, whileStdin bool) error {
	var stdinEnd <-chan error
	var clusterEnd <-chan struct{}
	if whileStdin {
		stdinEnd = endOf(n.app.stdin)
	}
	if n.cluster != nil {
		clusterEnd = n.cluster.Done()
	}
	select {
	case <-ctx.Done():
		n.app.Note("kith: leaving")
	case <-n.backend.Leaving():
	case err := <-stdinEnd:
		return err
	case <-clusterEnd:
		_ = n.server.Listener.Close() // the newer run gets the admin socket at once
	}
	return nil
}

// supersededBy says which run has taken over. One on this machine gets the admin socket within a
// second.
func (n *upNode) supersededBy(addr string) error {
	err := cluster.ErrSuperseded
	if addr != "" {
		err = fmt.Errorf("%w, at %s", err, addr)
	}
	path := n.server.Listener.Addr().String()
	client := admin.Open(path)
	defer client.Close()
	for range 10 {
		s, failed := client.Status(context.Background())
		if failed == nil && s.ID == n.cluster.ID().ID.String() {
			hint := fmt.Sprintf("the node was started twice; kith --node %s leave stops the other process", path)
			return exit.Errorf(exit.Superseded, hint, "%w, process %d on this machine", err, s.PID)
		}
		pause(n.app.ctx, 100*time.Millisecond)
	}
	return supersededError(err)
}

func supersededError(err error) error {
	return exit.Errorf(exit.Superseded, "each node needs a certificate and a key of its own, not a copy: kith certs node NAME; "+
		"kith members on another node shows where the newer run is", "%w", err)
}

// checkStaticNodes warns about static nodes that cannot be reached at first. The server keeps
// trying.
func (n *upNode) checkStaticNodes(ctx context.Context) {
	if n.open == nil {
		return
	}
	for _, static := range n.open.Server.StaticNodes {
		n.loops.Go(func() {
			if why := dialProblem(ctx, &n.open.Server, static); why != "" {
				n.log.Warn("static node cannot be reached, trying again", "err", why)
			}
		})
	}
}

// endOf returns a channel that receives nil at the end of standard input, or the error of reading it.
func endOf(stdin io.Reader) <-chan error {
	done := make(chan error, 1)
	go func() { // may only end with the process
		_, err := io.Copy(io.Discard, stdin)
		if err != nil {
			err = fmt.Errorf("--while-stdin: %w", err)
		}
		done <- err
	}()
	return done
}

// stop lets calls finish and closes everything, within stopTimeout.
func (n *upNode) stop() {
	done := make(chan struct{})
	go func() { // may only end with the process
		defer close(done)
		if errors.Is(n.drain(), context.DeadlineExceeded) {
			n.app.Note("kith: warning: some calls or connections have not ended within %v", drainTimeout)
		}
		n.endLifetime()
		n.backend.Close() // the nodes wait for the programs that these two cancel
		n.closeNodes()
		n.server.Close()
	}()
	select {
	case <-done:
	case <-time.After(stopTimeout):
		n.app.Note("kith: warning: the node has not stopped within %v", stopTimeout)
		_ = n.server.Listener.Close() // removes the socket file
	}
}

// drain waits until the calls in both networks have finished.
func (n *upNode) drain() error {
	ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	var both sync.WaitGroup
	var clusterErr, openErr error
	if n.cluster != nil {
		both.Go(func() { clusterErr = n.cluster.Drain(ctx) })
	}
	if n.open != nil {
		both.Go(func() { openErr = n.open.Drain(ctx) })
	}
	both.Wait()
	return errors.Join(clusterErr, openErr)
}
