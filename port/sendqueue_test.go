package port

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"kith/internal/seeded"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

// A roundWriter is a session whose writer the test controls: take starts a round with what was
// posted, and write calls fill, which adds to it.
type roundWriter struct {
	p2p.MsgReadWriter
	link       *link
	posted     []kind // for the next round
	round      []kind
	sent       []kind
	firstBody  []byte // body of the first message that fill has written
	full       bool   // TryPost returns false
	anyPosted  atomic.Bool
	beforePost func() // called once, in TryPost
}

func (r *roundWriter) Attach(func([]p2p.Msg), func(func(uint64, []byte, []byte) bool)) {}

func (r *roundWriter) Post(uint64, []byte, []byte) error { return ErrBusy }

func (r *roundWriter) Wake() {}

func (r *roundWriter) MaxPost() int { return maxFragment }

func (r *roundWriter) TryPost(code uint64, _, _ []byte) bool {
	if post := r.beforePost; post != nil {
		r.beforePost = nil
		post()
	}
	if !r.full {
		r.posted = append(r.posted, kind(code))
		r.anyPosted.Store(true)
	}
	return !r.full
}

func (r *roundWriter) take() { r.round, r.posted = r.posted, nil }

func (r *roundWriter) write() {
	r.link.fill(func(code uint64, _, body []byte) bool {
		if r.firstBody == nil {
			r.firstBody = slices.Clone(body)
		}
		r.round = append(r.round, kind(code))
		return true
	})
	r.sent = append(r.sent, r.round...)
	r.round = nil
}

func newRoundWriter() (*roundWriter, *clientStream) {
	r := new(roundWriter)
	m := new(Mux)
	m.setUp()
	r.link = newLink(m, refB, r, nil)
	s := &clientStream{link: r.link, mode: Send, maxMessage: 1 << 20, closed: make(chan struct{}), left: make(chan struct{})}
	s.queue = sendQueue{ordered: true, credit: 1 << 20}
	return r, s
}

// sendLarge sends a message of two fragments and returns when it is queued.
func (r *roundWriter) sendLarge(t *testing.T, s *clientStream) <-chan error {
	t.Helper()
	done := make(chan error, 1)
	go func() {
		_, err := s.send(context.Background(), make([]byte, maxFragment+100))
		done <- err
	}()
	for waits := false; !waits; runtime.Gosched() {
		r.link.mu.Lock()
		waits = s.queue.first != nil
		r.link.mu.Unlock()
	}
	return done
}

var smallThenLarge = []kind{kindSend, kindSendFirst, kindSendMore}

// Later messages must not be sent in a round that started before a small message was posted.
func TestFill_OrderAfterPost(t *testing.T) {
	r, s := newRoundWriter()
	r.take()
	if _, err := s.send(t.Context(), []byte("small")); err != nil {
		t.Fatal(err)
	}
	done := r.sendLarge(t, s)
	r.write()
	for range 2 {
		r.take()
		r.write()
	}
	if err := <-done; err != nil || !slices.Equal(r.sent, smallThenLarge) {
		t.Errorf("sent %v, %v; want %v", r.sent, err, smallThenLarge)
	}
}

func TestFill_OrderDuringPost(t *testing.T) {
	r, s := newRoundWriter()
	var done <-chan error
	r.beforePost = func() {
		done = r.sendLarge(t, s)
		for range 3 {
			r.take()
			r.write()
		}
	}
	if _, err := s.send(t.Context(), []byte("small")); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		r.take()
		r.write()
	}
	if err := <-done; err != nil || !slices.Equal(r.sent, smallThenLarge) {
		t.Errorf("sent %v, %v; want %v", r.sent, err, smallThenLarge)
	}
}

// The size of a window is always what the peer may send, what is not consumed and what is owed. The
// peer never waits forever.
func TestWindow_KeepsCredit(t *testing.T) {
	seeded.Check(t, func(rt *rapid.T) {
		var w window
		w.init(firstWindow, 1<<20, kindCredit)
		now := time.Unix(0, 0)
		rtt := time.Duration(rapid.IntRange(0, 10).Draw(rt, "rtt")) * time.Millisecond
		unread := 0
		for range rapid.IntRange(1, 300).Draw(rt, "steps") {
			if n := rapid.IntRange(1, maxFragment).Draw(rt, "sent"); int64(n) <= w.remaining.Load() {
				w.charge(n)
				unread += n
			} else if unread == 0 {
				rt.Fatalf("the peer may send %d bytes, needs %d, and no credit will be returned", w.remaining.Load(), n)
			}
			n := min(unread, rapid.IntRange(0, 4*maxFragment).Draw(rt, "consumed"))
			now = now.Add(time.Duration(rapid.IntRange(0, 30).Draw(rt, "took")) * time.Millisecond)
			delay := time.Duration(rapid.IntRange(0, 100).Draw(rt, "delay")) * time.Millisecond
			flag := func(name string) bool { return rapid.Bool().Draw(rt, name) }
			w.consume(n, now, conditions{rtt, flag("congested"), flag("contended"), flag("exclusive"), delay, flag("small")})
			unread -= n
			if got := int(w.remaining.Load()) + unread + w.owed; got != w.size {
				rt.Fatalf("remaining %d + unread %d + owed %d = %d, want the size %d", w.remaining.Load(), unread, w.owed, got, w.size)
			}
			if w.size < w.min || w.size > w.max || w.remaining.Load() < 0 {
				rt.Fatalf("size %d, want %d to %d; remaining %d", w.size, w.min, w.max, w.remaining.Load())
			}
		}
	})
}

func TestWindow_Size(t *testing.T) {
	const rtt = time.Millisecond
	for name, test := range map[string]struct {
		took      time.Duration
		congested bool
		contended bool
		exclusive bool
		want      int
	}{
		"too small":                {rtt, false, false, false, maxWindow},
		"too small, contended":     {rtt, false, true, false, maxWindow},
		"small, congested":         {rtt, true, false, false, firstWindow},
		"large enough":             {3 * rtt, false, true, false, firstWindow},
		"too large, not contended": {9 * rtt, true, false, false, firstWindow},
		"too large, contended":     {9 * rtt, true, true, false, firstWindow},
		"exclusive, fast":          {4 * rtt, true, false, true, exclusiveWindow},
		"exclusive, slow":          {5 * rtt, true, false, true, firstWindow},
	} {
		var w window
		w.init(firstWindow, maxWindow, kindCredit)
		if test.congested && test.contended {
			w.size = exclusiveWindow // it has to shrink
		}
		now := time.Unix(0, 0)
		for range 100 {
			w.consume(w.size/2, now, conditions{rtt: rtt, congested: test.congested, contended: test.contended, exclusive: test.exclusive})
			now = now.Add(test.took)
		}
		if w.size != test.want {
			t.Errorf("%s: window of %d bytes, want %d", name, w.size, test.want)
		}
	}
}

// A large window delays other streams, so it counts as contended for a while after other data has
// arrived.
func TestLink_Conditions(t *testing.T) {
	var l link
	var bulk, other window
	for _, w := range []*window{&bulk, &other} {
		w.init(firstWindow, maxWindow, kindCredit)
	}
	now := time.Unix(0, 0)
	// conditions returns the conditions for bulk some time after data has arrived for the given
	// windows.
	conditions := func(after time.Duration, arrived ...*window) conditions {
		for _, w := range arrived {
			l.noteArrival(w)
		}
		now = now.Add(after)
		cond := l.conditionsLocked(&bulk, now)
		l.lastWindow, bulk.lastReturn = &bulk, now
		return cond
	}
	l.noteArrival(&other) // long before the first step
	for _, step := range []struct {
		name      string
		after     time.Duration
		arrived   []*window
		size      int
		exclusive bool
		contended bool
	}{
		{"first data", time.Millisecond, []*window{&bulk, &bulk}, firstWindow, true, false},
		{"more data", time.Millisecond, []*window{&bulk}, firstWindow, true, false},
		{"other data between", time.Millisecond, []*window{&other, &bulk}, firstWindow, false, false},
		{"the same with a large window", time.Millisecond, []*window{&bulk, &other, &bulk}, 2 * firstWindow, false, true},
		{"a small request", time.Millisecond, []*window{nil, &bulk}, 2 * firstWindow, false, true},
		{"shortly after", exclusiveAfter - time.Millisecond, []*window{&bulk}, 2 * firstWindow, false, true},
		{"long after", time.Millisecond, []*window{&bulk}, 2 * firstWindow, true, false},
	} {
		bulk.size = step.size
		if cond := conditions(step.after, step.arrived...); cond.exclusive != step.exclusive || cond.contended != step.contended {
			t.Errorf("%s: exclusive %v, contended %v, want %v, %v", step.name, cond.exclusive, cond.contended, step.exclusive, step.contended)
		}
	}
}

// The window grows, so that a megabyte does not take sixteen round trips.
func TestWindow_LongRoundTrip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, &p2ptest.Network{Delay: 10 * time.Millisecond}, new(Mux), new(Mux))
		handle(t, r.b, 1, Request, echo)
		handle(t, r.b, 2, Send, echo)
		c, s := r.connect(t, 1), r.connect(t, 2)
		data := make([]byte, 1<<20)
		var last time.Duration
		for range 30 {
			began := time.Now()
			if _, err := c.Request(t.Context(), data); err != nil {
				t.Fatal(err)
			}
			last = time.Since(began)
		}
		// With the first window it would take 600 ms. The network alone needs 80 ms, with room for
		// only 256 KiB.
		if last > 100*time.Millisecond {
			t.Errorf("the last request took %v, want at most 100ms", last)
		}
		began := time.Now()
		for range 1000 {
			if err := s.Send(t.Context(), data[:10_000]); err != nil {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); took > 500*time.Millisecond {
			t.Errorf("10 MB one way took %v, want at most 500ms", took)
		}
	})
}

// The sum of the windows is limited, and each stream still works.
func TestWindow_ManyStreams(t *testing.T) {
	m := new(Mux)
	release := make(chan struct{})
	handle(t, m, 1, Send, blockUntil(release))
	p := newPair(t, new(Mux), m, 0, 0)
	var clients []*Client
	for range maxStreams {
		clients = append(clients, p.connect(t, 1))
	}
	if _, err := p.a.openStream(withTimeout(t), 1, 0); !errors.Is(err, ErrBusy) {
		t.Errorf("openStream beyond maxStreams = %v, want ErrBusy", err)
	}
	total := 0
	p.b.mu.Lock()
	for _, st := range p.b.serverStreams {
		total += st.window.size
	}
	p.b.mu.Unlock()
	if most := sendWindowBudget + maxStreams*minSendWindow; total > most {
		t.Errorf("windows of %d bytes, want at most %d", total, most)
	}
	close(release)
	for _, c := range clients[maxStreams-3:] {
		for _, n := range []int{10, 300_000, 16_000, 100_000} {
			if err := c.Send(withTimeout(t), make([]byte, n)); err != nil {
				t.Errorf("Send of %d bytes = %v", n, err)
			}
		}
	}
	for _, c := range clients {
		c.Close()
	}
	p.waitFor(t, "all streams have been left and their windows released", func() bool {
		p.b.mu.Lock()
		defer p.b.mu.Unlock()
		return p.b.sendWindowsLeft.Load() == sendWindowBudget && len(p.b.serverStreams) == 0
	})
}

func TestRoundTrip(t *testing.T) {
	var r roundTrip
	now := time.Unix(0, 0)
	answer := func(took time.Duration) {
		now = now.Add(pingEvery)
		token, ok := r.ping(now)
		if _, again := r.ping(now); !ok || again {
			t.Errorf("ping = %v, second ping = %v, want one at a time", ok, again)
		}
		r.pong(token-1, now)
		r.pong(token, now.Add(took))
		r.pong(token, now)
	}
	if r.minRTT() != 0 || r.congested() {
		t.Errorf("before the first pong: minRTT %v, congested %v", r.minRTT(), r.congested())
	}
	answer(9 * time.Millisecond)
	answer(2 * time.Millisecond)
	answer(7 * time.Millisecond)
	if r.minRTT() != 2*time.Millisecond || !r.congested() {
		t.Errorf("minRTT %v, congested %v, want 2ms, true", r.minRTT(), r.congested())
	}
	now = now.Add(minSpan)
	answer(7 * time.Millisecond)
	if r.minRTT() != 2*time.Millisecond {
		t.Errorf("minRTT after 5 minutes = %v, want 2ms", r.minRTT())
	}
	now = now.Add(minSpan)
	answer(8 * time.Millisecond)
	if r.minRTT() != 7*time.Millisecond || r.congested() {
		t.Errorf("after 10 minutes: minRTT %v, congested %v, want 7ms, false", r.minRTT(), r.congested())
	}
}
