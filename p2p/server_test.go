package p2p_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/crypto"
	"kith/internal/tier"
	"kith/node"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

func wait() p2p.Protocol {
	return p2p.Protocol{Name: "wait", Version: 1, Length: 1, Run: func(_ *p2p.Peer, rw p2p.MsgReadWriter) error {
		for {
			if _, err := rw.ReadMsg(); err != nil {
				return err
			}
		}
	}}
}

func quiet() *slog.Logger { return slog.New(slog.NewTextHandler(io.Discard, nil)) }

// bubble runs f in virtual time. The network has a small delay.
func bubble(t *testing.T, f func(t *testing.T, nw *p2ptest.Network)) {
	synctest.Test(t, func(t *testing.T) {
		nw := &p2ptest.Network{Seed: 1, Delay: 10 * time.Millisecond}
		defer nw.Close()
		f(t, nw)
	})
}

// The server has Policy OnDemand and is closed when the test finishes.
func server(t *testing.T, nw *p2ptest.Network, name string, edit func(*p2p.Server)) *p2p.Server {
	t.Helper()
	s := &p2p.Server{
		Transport: nw.Transport(name), ListenAddr: name + ":1", Policy: p2p.OnDemand,
		Protocols: []p2p.Protocol{wait()}, Logger: quiet(),
	}
	if edit != nil {
		edit(s)
	}
	if err := s.Start(); err != nil {
		t.Fatalf("start %s: %v", name, err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

func at(nw *p2ptest.Network, name string) *node.Node { return nw.Transport(name).Node(1) }

func fill(s *p2p.Server) { s.Policy = p2p.Fill }

// A fakeDiscovery is a Discovery that yields the nodes sent to its channel.
type fakeDiscovery struct {
	startErr error
	closes   atomic.Int32
	nodes    chan *node.Node
	hosts    map[node.ID][]string
}

func (f *fakeDiscovery) Start(*node.Local) error { return f.startErr }

func (f *fakeDiscovery) Close() error { f.closes.Add(1); return nil }

func (f *fakeDiscovery) Nodes(ctx context.Context) iter.Seq[*node.Node] {
	return func(yield func(*node.Node) bool) {
		for {
			select {
			case n := <-f.nodes:
				if !yield(n) {
					return
				}
			case <-ctx.Done():
				return
			}
		}
	}
}

func (f *fakeDiscovery) Resolve(_ context.Context, id node.ID) (*node.Node, error) {
	return &node.Node{ID: id, Hosts: f.hosts[id]}, nil
}

// A discoveryFunc is a Discovery that yields the results of a function.
type discoveryFunc func(ctx context.Context) *node.Node

func (f discoveryFunc) Start(*node.Local) error { return nil }

func (f discoveryFunc) Close() error { return nil }

func (f discoveryFunc) Nodes(ctx context.Context) iter.Seq[*node.Node] {
	return func(yield func(*node.Node) bool) {
		for ctx.Err() == nil && yield(f(ctx)) {
		}
	}
}

// A logBuffer collects log messages from a given level.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (l *logBuffer) logger(from slog.Level) *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: from}))
}

// In other implementations of devp2p, a zero MaxPeers means that no peer can connect.
func TestStart_OnlyPrivateKeyIsRequired(t *testing.T) {
	a := &p2p.Server{PrivateKey: rlpxKey(t, 1)}
	b := &p2p.Server{PrivateKey: rlpxKey(t, 2), ListenAddr: "127.0.0.1:0"}
	for _, s := range []*p2p.Server{a, b} {
		if err := s.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { s.Close() })
	}
	if _, err := a.Dial(withTimeout(t), b.Self()); err != nil {
		t.Errorf("Dial = %v", err)
	}
}

func TestStart_DoesNotModifyFields(t *testing.T) {
	s := &p2p.Server{PrivateKey: rlpxKey(t, 1), ListenAddr: "127.0.0.1:0"}
	fields := func() (out []any) {
		v := reflect.ValueOf(s).Elem()
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() && v.Field(i).Comparable() {
				out = append(out, v.Field(i).Interface())
			}
		}
		return out
	}
	before := fields()
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	s.Close()
	if after := fields(); !reflect.DeepEqual(before, after) || len(after) < 15 {
		t.Errorf("Start changed the fields from %v to %v", before, after)
	}
}

func TestServer_CallsInAnyOrder(t *testing.T) {
	const start, closed, dial = "start", "close", "dial"
	for _, tt := range []struct {
		name  string
		calls []string
		want  []error // of each call; errAny matches any error
	}{
		{"start twice", []string{start, start, closed}, []error{nil, errAny, nil}},
		{"close alone, twice", []string{closed, closed}, []error{nil, nil}},
		{"close twice", []string{start, closed, closed}, []error{nil, nil, nil}},
		{"start after close", []string{start, closed, start}, []error{nil, nil, p2p.ErrClosed}},
		{"start after close alone", []string{closed, start}, []error{nil, p2p.ErrClosed}},
		{"dial before start", []string{dial, start, dial, closed}, []error{p2p.ErrNotRunning, nil, nil, nil}},
		{"dial after close", []string{start, dial, closed, dial}, []error{nil, nil, nil, p2p.ErrClosed}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble(t, func(t *testing.T, nw *p2ptest.Network) {
				server(t, nw, "b", nil)
				s := &p2p.Server{Transport: nw.Transport("a"), ListenAddr: "a:1", Protocols: []p2p.Protocol{wait()}, Logger: quiet()}
				for i, call := range tt.calls {
					var err error
					switch call {
					case start:
						err = s.Start()
					case closed:
						err = s.Close()
					case dial:
						_, err = s.Dial(t.Context(), at(nw, "b"))
					}
					if want := tt.want[i]; !errors.Is(err, want) && (want != errAny || err == nil) {
						t.Errorf("call %d, %s = %v, want %v", i, call, err, want)
					}
					s.Peers()
					s.Stats()
					s.Self()
					s.Peer(node.ID{1})
					s.RemovePeer(node.ID{1})
					s.Trust(node.ID{1}, true)
					s.Trust(node.ID{1}, false)
					s.Retry(node.ID{1})
					s.Local()
					s.NodeInfo()
					s.PeersInfo()
					s.Addr()
					s.AddPeer(at(nw, "nobody"))
					ctx, cancel := context.WithCancel(t.Context())
					cancel()
					for range s.Events(ctx) {
						t.Error("Events yields an event after the end of ctx")
					}
				}
			})
		})
	}
}

var errAny = errors.New("any error")

func TestStart_InvalidFields(t *testing.T) {
	run := func(*p2p.Peer, p2p.MsgReadWriter) error { return nil }
	nw := new(p2ptest.Network)
	defer nw.Close()
	key, err := crypto.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	many := make([]p2p.Protocol, 50)
	for i := range many {
		many[i] = p2p.Protocol{Name: strings.Repeat("x", 40), Version: uint(i), Length: 1, Run: run}
	}
	for _, tt := range []struct {
		server *p2p.Server
		want   string
	}{
		{&p2p.Server{PrivateKey: key, Name: strings.Repeat("x", 1971)}, "p2p: start: Name and Protocols: rlpx: hello of 2048 bytes, at most 2047: message too large"},
		{&p2p.Server{PrivateKey: key, Protocols: many}, "p2p: start: Name and Protocols: rlpx: hello of 2231 bytes, at most 2047: message too large"},
		{&p2p.Server{}, "p2p: no Transport: set PrivateKey for RLPx, or Transport"},
		{&p2p.Server{Transport: nw.Transport("a"), MaxPeers: -1}, "p2p: start: MaxPeers is negative"},
		{&p2p.Server{Transport: nw.Transport("a"), IdleTimeout: -1}, "p2p: start: IdleTimeout is negative"},
		{&p2p.Server{Transport: nw.Transport("a"), ChurnInterval: -1}, "p2p: start: ChurnInterval is negative"},
		{&p2p.Server{Transport: nw.Transport("a"), PrivateKey: key}, "p2p: PrivateKey and Transport are both set: PrivateKey is for RLPx alone"},
		{&p2p.Server{Transport: nw.Transport("a"), BootstrapNodes: []*node.Node{nil}}, "p2p: start: a boot node has neither ID nor Hosts"},
		{&p2p.Server{Transport: nw.Transport("a"), NoDial: true, StaticNodes: []*node.Node{at(nw, "b")}}, "p2p: start: NoDial and StaticNodes are both set, but static nodes are dialled"},
		{&p2p.Server{Transport: nw.Transport("a"), NetRestrict: make([]netip.Prefix, 1)}, "p2p: start: NetRestrict: invalid Prefix is not an IPv4 or IPv6 prefix"},
		{&p2p.Server{Transport: nw.Transport("a"), Policy: 2}, "p2p: start: Policy is 2, must be Fill or OnDemand"},
		{&p2p.Server{Transport: nw.Transport("a"), StaticNodes: []*node.Node{{}}}, "p2p: start: a static node has neither ID nor Hosts"},
		{&p2p.Server{Transport: nw.Transport("a"), Protocols: []p2p.Protocol{{Length: 1, Run: run}}}, `p2p: start: protocol "": the name must have 1 to 64 bytes`},
		{&p2p.Server{Transport: nw.Transport("a"), Protocols: []p2p.Protocol{{Name: "x", Run: run}}}, "p2p: start: protocol x/0: Length is 0, must be 1 to 65536"},
		{&p2p.Server{Transport: nw.Transport("a"), Protocols: []p2p.Protocol{{Name: "x", Length: 1, MaxMessage: -1, Run: run}}}, "p2p: start: protocol x/0: MaxMessage is negative"},
		{&p2p.Server{Transport: nw.Transport("a"), Protocols: []p2p.Protocol{{Name: "x", Length: 1}}}, "p2p: start: protocol x/0: no Run"},
		{&p2p.Server{Transport: nw.Transport("a"), Protocols: []p2p.Protocol{{Name: "x", Length: 1, Run: run}, {Name: "x", Length: 1, Run: run}}}, "p2p: start: protocol x/0 is listed twice"},
	} {
		if err := tt.server.Start(); err == nil || err.Error() != tt.want {
			t.Errorf("Start() = %v, want %q", err, tt.want)
		}
		tt.server.Close()
	}
}

// A hello of RLPx limits the name, here with a port of five digits. Other transports have their own
// limits.
func TestStartOnDemand_RejectsWhatItLeavesOut(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		for name, edit := range map[string]func(*p2p.Server){
			"Fill":        fill,
			"PrivateKey":  func(s *p2p.Server) { s.Transport, s.PrivateKey = nil, new(crypto.PrivateKey) },
			"StaticNodes": func(s *p2p.Server) { s.StaticNodes = []*node.Node{at(nw, "b")} },
			"NAT":         func(s *p2p.Server) { s.NAT = struct{ p2p.NAT }{} },
			"MsgEvents":   func(s *p2p.Server) { s.EnableMsgEvents = true },
		} {
			s := &p2p.Server{Transport: nw.Transport("a"), Policy: p2p.OnDemand, Logger: quiet()}
			edit(s)
			if err := s.StartOnDemand(); err == nil || !strings.Contains(err.Error(), "call Start") {
				t.Errorf("StartOnDemand with %s = %v, want an error that names Start", name, err)
			}
			s.Close()
		}
	})
}

func TestStartOnDemand_DialsAddedPeers(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		b := server(t, nw, "b", nil)
		s := &p2p.Server{Transport: nw.Transport("a"), Policy: p2p.OnDemand, Protocols: []p2p.Protocol{wait()}, Logger: quiet()}
		defer s.Close()
		if err := s.StartOnDemand(); err != nil {
			t.Fatal(err)
		}
		if err := s.AddPeer(at(nw, "b")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		b.RemovePeer(s.Self().ID)
		time.Sleep(time.Minute)
		if n := len(s.Peers()); n != 1 {
			t.Errorf("%d peers after the static node has disconnected, want it to be dialled again", n)
		}
	})
}

func TestStart_LongNames(t *testing.T) {
	nw := new(p2ptest.Network)
	defer nw.Close()
	for _, s := range []*p2p.Server{
		{PrivateKey: rlpxKey(t, 1), Name: strings.Repeat("x", 1970)},
		{Transport: nw.Transport("a"), Name: strings.Repeat("x", 5000)},
	} {
		if err := s.Start(); err != nil {
			t.Errorf("Start() with a name of %d bytes = %v", len(s.Name), err)
		}
		s.Close()
	}
}

func TestStart_WarnsOfFieldsThatOtherImplementationsReject(t *testing.T) {
	proto := func(name string, version uint) p2p.Protocol {
		return p2p.Protocol{Name: name, Version: version, Length: 1, Run: wait().Run}
	}
	for name, tt := range map[string]struct {
		name      string
		protocols []p2p.Protocol
		want      []string
	}{
		"usual":                    {"", []p2p.Protocol{proto("eth", 69), proto("12345678", 255)}, nil},
		"version":                  {"", []p2p.Protocol{proto("eth", 69), proto("x", 256)}, []string{"proto=x/256", "version above 255"}},
		"name":                     {"", []p2p.Protocol{proto("eth", 69), proto("MyProtocol", 1)}, []string{"proto=MyProtocol/1", "more than 8 bytes"}},
		"name of the only one":     {"", []p2p.Protocol{proto("MyProtocol", 1)}, nil},
		"node name that is binary": {"\xff", nil, []string{"not UTF-8"}},
	} {
		t.Run(name, func(t *testing.T) {
			var log logBuffer
			s := &p2p.Server{PrivateKey: rlpxKey(t, 1), Name: tt.name, Protocols: tt.protocols, Logger: log.logger(slog.LevelWarn)}
			if err := s.Start(); err != nil {
				t.Fatal(err)
			}
			s.Close()
			for _, want := range tt.want {
				if !strings.Contains(log.String(), want) {
					t.Errorf("the log is %q, want %q", log.String(), want)
				}
			}
			if len(tt.want) == 0 && log.String() != "" {
				t.Errorf("the log is %q, want nothing", log.String())
			}
		})
	}
}

func TestStart_CanBeRepeatedAfterAnError(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		bad := &fakeDiscovery{startErr: errors.New("start failed")}
		good := new(fakeDiscovery)
		s := &p2p.Server{Transport: nw.Transport("a"), ListenAddr: "a:1", Discovery: []p2p.Discovery{good, bad}, Logger: quiet()}
		if err := s.Start(); !errors.Is(err, bad.startErr) {
			t.Fatalf("Start() = %v, want %v", err, bad.startErr)
		}
		if good.closes.Load() != 1 || bad.closes.Load() != 0 {
			t.Errorf("Close was called %d and %d times, want 1 and 0", good.closes.Load(), bad.closes.Load())
		}
		bad.startErr = nil
		if err := s.Start(); err != nil { // the address must be free again
			t.Fatalf("second Start() = %v", err)
		}
		s.Close()
	})
}

func TestStart_FreesThePortAfterAnError(t *testing.T) {
	bad := &fakeDiscovery{startErr: errors.New("no UDP")}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := ln.Addr().String()
	s := &p2p.Server{PrivateKey: rlpxKey(t, 1), ListenAddr: addr, Discovery: []p2p.Discovery{bad}, Logger: quiet()}
	if err := s.Start(); err == nil || !strings.Contains(err.Error(), "address already in use") {
		t.Errorf("Start on a port in use = %v", err)
	}
	ln.Close()
	if err := s.Start(); !errors.Is(err, bad.startErr) {
		t.Errorf("Start = %v, want %v", err, bad.startErr)
	}
	ln, err = net.Listen("tcp", addr)
	if err != nil {
		t.Fatalf("the port is still in use after a failed Start: %v", err)
	}
	ln.Close()
	bad.startErr = nil
	if err := s.Start(); err != nil {
		t.Errorf("Start after the error was fixed = %v", err)
	}
	s.Close()
	if ln, err = net.Listen("tcp", addr); err != nil {
		t.Fatalf("the port is still in use after Close: %v", err)
	}
	ln.Close()
}

func TestStart_OpensNoUDPSocket(t *testing.T) {
	if runtime.GOOS != "linux" {
		return // no /proc
	}
	udp := func() (n int) {
		sockets := make(map[string]bool)
		for _, table := range []string{"/proc/self/net/udp", "/proc/self/net/udp6"} {
			text, err := os.ReadFile(table)
			if err != nil {
				t.Fatal(err)
			}
			for line := range strings.Lines(string(text)) {
				if f := strings.Fields(line); len(f) > 9 {
					sockets["socket:["+f[9]+"]"] = true
				}
			}
		}
		fds, err := os.ReadDir("/proc/self/fd")
		if err != nil {
			t.Fatal(err)
		}
		for _, fd := range fds {
			if to, err := os.Readlink("/proc/self/fd/" + fd.Name()); err == nil && sockets[to] {
				n++
			}
		}
		return n
	}
	probe, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if udp() != 1 {
		t.Fatalf("the test counts %d UDP sockets, want the one that it has opened", udp())
	}
	probe.Close()
	a, b := startRLPx(t, 1, nil), startRLPx(t, 2, nil)
	if _, err := a.Dial(withTimeout(t), b.Self()); err != nil {
		t.Fatal(err)
	}
	if n := udp(); n != 0 {
		t.Errorf("%d UDP sockets, want none", n)
	}
}

func TestClose_DuringStart(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		f := new(fakeDiscovery)
		s := &p2p.Server{Transport: nw.Transport("a"), ListenAddr: "a:1", Discovery: []p2p.Discovery{slowDiscovery{f}}, Logger: quiet()}
		var closing sync.WaitGroup
		closing.Go(func() {
			time.Sleep(time.Second / 2)
			s.Close()
		})
		if err := s.Start(); !errors.Is(err, p2p.ErrClosed) {
			t.Errorf("Start = %v, want ErrClosed", err)
		}
		closing.Wait()
		if n := f.closes.Load(); n != 1 {
			t.Errorf("Close of the Discovery was called %d times, want 1", n)
		}
		if l, err := nw.Transport("a").Listen(context.Background(), "a:1"); err != nil {
			t.Errorf("the address is still in use: %v", err)
		} else {
			l.Close()
		}
	})
}

// A slowDiscovery takes a second to start.
type slowDiscovery struct{ *fakeDiscovery }

func (slowDiscovery) Start(*node.Local) error { time.Sleep(time.Second); return nil }

func TestClose_LogsStuckRuns(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		var log logBuffer
		stuck := wait()
		stuck.Name = "stuck"
		stuck.Run = func(p *p2p.Peer, _ p2p.MsgReadWriter) error {
			<-p.Done()
			time.Sleep(10 * time.Second)
			return nil
		}
		a := server(t, nw, "a", func(s *p2p.Server) {
			s.Protocols, s.Logger = []p2p.Protocol{wait(), stuck}, log.logger(slog.LevelWarn)
		})
		server(t, nw, "b", func(s *p2p.Server) { s.Protocols = []p2p.Protocol{wait(), stuck} })
		if _, err := a.Dial(t.Context(), at(nw, "b")); err != nil {
			t.Fatal(err)
		}
		a.Close()
		if text := log.String(); !strings.Contains(text, "proto=stuck peers=1") || strings.Contains(text, "proto=wait") {
			t.Errorf("the log is %q, want one message, about stuck", text)
		}
	})
}

func TestServer_ReleasesEverythingAfterSessions(t *testing.T) {
	tier.Integration(t)
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		const times = 10_000
		b := server(t, nw, "b", nil)
		a := server(t, nw, "a", nil)
		for i := range times {
			l, err := a.Dial(t.Context(), at(nw, "b"))
			if err != nil {
				t.Fatalf("Dial %d = %v", i, err)
			}
			l.Peer().Disconnect(nil)
			l.Release()
			time.Sleep(20 * time.Millisecond) // until b has noticed
		}
		synctest.Wait()
		for _, s := range []*p2p.Server{a, b} {
			if st := s.Stats(); st.Connected != times {
				t.Errorf("Connected = %d, want %d", st.Connected, times)
			}
			if held := s.Held(); held != 0 {
				t.Errorf("%d entries are left after all sessions have ended", held)
			}
		}
	})
}

func TestRun_FirstReturnDisconnectsThePeer(t *testing.T) {
	for _, tt := range []struct {
		err  error
		want p2p.DiscReason
		text string
	}{
		{nil, p2p.DiscQuitting, "peer said: shutting down"},
		{errors.New("bad magic"), p2p.DiscSubprotocolError, "peer said: protocol error: bad magic"},
		{p2p.DiscUselessPeer, p2p.DiscUselessPeer, "peer said: no shared protocol"},
	} {
		bubble(t, func(t *testing.T, nw *p2ptest.Network) {
			quits := wait()
			quits.Name = "quits"
			quits.Essential = true // as every protocol in an open network
			quits.Essential = true // as every protocol in an open network
			quits.Run = func(*p2p.Peer, p2p.MsgReadWriter) error { return tt.err }
			stays := quits
			stays.Run = wait().Run
			a := server(t, nw, "a", func(s *p2p.Server) { s.Protocols = []p2p.Protocol{stays, wait()} })
			server(t, nw, "b", func(s *p2p.Server) { s.Protocols = []p2p.Protocol{quits, wait()} })
			l, err := a.Dial(t.Context(), at(nw, "b"))
			if err == nil { // else the session closed before Dial returned
				<-l.Peer().Done()
				err = l.Peer().Err()
			}
			if !errors.Is(err, tt.want) || !strings.HasSuffix(err.Error(), tt.text) {
				t.Errorf("Run returned %v, the peer received %v, want %q", tt.err, err, tt.text)
			}
		})
	}
}

// An idle peer costs only the goroutine in Run, besides those of its session.
func TestServer_GoroutinesPerPeer(t *testing.T) {
	bubble(t, func(t *testing.T, nw *p2ptest.Network) {
		a := server(t, nw, "a", fill)
		const peers = 10
		for i := range peers {
			b := server(t, nw, fmt.Sprintf("b%d", i), fill)
			if err := a.AddPeer(b.Self()); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if n := len(a.Peers()); n != peers {
			t.Fatalf("%d peers, want %d", n, peers)
		}
		// Both ends of each session, and an accept loop for each server.
		if n := goroutines("p2p.(*core)"); n != 2*peers+peers+1 {
			t.Errorf("%d goroutines of the servers, want %d", n, 3*peers+1)
		}
	})
}

func goroutines(what string) int {
	buf := make([]byte, 4<<20)
	n := 0
	for stack := range strings.SplitSeq(string(buf[:runtime.Stack(buf, true)]), "\n\n") {
		if strings.Contains(stack, what) {
			n++
		}
	}
	return n
}
