package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"kith/control/internal/backend"
	"kith/control/internal/daemon"
	"kith/control/internal/exit"
	"kith/control/internal/opennet"
	"kith/internal/atomicfile"
	"kith/internal/buildinfo"
	"kith/internal/hosttext"
	"kith/internal/safetext"
	"kith/lan"
	"kith/node"
	"kith/p2p"
)

type devp2pListenCmd struct {
	Addr        string         `default:":30303" help:"TCP address." placeholder:"HOST:PORT"`
	Key         string         `help:"Key file, created if missing (default: a temporary key)." placeholder:"FILE"`
	Foobar      bool           `help:"Serve the protocol MyProtocol/1, which answers foo with bar."`
	Greet       bool           `help:"With --foobar, send foo to each peer and show its answer."`
	MaxPeers    int            `default:"50" help:"Maximum number of peers." placeholder:"N"`
	Peer        []tcpNode      `sep:"none" help:"A node to stay connected to; can be repeated." placeholder:"ENODE"`
	Discover    []string       `enum:"v4,v5,lan" sep:"," help:"How to find nodes." placeholder:"v4,v5,lan"`
	Bootnodes   []udpNode      `sep:"," help:"With --discover, known nodes of the network." placeholder:"ENODE"`
	Name        string         `help:"Name to send to peers (default: kith/VERSION)." placeholder:"NAME"`
	NetRestrict []netip.Prefix `sep:"," help:"The only networks to connect to (default: all)." placeholder:"NETWORKS"`
	logLevelFlag
	WhileStdin bool `hidden:"" help:"Stop when standard input ends."`
}

func (devp2pListenCmd) Help() string {
	return `
Runs a node until Ctrl-C. It prints the enode and the record of the node, which other nodes need to connect
to it. Then it reports which peers connect and disconnect.

Without --foobar the node has no protocol, but accepts all peers and shows who they are. With --discover it
finds nodes and can be found: with the protocols v4 and v5, and on the local network (lan). Use only boot nodes
of your own network, because other networks, such as Ethereum, may block your IP address for hours. For a node
with ports, use kith up.

Example:

    kith devp2p listen --foobar
    kith devp2p listen --addr 127.0.0.1:30303 --key node.key --foobar --max-peers 10
    kith devp2p listen --foobar --greet --discover lan
    kith devp2p listen --addr 127.0.0.1:0 --foobar --greet --peer enode://…@127.0.0.1:30303
    kith devp2p listen --addr 127.0.0.1:0 --foobar --discover v4,v5 --bootnodes enode://…@127.0.0.1:30303
`
}

func (c *devp2pListenCmd) Validate() error {
	if addr, err := hosttext.CleanListen(c.Addr); err == nil { // otherwise Start returns the error
		c.Addr = addr
	}
	_, discovers := opennet.Versions(c.Discover)
	switch {
	case c.MaxPeers < 1:
		return errors.New("--max-peers must be positive")
	case c.Greet && !c.Foobar:
		return errors.New("--greet needs --foobar")
	case len(c.Bootnodes) > 0 && !discovers:
		return errors.New("--bootnodes needs --discover v4, v5 or v4,v5")
	case len(c.Name) > 255:
		return errors.New("--name can have at most 255 bytes")
	}
	return nil
}

func (c *devp2pListenCmd) Run(a *app) error {
	surviveClosedOutput()
	key, err := daemon.OpenKey(c.Key, a.inform)
	if err != nil {
		return err
	}
	atomicfile.WarnReadableKey(a.warnings(), c.Key)
	l := &listener{app: a}
	l.server = &p2p.Server{
		PrivateKey: key, Name: cmp.Or(c.Name, "kith/"+buildinfo.Version()), ListenAddr: c.Addr,
		MaxPeers: c.MaxPeers, NetRestrict: c.NetRestrict,
		Logger: slog.New(slog.NewTextHandler(a.stderr, &slog.HandlerOptions{Level: c.LogLevel})),
	}
	if c.Foobar {
		protocol := &opennet.FooBar{Greet: c.Greet, Answered: l.reportAnswer}
		l.server.Protocols = []p2p.Protocol{protocol.Protocol()}
	}
	for _, n := range c.Peer {
		l.server.StaticNodes = append(l.server.StaticNodes, n.Node)
	}
	if _, ok := opennet.Versions(c.Discover); ok {
		d := newDiscovery(c.Discover, c.Bootnodes, c.NetRestrict, l.server.Logger)
		l.server.Discovery = append(l.server.Discovery, d)
	}
	if slices.Contains(c.Discover, "lan") {
		l.server.Discovery = append(l.server.Discovery, &lan.Discovery{Logger: l.server.Logger})
	}
	if err := l.server.Start(); err != nil {
		return exit.With(err, exit.Failed,
			"another program may be listening at "+c.Addr+"; --addr HOST:PORT sets another address")
	}
	return l.run(c)
}

// A listener is the node that kith devp2p listen runs.
type listener struct {
	app    *app
	server *p2p.Server
	loops  sync.WaitGroup
	mu     sync.Mutex // protects the output of app
}

type listenReport struct {
	Schema  int       `json:"schema"`
	Time    time.Time `json:"time"`
	Kind    string    `json:"kind"` // listening, connected, gone, answered or unreachable
	Enode   string    `json:"enode,omitempty"`
	Record  string    `json:"enr,omitempty"`
	ID      string    `json:"id"`
	Name    string    `json:"name,omitempty"`
	Address string    `json:"address,omitempty"`
	Inbound bool      `json:"inbound,omitempty"`
	Running []string  `json:"protocols,omitempty"`
	Caps    []string  `json:"capabilities,omitempty"`
	Answer  string    `json:"answer,omitempty"`
	Took    float64   `json:"took_ms,omitempty"`
	Why     string    `json:"why,omitempty"`
}

func (l *listener) run(c *devp2pListenCmd) error {
	ctx, cancel := context.WithCancel(l.app.ctx)
	defer cancel()
	events := l.server.Events(context.Background()) // until the server is closed, to report that peers disconnect
	l.printSelf()
	l.loops.Go(func() {
		for e := range events {
			if e.Missed > 0 {
				l.app.Note("kith: warning: the output is read too slowly, and has lost %s", plural(e.Missed, "event"))
			}
			if e.Kind == p2p.PeerUp || e.Kind == p2p.PeerDown {
				l.reportPeer(e)
				awaitReader(ctx, l.app.Out)
			}
		}
	})
	for _, n := range c.Peer {
		l.loops.Go(func() { l.checkPeer(ctx, n.Node) })
	}
	var stdinEnd <-chan error
	if c.WhileStdin {
		stdinEnd = endOf(l.app.stdin)
	}
	select {
	case <-ctx.Done():
	case <-stdinEnd:
	}
	err := l.server.Close()
	cancel()
	l.loops.Wait()
	return err
}

func (l *listener) printSelf() {
	self := l.server.Self()
	r := listenReport{Kind: "listening", Enode: self.String(), Record: self.Record.String(), ID: self.IDText()}
	r.Schema, r.Time = schema, time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.app.Announce(r, func() string { return r.Enode + "\n" + r.Record })
	if at, err := netip.ParseAddrPort(l.server.Addr().String()); err == nil && at.Addr().IsUnspecified() {
		l.app.Note("listening on all addresses: on other machines, replace 127.0.0.1 by an address of this machine")
	}
}

// report prints a sentence to standard error, or the report to standard output in a format for
// programs.
func (l *listener) report(r listenReport, sentence string) {
	r.Schema, r.Time = schema, time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.app.IsTable() {
		l.app.Note("%s  %s", r.Time.Local().Format("15:04:05.000"), sentence)
		return
	}
	l.app.Announce(r, nil)
}

func (l *listener) reportPeer(e p2p.Event) {
	r := newPeerReport("connected", e.Peer)
	if e.Kind == p2p.PeerDown {
		r.Kind = "gone"
	}
	if e.Err != nil {
		r.Why = e.Err.Error()
	}
	l.report(r, backend.PeerSentence(e))
}

func newPeerReport(kind string, p *p2p.Peer) listenReport {
	n := p.Node()
	return listenReport{
		Kind: kind, Enode: n.String(), ID: n.IDText(), Name: p.Name(), Address: p.RemoteAddr().String(), Inbound: p.Inbound(),
		Running: backend.Texts(p.Running()), Caps: backend.Texts(p.Caps()),
	}
}

func (l *listener) reportAnswer(p *p2p.Peer, word string, took time.Duration) {
	r := newPeerReport("answered", p)
	r.Answer, r.Took = word, millis(took)
	l.report(r, fmt.Sprintf("peer answered %s: foo -> %s after %s",
		p.Node().Short(), safetext.Line(word, 60), formatMillis(r.Took)))
}

// checkPeer reports once if a node from --peer cannot be reached.
func (l *listener) checkPeer(ctx context.Context, n *node.Node) {
	if why := dialProblem(ctx, l.server, n); why != "" {
		r := listenReport{Kind: "unreachable", Enode: n.String(), ID: n.IDText(), Why: why}
		l.report(r, "peer cannot be reached, trying again: "+why)
	}
}

// dialProblem dials a node and returns why that has failed, or "" if it has not or the server is
// closed.
func dialProblem(ctx context.Context, server *p2p.Server, n *node.Node) string {
	lease, err := server.Dial(ctx, n)
	if err == nil {
		lease.Release()
		return ""
	}
	if ctx.Err() != nil || errors.Is(err, p2p.ErrClosed) {
		return ""
	}
	if _, hint := opennet.Explain(err); hint != "" {
		return err.Error() + " (" + hint + ")"
	}
	return err.Error()
}

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
