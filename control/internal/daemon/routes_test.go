package daemon

import (
	"bytes"
	"context"
	"crypto/x509/pkix"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/internal/access"
	"kith/internal/tier"
	"kith/mtls"
	"kith/node"
	"kith/p2p"
	"kith/port"
	"kith/relay"
	"kith/topic"
)

// TestEveryRoute sends texts between the node a and the peer bob, which never looks at an answer. A route is open if
// the text arrives. The member uses each route before it loses access, which shows that the attempts are valid.
func TestEveryRoute(t *testing.T) {
	tier.Integration(t)
	for _, route := range []struct {
		name    string
		port    uint16 // of a, if a guest can be admitted
		prepare func(*routeRig) attempt
	}{
		{"request", requestPort, (*routeRig).request},
		{"send", sendPort, (*routeRig).send},
		{"unreliable", unreliablePort, (*routeRig).unreliable},
		{"connection", streamPort, (*routeRig).connection},
		{"resumed connection", streamPort, (*routeRig).resumed},
		{"files", filesPort, (*routeRig).files},
		{"relay", requestPort, (*routeRig).relayed},
		{"subscribe", 0, (*routeRig).subscribe},
		{"publish", 0, (*routeRig).publish},
		{"provide @NAME", 0, (*routeRig).provideByName},
		{"provide by key", 0, (*routeRig).provideByKey},
		{"provide for all", 0, (*routeRig).provideForAll},
		{"provide for the proxy", 0, (*routeRig).provideForProxy},
		{"call @NAME", requestPort, (*routeRig).callByName},
		{"call by key", requestPort, (*routeRig).callByKey},
		{"call through a proxy", streamPort, (*routeRig).callThroughProxy},
	} {
		losesAccess := func(r *routeRig) {
			try := route.prepare(r)
			r.wantOpen(try)
			must(r.t, r.reload(routeKeys+`, "allow": {"*": ["b"]}, "providers": {"*": ["b"]}`))
			r.wantClosed(try)
		}
		t.Run(route.name+"/member", func(t *testing.T) { losesAccess(newRouteRig(t)) })
		t.Run(route.name+"/guest", func(t *testing.T) {
			r := newRouteRig(t, "a:99", fmt.Sprint("b:", route.port))
			r.wantClosed(route.prepare(r))
		})
		if route.port != 0 {
			t.Run(route.name+"/guest with this port", func(t *testing.T) { losesAccess(newRouteRig(t, fmt.Sprint("a:", route.port))) })
		}
	}
}

// No rule restricts custom protocols, so only a guest is excluded.
func TestCustomProtocolsExcludeGuests(t *testing.T) {
	tier.Integration(t)
	for _, name := range []string{"chat", "relay"} {
		for _, only := range [][]string{nil, {"a:1"}} {
			t.Run(fmt.Sprint(name, only), func(t *testing.T) {
				r := newRouteRig(t, only...)
				write := r.session(r.transport(), r.recording(name, customVersion))
				want := r.wantClosed
				if only == nil {
					want = r.wantOpen
				}
				want(func(text []byte) { write(0, text) })
			})
		}
	}
}

// An attempt tries to pass a text over a route. It ignores errors, because only the arrival counts.
type attempt func(text []byte)

const (
	requestPort uint16 = iota + 1
	sendPort
	unreliablePort
	streamPort
	filesPort
)

const (
	proxyKeys     = `"proxy": "127.0.0.1:0", "proxy_users": ["all"]`
	routeKeys     = proxyKeys + `, "serve": [{"port": 5, "files": "share"}]`
	customVersion = 7
)

// A routeRig is a daemon without rules, the certificate of bob, and all that either has received.
type routeRig struct {
	reloadRig
	bob *cert.Snapshot

	mu      sync.Mutex
	arrived []byte
}

func newRouteRig(t *testing.T, only ...string) *routeRig {
	ca, err := enter(t).CA()
	must(t, err)
	key, err := cert.GenerateKey(cert.Ed25519)
	must(t, err)
	leaf, err := ca.Certify(key.Public(), pkix.Name{CommonName: "bob", OrganizationalUnit: access.Limits{Only: only}.Units()}, nil, 0, time.Now())
	must(t, err)
	keyPEM, err := cert.EncodeKey(key)
	must(t, err)
	r := &routeRig{Daemon: newDaemon(t, routeKeys), t: t, keys: routeKeys}
	r.bob, err = cert.Material{CA: cert.EncodeCerts(ca.Cert), Cert: cert.EncodeCerts(leaf), Key: keyPEM}.Load(time.Now())
	must(t, err)
	r.bob.Leaf.Subject.OrganizationalUnit = nil // so that its own node does not obey the limits

	must(t, os.Mkdir("share", 0o700))
	r.Note = func(string, ...any) {}
	r.Load = func() (*cluster.Config, error) { return parse(r.keys) }
	r.Setup = func(n *cluster.Node) error {
		n.Protocols = []p2p.Protocol{r.recording("chat", customVersion), r.recording("relay", customVersion)}
		r.offer(n, "a")
		return nil
	}
	must(t, r.Start(t.Context()))
	return r
}

func (r *routeRig) Write(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.arrived = append(r.arrived, b...)
	return len(b), nil
}

// patience is the number of attempts for a text that must arrive: a minute, for a busy machine.
const patience = 3000

// passes repeats an attempt until its text has arrived.
func (r *routeRig) passes(try attempt, text string, times int) (ok bool) {
	for i := 0; i < times && !ok; i++ {
		try([]byte(text))
		<-time.After(20 * time.Millisecond)
		r.mu.Lock()
		ok = bytes.Contains(r.arrived, []byte(text))
		r.mu.Unlock()
	}
	return ok
}

func (r *routeRig) wantOpen(try attempt) {
	if !r.passes(try, "permitted", patience) {
		r.t.Fatal("the route is closed, want it open")
	}
}

func (r *routeRig) wantClosed(try attempt) {
	if r.passes(try, "forbidden", 6) {
		r.t.Error("the route is open, want it closed")
	}
}

// offer adds a port of each mode, as the services PREFIX-MODE.
func (r *routeRig) offer(n *cluster.Node, prefix string) {
	record := port.HandlerFunc(func(_ context.Context, m *port.Message) ([]byte, error) {
		_, err := r.Write(m.Data)
		return nil, err
	})
	must(r.t, n.Handle(requestPort, prefix+"-request", port.Request, record))
	must(r.t, n.Handle(sendPort, prefix+"-send", port.Send, record))
	must(r.t, n.Handle(unreliablePort, prefix+"-unreliable", port.Unreliable, record))
	ln, err := n.Listen(streamPort, prefix+"-stream")
	must(r.t, err)
	go func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			go func() {
				defer c.Close()
				io.Copy(r, c)
			}()
		}
	}()
}

func (r *routeRig) recording(name string, version uint) p2p.Protocol {
	return p2p.Protocol{Name: name, Version: version, Length: 32, Run: func(_ *p2p.Peer, rw p2p.MsgReadWriter) error {
		for {
			m, err := rw.ReadMsg()
			if err != nil {
				return err
			}
			r.Write(m.Payload)
		}
	}}
}

func (r *routeRig) transport() *mtls.Transport {
	return &mtls.Transport{Credentials: r.bob, Logger: discard}
}

// connect opens a session of bob with one protocol.
func (r *routeRig) connect(to *cluster.Node, transport p2p.Transport, p p2p.Protocol) {
	s := &p2p.Server{Transport: transport, Policy: p2p.OnDemand, Epoch: 1, Protocols: []p2p.Protocol{p}, Logger: discard}
	must(r.t, s.Start())
	r.t.Cleanup(func() { s.Close() })
	_, err := s.Dial(r.t.Context(), &node.Node{ID: to.ID().ID, Hosts: []string{to.Addr().String()}})
	must(r.t, err)
}

// A frameWriter sends a message with big-endian fields, as docs/internals/WIRE.md specifies them.
type frameWriter func(code uint64, fields ...any)

func (r *routeRig) session(transport p2p.Transport, p p2p.Protocol) frameWriter {
	opened, run := make(chan p2p.MsgWriter, 1), p.Run
	p.Run = func(peer *p2p.Peer, rw p2p.MsgReadWriter) error {
		opened <- rw
		return run(peer, rw)
	}
	r.connect(r.Cluster, transport, p)
	w := <-opened
	return func(code uint64, fields ...any) {
		var b bytes.Buffer
		for _, f := range fields {
			must(r.t, binary.Write(&b, binary.BigEndian, f))
		}
		w.WriteMsg(p2p.Msg{Code: code, Payload: b.Bytes()})
	}
}

const (
	frameOpen     = 0
	frameRequest  = 4
	frameSend     = 12
	frameDatagram = 18
	frameBytes    = 22
	frameResume   = 26

	rawWindow = uint32(1 << 16)
)

// onPort calls on the first stream, which may have been admitted, and on a new one.
func (r *routeRig) onPort(transport p2p.Transport, number uint16, call func(write frameWriter, stream uint32, text []byte)) attempt {
	write := r.session(transport, r.recording("port", 1))
	maxReply := rawWindow
	if number >= streamPort {
		maxReply = 0 // asks for a connection
	}
	stream := uint32(1)
	open := func() {
		var client []byte
		if maxReply != 0 {
			client = binary.BigEndian.AppendUint64(nil, uint64(stream)) // each stream has a Client of its own
		}
		write(frameOpen, stream, number, rawWindow, maxReply, uint64(0), client)
	}
	open()
	return func(text []byte) {
		call(write, 1, text)
		stream++
		open()
		call(write, stream, text)
	}
}

func (r *routeRig) requestOver(transport p2p.Transport) attempt {
	var id uint32
	return r.onPort(transport, requestPort, func(write frameWriter, stream uint32, text []byte) {
		id++
		write(frameRequest, id, stream, uint64(0), text)
	})
}

func (r *routeRig) oneWay(number uint16, code uint64) attempt {
	return r.onPort(r.transport(), number, func(write frameWriter, stream uint32, text []byte) { write(code, stream, text) })
}

func (r *routeRig) request() attempt    { return r.requestOver(r.transport()) }
func (r *routeRig) send() attempt       { return r.oneWay(sendPort, frameSend) }
func (r *routeRig) unreliable() attempt { return r.oneWay(unreliablePort, frameDatagram) }
func (r *routeRig) connection() attempt { return r.oneWay(streamPort, frameBytes) }

func (r *routeRig) files() attempt {
	return r.onPort(r.transport(), filesPort, func(write frameWriter, stream uint32, text []byte) {
		must(r.t, os.WriteFile("share/"+string(text), nil, 0o600))
		write(frameBytes, stream, []byte(`{"op":"list","path":"."}`+"\n"))
	})
}

// resumed sends only on later sessions than that which has opened the connection.
func (r *routeRig) resumed() attempt {
	const token, stepResume, timeout = uint64(7), uint8(1), uint32(60_000)
	stream := uint32(1)
	network := &cuttableNetwork{}
	transport := func() p2p.Transport {
		return &mtls.Transport{Credentials: r.bob, Network: network, NoQUIC: true, Logger: discard}
	}
	write := r.session(transport(), r.recording("port", 1))
	write(frameOpen, stream, streamPort, rawWindow, uint32(0), uint64(0), token, timeout)
	return func(text []byte) {
		r.awaitPong(write, stream)
		lost := r.Cluster.Server().Peer(r.bob.ID)
		network.conn.Close()
		<-lost.Done()
		stream++
		write = r.session(transport(), r.recording("port", 1))
		write(frameResume, stream, stepResume, token, uint64(0), rawWindow, stream, streamPort)
		write(frameBytes, stream, text)
	}
}

// awaitPong returns when a has handled the earlier frames.
func (r *routeRig) awaitPong(write frameWriter, number uint32) {
	const framePing = 19
	if !r.passes(func(token []byte) { write(framePing, token) }, fmt.Sprintf("%04d", number), patience) {
		r.t.Fatal("no answer to a ping")
	}
}

// A cuttableNetwork keeps the last connection that it has dialled.
type cuttableNetwork struct {
	net.ListenConfig
	conn net.Conn
}

func (n *cuttableNetwork) DialContext(ctx context.Context, network, address string) (_ net.Conn, err error) {
	n.conn, err = new(net.Dialer).DialContext(ctx, network, address)
	return n.conn, err
}

// A circuitTransport dials through a relay.
type circuitTransport struct {
	*mtls.Transport
	circuits *relay.Relay
	through  node.ID
}

func (t circuitTransport) Dial(ctx context.Context, n *node.Node) (p2p.Session, error) {
	conn, err := t.circuits.Dial(ctx, t.through, n.ID)
	if err != nil {
		return nil, err
	}
	return t.Client(ctx, conn, n.ID)
}

// relayed goes through b, which a always admits.
func (r *routeRig) relayed() attempt {
	b := r.join(&cluster.Node{CA: "ca.pem", Cert: "b.crt", Key: "b.key"})
	circuits := new(relay.Relay)
	r.connect(b, r.transport(), circuits.Protocol())
	return r.requestOver(circuitTransport{r.transport(), circuits, b.ID().ID})
}

const (
	recordWant   = 1
	recordFollow = 4
	recordOpen   = 8
	recordStart  = 13
	recordData   = 15
)

func (r *routeRig) subscribe() attempt {
	write := r.session(r.transport(), r.recording(topic.ProtocolName, topic.ProtocolVersion))
	return func(text []byte) {
		must(r.t, r.Cluster.Topics().Publish(r.t.Context(), "t", text))
		write(0, []byte{recordWant, 1, 't'}, binary.AppendUvarint([]byte{recordFollow, 1, 1, 0}, 1<<20))
	}
}

func (r *routeRig) publish() attempt {
	sub, err := r.Cluster.Topics().Subscribe("t")
	must(r.t, err)
	go func() {
		for m := range sub.Messages(r.t.Context()) {
			r.Write(m.Data)
		}
	}()
	write := r.session(r.transport(), r.recording(topic.ProtocolName, topic.ProtocolVersion))
	write(0, []byte{recordOpen, 1, 0, 0, 1, 't'}, []byte{recordStart, 1, 1, 1, 0})
	var position uint64
	return func(text []byte) {
		position++
		write(0, uint8(recordData), uint32(1), uint32(20+len(text)), position, uint16(1), uint8(len(text)), text)
	}
}

func (r *routeRig) join(n *cluster.Node) *cluster.Node {
	n.ListenAddr = "127.0.0.1:0"
	n.Seeds = []string{r.Cluster.Addr().String()}
	n.Logger = discard
	must(r.t, n.Start())
	r.t.Cleanup(func() { n.Close() })
	must(r.t, n.AwaitJoin(r.t.Context()))
	return n
}

// bobsNode announces services, whether or not it may.
func (r *routeRig) bobsNode() *cluster.Node {
	n := &cluster.Node{Credentials: r.bob}
	r.offer(n, "bob")
	return r.join(n)
}

// briefly keeps a call from waiting for a provider.
func (r *routeRig) briefly(call func(ctx context.Context, text []byte)) attempt {
	return func(text []byte) {
		ctx, cancel := context.WithTimeout(r.t.Context(), 100*time.Millisecond)
		defer cancel()
		call(ctx, text)
	}
}

func (r *routeRig) byName(s *cluster.Service) attempt {
	return r.briefly(func(ctx context.Context, text []byte) { s.Request(ctx, text) })
}

func (r *routeRig) byKey(s *cluster.Service) attempt {
	return r.briefly(func(ctx context.Context, text []byte) { s.RequestKey(ctx, "key", text) })
}

func (r *routeRig) bobsService(name string) *cluster.Service {
	r.bobsNode()
	return r.Cluster.Service(name)
}

func (r *routeRig) callByName() attempt    { return r.byName(r.bobsNode().Service("a-request")) }
func (r *routeRig) callByKey() attempt     { return r.byKey(r.bobsNode().Service("a-request")) }
func (r *routeRig) provideByName() attempt { return r.byName(r.bobsService("bob-request")) }
func (r *routeRig) provideByKey() attempt  { return r.byKey(r.bobsService("bob-request")) }

func (r *routeRig) provideForAll() attempt {
	s := r.bobsService("bob-send")
	return r.briefly(func(ctx context.Context, text []byte) { s.SendAll(ctx, text) })
}

func (r *routeRig) provideForProxy() attempt {
	r.bobsNode()
	return r.throughProxy(r.Daemon, "bob-stream.service.kith:80")
}

func (r *routeRig) callThroughProxy() attempt {
	d := newDaemon(r.t, proxyKeys, `"admin": "bob.sock"`)
	d.Note = r.Note
	d.Cluster = r.bobsNode()
	d.Attach(r.t.Context())
	return r.throughProxy(d, fmt.Sprint("a.kith:", streamPort))
}

// throughProxy writes to a new tunnel and to all earlier ones.
func (r *routeRig) throughProxy(d *Daemon, address string) attempt {
	var tunnels []net.Conn
	return func(text []byte) {
		c, err := net.Dial("tcp", d.proxy.server.Addr().String())
		must(r.t, err)
		r.t.Cleanup(func() { c.Close() })
		fmt.Fprintf(c, "CONNECT %s HTTP/1.1\r\nHost: %[1]s\r\n\r\n", address)
		tunnels = append(tunnels, c)
		for _, c := range tunnels {
			c.Write(text)
		}
	}
}
