//go:build !nosecp256k1

package p2p

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/node"
	"kith/rlpx"
)

// Two nodes dial each other at random times. Exactly one session must begin, and it must stay,
// whichever node has the smaller id.
func TestCrossingDials_OneSessionStays(t *testing.T) {
	tier.Slow(t)
	for _, tt := range []struct {
		name     string
		start    func(*testing.T, *crossingNode)
		maxDelay time.Duration // one way
	}{
		{"with this version", startKith, 240 * time.Millisecond},
		{"with version 0.1", startOldKith, 240 * time.Millisecond},
		{"with geth", startGeth, 240 * time.Millisecond},
		{"with this version, over a satellite", startKith, 600 * time.Millisecond},
		{"with version 0.1, over a satellite", startOldKith, 600 * time.Millisecond},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for seed := 1; seed <= 50; seed++ {
				synctest.Test(t, func(t *testing.T) { crossDials(t, seed, tt.maxDelay, tt.start) })
			}
		})
	}
}

// With a longer round trip, the accepting side of RLPx sends its hello before it has decided. Then a
// session may begin on one side, although the other rejects it.
const rejectedLate = 500 * time.Millisecond

func crossDials(t *testing.T, seed int, maxDelay time.Duration, start func(*testing.T, *crossingNode)) {
	rng := rand.New(rand.NewPCG(seeded.Seed(t, uint64(seed)), 1))
	delay := 1 + randomBelow(rng, maxDelay)
	a, b := newCrossingNode(seed, delay), newCrossingNode(1000-seed, delay)
	a.other, b.other = b, a
	startKith(t, a)
	start(t, b)
	time.AfterFunc(randomBelow(rng, 3*delay), a.dial)
	time.AfterFunc(randomBelow(rng, 3*delay), b.dial)
	time.Sleep(10 * time.Second)
	aBegan, aEnded := a.counts()
	bBegan, bEnded := b.counts()
	if aBegan-aEnded != 1 || bBegan-bEnded != 1 || 2*delay < rejectedLate && aEnded+bEnded > 0 {
		t.Errorf("seed %d, delay %v: %d and %d sessions began, %d and %d ended; want one that stays", seed, delay, aBegan, bBegan, aEnded, bEnded)
	}
	a.close()
	b.close()
	time.Sleep(10 * time.Second)
}

// A crossingNode counts the sessions of a node.
type crossingNode struct {
	number int // of its key
	delay  time.Duration
	ln     memListener
	other  *crossingNode
	dial   func()
	close  func()

	mu           sync.Mutex // protects the fields below
	began, ended int
}

func newCrossingNode(number int, delay time.Duration) *crossingNode {
	return &crossingNode{number: number, delay: delay, ln: memListener{conns: make(chan net.Conn), done: make(chan struct{})}}
}

func (n *crossingNode) count(began, ended int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.began += began
	n.ended += ended
}

func (n *crossingNode) counts() (began, ended int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.began, n.ended
}

// connect opens a connection to the other node in the time of a TCP handshake.
func (n *crossingNode) connect() net.Conn {
	time.Sleep(n.delay)
	far := n.other.ln.connect("10.0.0.1")
	near, middle := net.Pipe()
	go carry(middle, far, n.delay)
	go carry(far, middle, n.delay)
	time.Sleep(n.delay)
	return near
}

// carry copies data that takes delay to arrive.
func carry(from, to net.Conn, delay time.Duration) {
	type piece struct {
		data []byte
		at   time.Time
	}
	pieces := make(chan piece, 100)
	go func() {
		defer to.Close()
		for p := range pieces {
			time.Sleep(time.Until(p.at))
			to.Write(p.data)
		}
	}()
	defer close(pieces)
	for {
		b := make([]byte, 4096)
		n, err := from.Read(b)
		pieces <- piece{b[:n], time.Now().Add(delay)}
		if err != nil {
			return
		}
	}
}

func startKith(t *testing.T, n *crossingNode) { n.start(t, false) }

// startOldKith starts a node with the rule of version 0.1, which is that of members of the same generation.
func startOldKith(t *testing.T, n *crossingNode) { n.start(t, true) }

func (n *crossingNode) start(t *testing.T, old bool) {
	tr := newRLPx(numberedKey(t, n.number), func(netip.Addr) bool { return true }, slog.New(slog.DiscardHandler))
	s := &Server{
		Transport: crossingTransport{memTransport{tr, &n.ln}, n, old}, ListenAddr: "mem", Logger: slog.New(slog.DiscardHandler),
		Protocols: []Protocol{{Name: "foo", Version: 1, Length: 1, Run: func(_ *Peer, rw MsgReadWriter) error {
			n.count(1, 0)
			defer n.count(0, 1)
			_, err := rw.ReadMsg()
			return err
		}}},
	}
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	n.close = func() { s.Close() }
	n.dial = func() {
		to := node.NewV4(numberedKey(t, n.other.number).Public(), "10.0.0.1:30303")
		if l, err := s.Dial(t.Context(), to); err != nil {
			t.Errorf("Dial = %v", err)
		} else {
			l.Release()
		}
	}
}

// A crossingTransport is RLPx over connections between two crossingNodes.
type crossingTransport struct {
	memTransport
	n   *crossingNode
	old bool
}

func (t crossingTransport) Dial(ctx context.Context, n *node.Node) (Session, error) {
	c, err := rlpx.Initiate(ctx, t.n.connect(), t.key, n.Key)
	if err != nil {
		return nil, err
	}
	return t.session(newRLPxSession(c)), nil
}

func (t crossingTransport) session(s Session) Session {
	if t.old {
		return sessionWithEpoch{s}
	}
	return s
}

func (t crossingTransport) Listen(ctx context.Context, addr string) (Listener, error) {
	l, err := t.memTransport.Listen(ctx, addr)
	return crossingListener{l, t}, err
}

type crossingListener struct {
	Listener
	t crossingTransport
}

func (l crossingListener) Accept() (Pending, error) {
	p, err := l.Listener.Accept()
	return crossingPending{p, l.t}, err
}

type crossingPending struct {
	Pending
	t crossingTransport
}

func (p crossingPending) Handshake(ctx context.Context) (Session, error) {
	s, err := p.Pending.Handshake(ctx)
	if err != nil {
		return nil, err
	}
	return p.t.session(s), nil
}

// A sessionWithEpoch gives every hello the same epoch.
type sessionWithEpoch struct{ Session }

func (s sessionWithEpoch) Hello(ctx context.Context, ours Hello, decide func(Hello) error) (Hello, error) {
	return s.Session.Hello(ctx, ours, func(theirs Hello) error {
		theirs.Epoch = 1
		return decide(theirs)
	})
}

// startGeth starts a node that sends its hello at once, accepts the first one that it receives and
// rejects the others, as go-ethereum does.
func startGeth(t *testing.T, n *crossingNode) {
	var peer *rlpx.Conn // protected by n.mu
	greet := func(c *rlpx.Conn) {
		defer c.Close()
		h := rlpxHelloWith("geth")
		h.Version, h.Key = 5, numberedKey(t, n.number).Public().Bytes()
		c.WriteMsg(0, encodeHello(h))
		if code, _, err := c.ReadMsg(); err != nil || code != 0 {
			return
		}
		c.SetSnappy(true)
		n.mu.Lock()
		first := peer == nil
		if first {
			peer = c
			n.began++
		}
		n.mu.Unlock()
		if !first {
			c.WriteMsg(1, []byte{0xc1, byte(DiscAlreadyConnected)})
			return
		}
		for {
			if code, _, err := c.ReadMsg(); err != nil || code == 1 {
				break
			}
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		peer = nil
		n.ended++
	}
	go func() {
		for {
			conn, err := n.ln.Accept()
			if err != nil {
				return
			}
			go func() {
				if c, err := rlpx.Accept(t.Context(), conn, numberedKey(t, n.number)); err == nil {
					greet(c)
				}
			}()
		}
	}()
	n.close = func() { n.ln.Close() }
	n.dial = func() {
		if c, err := rlpx.Initiate(t.Context(), n.connect(), numberedKey(t, n.number), numberedKey(t, n.other.number).Public()); err == nil {
			greet(c)
		}
	}
}
