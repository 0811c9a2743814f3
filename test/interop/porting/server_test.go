package porting

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	gethcrypto "github.com/ethereum/go-ethereum/crypto"
	gethlog "github.com/ethereum/go-ethereum/log"
	gethp2p "github.com/ethereum/go-ethereum/p2p"
	"github.com/ethereum/go-ethereum/p2p/enode"
	"github.com/ethereum/go-ethereum/p2p/enr"
	gethnat "github.com/ethereum/go-ethereum/p2p/nat"
	"github.com/ethereum/go-ethereum/p2p/netutil"

	"kith/crypto"
	"kith/discover"
	"kith/nat"
	"kith/node"
	"kith/p2p"
)

// differ checks a documented difference: want has the result of Kith, a semicolon, and that of geth.
func differ(t *testing.T, name string, ours, theirs any, want string) {
	t.Helper()
	same(t, name+", of Kith and geth", fmt.Sprintf("%v; %v", ours, theirs), want)
}

// twins returns a server of each kind with the same key and settings. Their protocol sends one message and
// waits for one.
func twins() (*p2p.Server, *gethp2p.Server) {
	ours := &p2p.Server{
		PrivateKey: must(crypto.ParseKeyHex(keyHex)), ListenAddr: "127.0.0.1:0", MaxPeers: 10, Logger: slog.New(slog.DiscardHandler),
		Protocols: []p2p.Protocol{{Name: "x", Version: 1, Length: 1, Run: func(_ *p2p.Peer, rw p2p.MsgReadWriter) error {
			return errors.Join(p2p.Send(rw, 0, "hello"), p2p.ExpectMsg(rw, 0, nil))
		}}},
	}
	theirs := &gethp2p.Server{Config: gethp2p.Config{
		PrivateKey: must(gethcrypto.HexToECDSA(keyHex)), ListenAddr: "127.0.0.1:0", MaxPeers: 10, NoDiscovery: true,
		Protocols: []gethp2p.Protocol{{Name: "x", Version: 1, Length: 1, Run: func(_ *gethp2p.Peer, rw gethp2p.MsgReadWriter) error {
			return errors.Join(gethp2p.Send(rw, 0, "hello"), gethp2p.ExpectMsg(rw, 0, nil))
		}}},
	}}
	return ours, theirs
}

func startTwins(t *testing.T, ours *p2p.Server, theirs *gethp2p.Server) {
	t.Helper()
	noError(t, ours.Start(), theirs.Start())
	t.Cleanup(func() {
		theirs.Stop()
		noError(t, ours.Close())
	})
}

// A visitor is a peer for one of the twins.
type visitor struct {
	*p2p.Server
	reads chan error // the results of reading the twin's message, and of the next read
}

func visitorKey(number int) *crypto.PrivateKey {
	return must(crypto.ParseKeyHex(fmt.Sprintf("%064x", number+1)))
}

func startVisitor(t *testing.T, number int) visitor {
	srv, _ := twins()
	v := visitor{srv, make(chan error, 10)}
	v.PrivateKey, v.Name = visitorKey(number), strings.Repeat("n", 30)
	v.Protocols[0].Run = func(_ *p2p.Peer, rw p2p.MsgReadWriter) error {
		v.reads <- p2p.ExpectMsg(rw, 0, "hello")
		v.reads <- p2p.ExpectMsg(rw, 0, nil)
		return nil
	}
	noError(t, v.Start())
	t.Cleanup(func() { noError(t, v.Close()) })
	return v
}

func (v visitor) enode() *enode.Node { return enode.MustParse(v.Self().String()) }

// visit dials a twin, and returns nil when that runs its protocol.
func (v visitor) visit(t *testing.T, twin fmt.Stringer) error {
	if _, err := v.Dial(t.Context(), must(node.Parse(twin.String()))); err != nil {
		return err
	}
	return <-v.reads
}

// admitted returns how many of five visitors a twin accepts.
func admitted(t *testing.T, twin fmt.Stringer) (count int) {
	for i := range 5 {
		if startVisitor(t, i).visit(t, twin) == nil {
			count++
		}
	}
	return count
}

// logLines receives the log of a short test.
type logLines chan string

func newLog() (logLines, slog.Handler) {
	lines := make(logLines, 1000)
	return lines, slog.NewTextHandler(lines, &slog.HandlerOptions{Level: gethlog.LevelTrace})
}

func (l logLines) Write(b []byte) (int, error) {
	l <- string(b)
	return len(b), nil
}

// next waits for a line that contains one of the texts.
func (l logLines) next(texts ...string) string {
	for {
		line := <-l
		if slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(line, text) }) {
			return line
		}
	}
}

func TestServer_Slots(t *testing.T) {
	for name, tt := range map[string]struct {
		maxPeers, dialRatio         int
		noDial, trusted, candidates bool
		want                        string
	}{
		"MaxPeers 0":              {want: "5; 0"},
		"MaxPeers 0 with trusted": {trusted: true, want: "5; 1"},
		"nothing to dial":         {maxPeers: 3, want: "3; 2"},
		"default DialRatio":       {maxPeers: 4, candidates: true, want: "3; 3"},
		"DialRatio 2":             {maxPeers: 4, dialRatio: 2, candidates: true, want: "2; 2"},
		"DialRatio 1":             {maxPeers: 4, dialRatio: 1, candidates: true, want: "1; 0"},
		"NoDial":                  {maxPeers: 3, noDial: true, candidates: true, want: "3; 3"},
		"TrustedNodes":            {maxPeers: 3, noDial: true, trusted: true, want: "4; 3"},
	} {
		t.Run(name, func(t *testing.T) {
			ours, theirs := twins()
			ours.MaxPeers, theirs.MaxPeers = tt.maxPeers, tt.maxPeers
			ours.DialRatio, theirs.DialRatio = tt.dialRatio, tt.dialRatio
			ours.NoDial, theirs.NoDial = tt.noDial, tt.noDial
			if tt.trusted {
				trustFirstVisitor(ours, theirs)
			}
			if tt.candidates {
				ours.Protocols[0].DialCandidates, theirs.Protocols[0].DialCandidates = candidates(), enode.IterNodes(nil)
			}
			startTwins(t, ours, theirs)
			differ(t, "inbound peers", admitted(t, ours.Self()), admitted(t, theirs.Self()), tt.want)
		})
	}
}

func trustFirstVisitor(ours *p2p.Server, theirs *gethp2p.Server) {
	n := node.NewV4(visitorKey(0).Public())
	ours.TrustedNodes, theirs.TrustedNodes = []node.ID{n.ID}, []*enode.Node{enode.MustParse(n.String())}
}

func candidates(nodes ...*node.Node) func(context.Context) iter.Seq[*node.Node] {
	return func(context.Context) iter.Seq[*node.Node] { return slices.Values(nodes) }
}

func TestServer_NetRestrict(t *testing.T) {
	for network, want := range map[string]string{"127.0.0.0/8": "5; 5", "192.0.2.0/24": "0; 0", "": "5; 0"} {
		ours, theirs := twins()
		theirs.NetRestrict = must(netutil.ParseNetlist(network))
		ours.NetRestrict = *theirs.NetRestrict
		startTwins(t, ours, theirs)
		differ(t, "peers within "+network, admitted(t, ours.Self()), admitted(t, theirs.Self()), want)
	}
}

// Two silent connections compete for one handshake.
func TestServer_MaxPendingPeers(t *testing.T) {
	ours, theirs := twins()
	ours.MaxPendingPeers, theirs.MaxPendingPeers = 1, 1
	ours.HandshakeTimeout = time.Hour
	lines, handler := newLog()
	theirs.Logger = gethlog.NewLogger(handler)
	startTwins(t, ours, theirs)

	first, second := must(net.Dial("tcp", theirs.ListenAddr)), must(net.Dial("tcp", theirs.ListenAddr))
	closed := make(chan error, 2)
	for range 2 {
		conn := must(net.Dial("tcp", ours.Addr().String()))
		defer conn.Close()
		go func() {
			_, err := conn.Read(make([]byte, 1))
			closed <- err
		}()
	}
	<-closed
	same(t, "connections that Kith has dropped", ours.Stats().PendingFull, 1)

	noError(t, second.Close(), first.Close())
	steps := []string{"Accepted connection", "Failed RLPx handshake"}
	for _, want := range slices.Repeat(steps, 2) {
		if line := lines.next(steps...); !strings.Contains(line, want) {
			t.Errorf("geth logs %q, want %q", line, want)
		}
	}
}

// A node reconnects while the Run of its first session has not returned.
func TestServer_Reconnect(t *testing.T) {
	ours, theirs := twins()
	run, gethRun := ours.Protocols[0].Run, theirs.Protocols[0].Run
	disconnected := make(chan error, 4)
	ours.Protocols[0].Run = func(p *p2p.Peer, rw p2p.MsgReadWriter) error {
		err := run(p, rw)
		<-p.Session().Done()
		disconnected <- err
		<-t.Context().Done()
		return nil
	}
	theirs.Protocols[0].Run = func(p *gethp2p.Peer, rw gethp2p.MsgReadWriter) error {
		disconnected <- gethRun(p, rw)
		<-t.Context().Done()
		return nil
	}
	startTwins(t, ours, theirs)
	runsAgain := func(twin fmt.Stringer) bool {
		v := startVisitor(t, 0)
		noError(t, v.visit(t, twin), v.Close())
		<-disconnected
		return startVisitor(t, 0).visit(t, twin) == nil
	}
	differ(t, "a second Run starts", runsAgain(ours.Self()), runsAgain(theirs.Self()), "true; false")
}

func TestServer_BeforeStart(t *testing.T) {
	ours, theirs := twins()
	differ(t, "Self is nil", ours.Self() == nil, theirs.Self() == nil, "true; false")
	same(t, "the port of geth's Self", theirs.Self().TCP(), 0)
	differ(t, "NodeInfo.ID", ours.NodeInfo().ID, theirs.NodeInfo().ID, "; "+theirs.Self().ID().String())
	differ(t, "the default Name", ours.NodeInfo().Name, theirs.NodeInfo().Name, "kith; ")
}

func TestServer_Start(t *testing.T) {
	for name, change := range map[string]func(*p2p.Server, *gethp2p.Server){
		"Length 0": func(ours *p2p.Server, theirs *gethp2p.Server) {
			ours.Protocols[0].Length, theirs.Protocols[0].Length = 0, 0
		},
		"a protocol twice": func(ours *p2p.Server, theirs *gethp2p.Server) {
			ours.Protocols, theirs.Protocols = slices.Repeat(ours.Protocols, 2), slices.Repeat(theirs.Protocols, 2)
		},
		"NoDial with StaticNodes": func(ours *p2p.Server, theirs *gethp2p.Server) {
			v := startVisitor(t, 0)
			ours.NoDial, theirs.NoDial = true, true
			ours.StaticNodes, theirs.StaticNodes = []*node.Node{v.Self()}, []*enode.Node{v.enode()}
		},
		"a stopped server": func(ours *p2p.Server, theirs *gethp2p.Server) {
			theirs.ListenAddr = "" // another socket could take the port
			noError(t, ours.Start(), theirs.Start(), ours.Close())
			theirs.Stop()
		},
	} {
		ours, theirs := twins()
		change(ours, theirs)
		differ(t, "Start accepts "+name, ours.Start() == nil, theirs.Start() == nil, "false; true")
		theirs.Stop()
	}
	same(t, "Start without a key fails", new(p2p.Server).Start() != nil, new(gethp2p.Server).Start() != nil)
}

func TestServer_NodeInfo(t *testing.T) {
	ours, theirs := twins()
	ours.Name, theirs.Name = "twin", "twin"
	ours.Protocols[0].Attributes, theirs.Protocols[0].Attributes = map[string]any{"a": "b"}, []enr.Entry{enr.WithEntry("a", "b")}
	for _, version := range []uint{2, 1} {
		info := func() any { return version }
		ours.Protocols = append(ours.Protocols, p2p.Protocol{Name: "w", Version: version, Length: 1, Run: ours.Protocols[0].Run, NodeInfo: info})
		theirs.Protocols = append(theirs.Protocols, gethp2p.Protocol{Name: "w", Version: version, Length: 1, NodeInfo: info})
	}
	startTwins(t, ours, theirs)
	a, b := ours.NodeInfo(), theirs.NodeInfo()
	same(t, "ID, Name and IP", []string{a.ID, a.Name, a.IP}, []string{b.ID, b.Name, b.IP})
	differ(t, "Protocols", a.Protocols, b.Protocols, "map[w:1 x:unknown]; map[w:2 x:unknown]")
	differ(t, "Server.ListenAddr", ours.ListenAddr, theirs.ListenAddr, "127.0.0.1:0; "+b.ListenAddr)
	port, gethPort := netip.MustParseAddrPort(a.ListenAddr).Port(), netip.MustParseAddrPort(b.ListenAddr).Port()
	differ(t, "Ports", a.Ports, b.Ports, fmt.Sprintf("{0 %d}; {0 %d}", port, gethPort))
	same(t, "Enode", strings.Replace(a.Enode, a.ListenAddr, b.ListenAddr, 1)+"?discport=0", b.Enode)
	for _, record := range []string{a.ENR, b.ENR} {
		var value string
		noError(t, enode.MustParse(record).Load(enr.WithEntry("a", &value)))
		same(t, "the attribute in "+record, value, "b")
	}
	offered := func(twin fmt.Stringer) []p2p.Cap {
		v := startVisitor(t, 0)
		noError(t, v.visit(t, twin))
		return v.Peers()[0].Caps()
	}
	same(t, "Caps", offered(ours.Self()), offered(theirs.Self()))
}

// The address is only announced. Kith's Start does not wait for it.
func TestServer_NAT(t *testing.T) {
	ours, theirs := twins()
	public := netip.MustParseAddr("192.0.2.1")
	ours.NAT, theirs.NAT = nat.Fixed(public), gethnat.ExtIP(public.AsSlice())
	startTwins(t, ours, theirs)
	for changed := ours.Local().Changed(); ours.NodeInfo().IP == "127.0.0.1"; changed = ours.Local().Changed() {
		<-changed
	}
	same(t, "IP", ours.NodeInfo().IP, theirs.NodeInfo().IP)
}

func TestServer_Dials(t *testing.T) {
	for _, static := range []bool{true, false} {
		ours, theirs := twins()
		a, b := startVisitor(t, 0), startVisitor(t, 0)
		if static {
			ours.StaticNodes, theirs.StaticNodes = []*node.Node{a.Self()}, []*enode.Node{b.enode()}
		} else {
			ours.Protocols[0].DialCandidates, theirs.Protocols[0].DialCandidates = candidates(a.Self()), enode.IterNodes([]*enode.Node{b.enode()})
			theirs.NoDiscovery, theirs.ListenAddr = false, "" // with NoDiscovery, geth ignores the candidates
			theirs.Config.DiscoveryV4, theirs.DiscAddr = true, "127.0.0.1:0"
		}
		startTwins(t, ours, theirs)
		noError(t, <-a.reads, <-b.reads)
		same(t, "Static", ours.PeersInfo()[0].Network.Static, theirs.PeersInfo()[0].Network.Static)
		ours.RemovePeer(a.Self().ID)
		theirs.RemovePeer(b.enode())
		differ(t, "RemovePeer sends DiscRequested", errors.Is(<-a.reads, p2p.DiscRequested), errors.Is(<-b.reads, p2p.DiscRequested), "true; true")
	}
}

func TestServer_InboundPeer(t *testing.T) {
	ours, theirs := twins()
	trustFirstVisitor(ours, theirs)
	ours.Protocols[0].PeerInfo = func(id node.ID) any { return id.Hex() }
	theirs.Protocols[0].PeerInfo = func(id enode.ID) any { return id.String() }
	lines, handler := newLog()
	ours.Logger, theirs.Logger = slog.New(handler), gethlog.NewLogger(handler)
	startTwins(t, ours, theirs)
	same(t, "PeersInfo without peers", string(must(json.Marshal(ours.PeersInfo()))), string(must(json.Marshal(theirs.PeersInfo()))))
	a, b := startVisitor(t, 0), startVisitor(t, 0)
	noError(t, a.visit(t, ours.Self()), b.visit(t, theirs.Self()))

	p, q := ours.Peers()[0], theirs.Peers()[0]
	id := q.ID().String()
	same(t, "the peer", []any{p.ID().Hex(), p.Inbound(), p.Trusted(), p.Info().Protocols}, []any{id, q.Inbound(), q.Trusted(), q.Info().Protocols})
	differ(t, "LocalAddr", p.LocalAddr(), q.LocalAddr(), ours.Addr().String()+"; "+theirs.ListenAddr)
	differ(t, "Name", p.Name(), q.Name(), a.Name+"; "+b.Name[:20]+"...")
	differ(t, "Node", p.Node().Hosts, q.Node().TCP(), fmt.Sprintf("[%v]; %d", a.Addr(), b.Peers()[0].LocalAddr().Port()))
	differ(t, "String", p, q, fmt.Sprintf("%s at %v; Peer %s %v", id[:8], p.RemoteAddr(), id[:16], q.RemoteAddr()))
	p.Log().Info("marker")
	q.Log().Info("marker")
	for _, want := range []string{"peer=" + id[:8], "id=" + id} {
		same(t, "Log has "+want, strings.Contains(lines.next("marker"), want), true)
	}
	p.Disconnect(p2p.DiscUselessPeer)
	q.Disconnect(gethp2p.DiscUselessPeer)
	differ(t, "Disconnect sends its reason", errors.Is(<-a.reads, p2p.DiscUselessPeer), errors.Is(<-b.reads, p2p.DiscUselessPeer), "true; true")
}

func TestServer_MsgEvents(t *testing.T) {
	ours, theirs := twins()
	ours.EnableMsgEvents, theirs.EnableMsgEvents = true, true
	startTwins(t, ours, theirs)
	events, gethEvents := ours.Events(t.Context()), make(chan *gethp2p.PeerEvent, 10)
	defer theirs.SubscribeEvents(gethEvents).Unsubscribe()
	noError(t, startVisitor(t, 0).visit(t, ours.Self()), startVisitor(t, 0).visit(t, theirs.Self()))
	same(t, "geth's first event", (<-gethEvents).Type, gethp2p.PeerEventTypeAdd)
	want := <-gethEvents
	for e := range events {
		if e.Kind == p2p.MsgSent {
			same(t, "the event", []any{e.Peer.ID().Hex(), e.Cap.Name, e.Code, e.Bytes}, []any{want.Peer, want.Protocol, *want.MsgCode, *want.MsgSize})
			return
		}
	}
	t.Error("Events has no MsgSent")
}

// With a discovery, both servers begin by sending a discv4 ping to the boot node.
func TestServer_BootstrapNodes(t *testing.T) {
	a, b := must(net.ListenPacket("udp", "127.0.0.1:0")), must(net.ListenPacket("udp", "127.0.0.1:0"))
	defer a.Close()
	defer b.Close()
	v := startVisitor(t, 0)
	url := func(conn net.PacketConn) string {
		return fmt.Sprintf("%v?discport=%d", v.Self(), conn.LocalAddr().(*net.UDPAddr).Port)
	}
	ours, theirs := twins()
	ours.BootstrapNodes, theirs.BootstrapNodes = []*node.Node{must(node.Parse(url(a)))}, []*enode.Node{enode.MustParse(url(b))}
	ours.Discovery = []p2p.Discovery{&discover.Discovery{ListenAddr: "127.0.0.1:0", Versions: discover.V4}}
	theirs.NoDiscovery, theirs.Config.DiscoveryV4, theirs.DiscAddr = false, true, "127.0.0.1:0"
	startTwins(t, ours, theirs)
	packetType := func(conn net.PacketConn) byte {
		packet := make([]byte, 1280)
		_, _, err := conn.ReadFrom(packet)
		noError(t, err)
		return packet[32+65] // after the hash and the signature
	}
	same(t, "the type of the first packet", packetType(a), packetType(b))
}
