package port

import (
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/node"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

// A movingNode has a port for requests, which takes as long as the request says, and one for
// messages in order.
type movingNode struct {
	t      *testing.T
	mux    Mux
	server *p2p.Server
	calls  *Client // of the ports of the other node
	sends  *Client

	mu   sync.Mutex
	seen map[uint64]int    // how often each request has been handled
	last map[uint32]uint64 // number of the last message of each sender
}

func (n *movingNode) start(name string, direct *p2ptest.Network, relay p2p.Transport) {
	n.seen, n.last = make(map[uint64]int), make(map[uint32]uint64)
	handle(n.t, &n.mux, 1, Request, func(_ context.Context, m *Message) ([]byte, error) {
		time.Sleep(time.Duration(m.Index) * time.Millisecond)
		n.mu.Lock()
		defer n.mu.Unlock()
		n.seen[binary.BigEndian.Uint64(m.Data)]++
		return m.Data, nil
	})
	handle(n.t, &n.mux, 2, Send, func(ctx context.Context, m *Message) ([]byte, error) {
		time.Sleep(time.Duration(seeded.Rand(n.t, binary.BigEndian.Uint64(m.Data[4:])).IntN(3)) * time.Millisecond)
		n.mu.Lock()
		defer n.mu.Unlock()
		sender, number := binary.BigEndian.Uint32(m.Data), binary.BigEndian.Uint64(m.Data[4:])
		if number != n.last[sender]+1 || ctx.Err() != nil {
			n.t.Errorf("message %d of sender %d arrives after %d, context: %v", number, sender, n.last[sender], ctx.Err())
		}
		n.last[sender] = number
		return nil, nil
	})
	n.server = direct.Server(name, n.mux.Protocol())
	n.server.Policy, n.server.Relay = p2p.OnDemand, relay
	n.server.Logger = slog.New(slog.DiscardHandler)
	if err := n.server.Start(); err != nil {
		n.t.Fatal(err)
	}
}

func (n *movingNode) connect(to *p2ptest.Transport) {
	for number, c := range map[uint16]**Client{1: &n.calls, 2: &n.sends} {
		var err error
		if *c, err = n.mux.Connect(n.t.Context(), n.server, to.Node(p2ptest.Port), 0, number); err != nil {
			n.t.Fatal(err)
		}
	}
}

func (n *movingNode) request(id uint64, size int, took time.Duration) {
	data := binary.BigEndian.AppendUint64(nil, id)
	data = append(data, pattern(size, int(id))...)
	reply, err := n.calls.RequestIndex(n.t.Context(), uint32(took.Milliseconds()), data)
	if err != nil {
		n.t.Errorf("request %d of %d bytes and %v: %v", id, size, took, err)
		return
	}
	checkBytes(n.t, "reply", reply, data)
}

// A barrier is like a sync.RWMutex that lets virtual time pass while a goroutine waits.
type barrier struct {
	sync.Cond
	users  int
	closed bool
}

func (g *barrier) use(f func()) {
	g.L.Lock()
	for g.closed {
		g.Wait()
	}
	g.users++
	g.L.Unlock()
	f()
	g.L.Lock()
	g.users--
	g.L.Unlock()
	g.Broadcast()
}

// set closes the barrier and waits until it is not in use, or opens it.
func (g *barrier) set(closed bool) {
	g.L.Lock()
	defer g.L.Unlock()
	g.closed = closed
	g.Broadcast()
	for closed && g.users > 0 {
		g.Wait()
	}
}

// Calls run in both directions while the sessions change between a relay and a direct way. Only
// while a direct session closes there are no calls on it.
func TestClient_MovesWithoutLosingACall(t *testing.T) {
	tier.Integration(t)
	for seed := range uint64(2) {
		synctest.Test(t, func(t *testing.T) { moveBackAndForth(t, seeded.Seed(t, seed)) })
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

func moveBackAndForth(t *testing.T, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 1))
	direct := &p2ptest.Network{Seed: seed, Delay: 5 * time.Millisecond, Jitter: 2 * time.Millisecond}
	relay := &p2ptest.Network{Seed: seed, Delay: 50 * time.Millisecond, Jitter: 20 * time.Millisecond, Bandwidth: 1 << 20, Relay: p2ptest.ID("relay")}
	defer direct.Close()
	defer relay.Close()
	direct.Cut("a", "b")
	a, b := &movingNode{t: t}, &movingNode{t: t}
	a.start("a", direct, relay.Transport("a"))
	b.start("b", direct, relay.Transport("b"))
	a.connect(direct.Transport("b"))
	b.connect(direct.Transport("a"))

	shortCalls := &barrier{L: new(sync.Mutex)} // those that may use the direct session
	var callers, long sync.WaitGroup
	var ids, sent uint64
	var mu sync.Mutex
	next := func() uint64 { mu.Lock(); defer mu.Unlock(); ids++; return ids }
	stop := make(chan struct{})
	running := func() bool {
		select {
		case <-stop:
			return false
		default:
			return true
		}
	}
	for _, n := range []*movingNode{a, b} {
		for i := range 3 {
			callers.Go(func() {
				for running() {
					shortCalls.use(func() { n.request(next(), i*3000, time.Duration(i)*7*time.Millisecond) })
				}
			})
			callers.Go(func() {
				for number := uint64(1); running(); number++ {
					data := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(nil, uint32(i)), number)
					data = append(data, make([]byte, int(number%5)*20000*(i/2))...)
					shortCalls.use(func() {
						if err := n.sends.Send(t.Context(), data); err != nil {
							t.Errorf("Send = %v", err)
						}
					})
					mu.Lock()
					sent++
					mu.Unlock()
					time.Sleep(time.Millisecond)
				}
			})
		}
	}
	for round := range 6 {
		n, other := a, b
		if rng.IntN(2) == 0 {
			n, other = b, a
		}
		n.request(next(), 0, 0) // opens the relayed session
		other.request(next(), 0, 0)
		for range 3 { // these stay on it
			long.Go(func() { n.request(next(), 0, 10*time.Second) })
			long.Go(func() { other.request(next(), 1<<20, time.Second) })
		}
		time.Sleep(time.Duration(10+rng.IntN(2000)) * time.Millisecond)
		direct.Heal()
		l, err := n.server.DialDirect(t.Context(), other.server.Self())
		if err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
		time.Sleep(time.Duration(rng.IntN(4000)) * time.Millisecond)
		shortCalls.set(true)
		time.Sleep(time.Second) // messages in order are still being handled
		direct.Cut("a", "b")
		l.Peer().Session().Close(nil)
		if p := other.server.Peer(n.server.Self().ID); p != nil && p.Relay().IsZero() {
			p.Session().Close(nil)
		}
		shortCalls.set(false)
		l.Release()
	}
	long.Wait()
	close(stop)
	callers.Wait()
	time.Sleep(time.Minute)
	var requests, messages uint64
	for _, n := range []*movingNode{a, b} {
		r, m := n.handled()
		requests, messages = requests+r, messages+m
		n.calls.Close()
		n.sends.Close()
	}
	if requests != ids || messages != sent {
		t.Errorf("%d of %d requests and %d of %d messages were handled", requests, ids, messages, sent)
	}
	for _, n := range []*movingNode{a, b} {
		n.server.Close()
		if err := n.mux.Close(); err != nil {
			t.Error(err)
		}
	}
}

// handled returns how many requests and messages the node has handled, each once.
func (n *movingNode) handled() (requests, messages uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for id, times := range n.seen {
		if times != 1 {
			n.t.Errorf("request %d was handled %d times", id, times)
		}
	}
	for _, number := range n.last {
		messages += number
	}
	return uint64(len(n.seen)), messages
}

// twoRelays uses the second of two relays when the first has failed.
type twoRelays struct {
	p2p.Transport
	second p2p.Transport
	failed *atomic.Bool
}

func (t twoRelays) Dial(ctx context.Context, n *node.Node) (p2p.Session, error) {
	if t.failed.Load() {
		return t.second.Dial(ctx, n)
	}
	return t.Transport.Dial(ctx, n)
}

func (t twoRelays) Listen(ctx context.Context, addr string) (p2p.Listener, error) {
	first, err := t.Transport.Listen(ctx, addr)
	if err != nil {
		return nil, err
	}
	second, err := t.second.Listen(ctx, addr)
	if err != nil {
		return nil, err
	}
	both := &twoListeners{first, second, make(chan p2p.Pending)}
	for _, l := range []p2p.Listener{first, second} {
		go func() {
			for {
				p, err := l.Accept()
				if err != nil {
					break
				}
				both.accepted <- p
			}
			if l == second {
				close(both.accepted)
			}
		}()
	}
	return both, nil
}

type twoListeners struct {
	p2p.Listener
	second   p2p.Listener
	accepted chan p2p.Pending
}

func (l *twoListeners) Accept() (p2p.Pending, error) {
	if p, ok := <-l.accepted; ok {
		return p, nil
	}
	return nil, net.ErrClosed
}

func (l *twoListeners) Close() error { return errors.Join(l.Listener.Close(), l.second.Close()) }

// A relay fails while a call runs. The next one must succeed within 3 s, even if the other node has
// not noticed the failure, whichever side has dialled.
func TestClient_RelayFails(t *testing.T) {
	for _, onlyCallerNotices := range []bool{false, true} {
		for _, dialler := range []string{"a", "b"} {
			synctest.Test(t, func(t *testing.T) {
				var nets [3]*p2ptest.Network
				for i := range nets {
					nets[i] = &p2ptest.Network{Delay: 50 * time.Millisecond}
					defer nets[i].Close()
				}
				direct, first, second := nets[0], nets[1], nets[2]
				first.Relay, second.Relay = p2ptest.ID("first"), p2ptest.ID("second")
				direct.Cut("a", "b")
				failed := new(atomic.Bool)
				nodes := map[string]*movingNode{"a": {t: t}, "b": {t: t}}
				for name, n := range nodes {
					n.start(name, direct, twoRelays{first.Transport(name), second.Transport(name), failed})
					defer n.mux.Close()
					defer n.server.Close()
				}
				other := map[string]string{"a": "b", "b": "a"}[dialler]
				if _, err := nodes[dialler].server.Dial(t.Context(), direct.Transport(other).Node(p2ptest.Port)); err != nil {
					t.Fatal(err)
				}
				a := nodes["a"]
				a.connect(direct.Transport("b"))
				time.Sleep(5 * time.Second)
				result := make(chan error, 1)
				go func() {
					_, err := a.calls.RequestIndex(t.Context(), 20000, make([]byte, 8))
					result <- err
				}()
				time.Sleep(time.Second)
				failed.Store(true)
				if onlyCallerNotices {
					first.Cut("a", "b")
					a.server.Peer(p2ptest.ID("b")).Session().Close(p2p.DiscNetworkError)
				} else {
					first.Close()
				}
				if err := <-result; !errors.Is(err, ErrClosed) || NotRun(err) {
					t.Errorf("the call that was running = %v, NotRun %v; want ErrClosed", err, NotRun(err))
				}
				began := time.Now()
				a.request(1, 100, 0)
				if took := time.Since(began); took > 3*time.Second || a.server.Peer(p2ptest.ID("b")).Relay() != second.Relay {
					t.Errorf("only the caller notices: %v, dialled by %s: the next call took %v", onlyCallerNotices, dialler, took)
				}
				time.Sleep(time.Minute) // the first handler ignores its context
			})
		}
	}
}

// When a session closes, another caller's redial may leave the stream before the link has failed its calls.
// They must still get the error of the session, for which a Client repeats those that were not sent.
func TestRequest_LeftWhileTheSessionEnds(t *testing.T) {
	m, running := new(Mux), make(chan struct{})
	handle(t, m, 1, Request, func(ctx context.Context, _ *Message) ([]byte, error) {
		close(running)
		<-ctx.Done()
		return nil, nil
	})
	l := newPair(t, new(Mux), m, 0, 0).a
	s, err := l.openStream(t.Context(), 1, 0)
	if err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	all.Go(func() { _, _, err = s.request(t.Context(), 0, payload{}, nil) })
	<-running
	ended := closedError(p2p.DiscReadTimeout)
	l.reading.Lock() // stops fail between the streams and the calls
	all.Go(func() { l.fail(ended) })
	<-s.closed
	s.leave()
	l.reading.Unlock()
	all.Wait()
	if err != ended {
		t.Errorf("request = %v, want %v", err, ended)
	}
}
