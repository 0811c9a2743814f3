package mtls

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/p2p"
)

func TestSession_MessagesOverLoopback(t *testing.T) {
	w := newWorld(t)
	a, b := w.transport("a"), w.transport("b")
	n, sessions := listen(t, b)
	dialled := dialTo(t, a, n)
	accepted := <-sessions
	defer closeBoth(dialled, accepted)
	if dialled.Remote() != b.ID() || accepted.Remote() != a.ID() {
		t.Errorf("Remote() = %v and %v, want %v and %v", dialled.Remote(), accepted.Remote(), b.ID(), a.ID())
	}
	if dialled.LocalAddr() != accepted.RemoteAddr() || dialled.RemoteAddr() != accepted.LocalAddr() {
		t.Errorf("addresses %v-%v and %v-%v do not agree", dialled.LocalAddr(), dialled.RemoteAddr(), accepted.LocalAddr(), accepted.RemoteAddr())
	}
	as, bs := openBoth(t, dialled, accepted, twoChannels)
	testTraffic(t, as, bs)
	if st := dialled.Stats(); st.Carrier != "tcp" || st.MsgsOut != trafficMsgs || st.MsgsIn != trafficMsgs || st.BytesOut < trafficMsgs {
		t.Errorf("Stats() = %+v, want %d messages each way on tcp", st, trafficMsgs)
	}
}

func TestSession_OpenLimit(t *testing.T) {
	w := newWorld(t)
	n, sessions := listen(t, w.transport("b"))
	dialled := dialTo(t, w.transport("a"), n)
	accepted := <-sessions
	defer closeBoth(dialled, accepted)
	for _, count := range []int{maxChannels + 1, 10 * maxChannels} {
		want := fmt.Sprintf("mtls: open %d protocols on one session: at most 256", count)
		if _, err := dialled.Open(make([]p2p.Channel, count)); err == nil || err.Error() != want {
			t.Errorf("Open = %v, want %s", err, want)
		}
	}
	as, bs := openBoth(t, dialled, accepted, slices.Repeat(twoChannels, maxChannels/2))
	testTraffic(t, as[maxChannels-1:], bs[maxChannels-1:])
}

const trafficMsgs = 2 * 40

// testTraffic sends messages of many sizes in both directions on all channels at once.
func testTraffic(t *testing.T, as, bs []p2p.MsgReadWriter) {
	t.Helper()
	var wg sync.WaitGroup
	for i := range as {
		for dir, pair := range [][2]p2p.MsgReadWriter{{as[i], bs[i]}, {bs[i], as[i]}} {
			seed := seeded.Seed(t, uint64(i*2+dir))
			wg.Go(func() { sendAll(t, pair[0], seed) })
			wg.Go(func() { receiveAll(t, pair[1], seed) })
		}
	}
	wg.Wait()
}

func trafficMsg(rnd *rand.Rand) p2p.Msg {
	size := []int{0, 1, 64, 1000, maxPayload - 1, maxPayload, maxPayload + 1, 100_000, 1 << 20}[rnd.IntN(9)]
	payload := make([]byte, size)
	for i := range payload {
		payload[i] = byte(rnd.Uint32())
	}
	return p2p.Msg{Code: rnd.Uint64N(16), Payload: payload}
}

func sendAll(t *testing.T, w p2p.MsgWriter, seed uint64) {
	rnd := rand.New(rand.NewPCG(seed, 1))
	for range trafficMsgs / 2 {
		m := trafficMsg(rnd)
		if err := w.WriteMsg(m); err != nil {
			t.Errorf("WriteMsg(%d bytes) = %v", len(m.Payload), err)
			return
		}
		clear(m.Payload) // WriteMsg has copied it
	}
}

func receiveAll(t *testing.T, r p2p.MsgReader, seed uint64) {
	rnd := rand.New(rand.NewPCG(seed, 1))
	for i := range trafficMsgs / 2 {
		want := trafficMsg(rnd)
		got, err := r.ReadMsg()
		if err != nil {
			t.Errorf("ReadMsg() = %v", err)
			return
		}
		if got.Code != want.Code || !bytes.Equal(got.Payload, want.Payload) {
			t.Errorf("message %d: code %d with %d bytes, want code %d with %d", i, got.Code, len(got.Payload), want.Code, len(want.Payload))
			return
		}
	}
}

// No order of calls hangs or panics, and after Close the session is closed.
func TestSession_CallOrders(t *testing.T) {
	hello := func(s *session) { s.Hello(context.Background(), p2p.Hello{}, accept) }
	open := func(s *session) { s.Open(twoChannels) }
	closing := func(s *session) { s.Close(nil) }
	fail := func(s *session) { s.fail(errors.New("connection failed")) }
	for name, calls := range map[string][]func(*session){
		"close":                    {closing},
		"close twice":              {closing, closing},
		"open, close":              {open, closing},
		"close, open":              {closing, open, closing},
		"close, hello":             {closing, hello},
		"hello, close":             {hello, closing},
		"hello, open, close":       {hello, open, closing},
		"open twice":               {hello, open, open, closing, open},
		"fail, close":              {fail, closing},
		"open, fail, close":        {hello, open, fail, closing},
		"fail, hello, open, close": {fail, hello, open, closing},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				a, b := pipe(t, w.transport("a"), w.transport("b"))
				go func() {
					hello(b)
					b.Open(twoChannels)
				}()
				for _, call := range calls {
					call(a)
				}
				select {
				case <-a.Done():
				default:
					t.Error("Done() is open after Close")
				}
				if a.Err() == nil {
					t.Error("Err() = nil after Close")
				}
				if rws, err := a.Open(twoChannels); err == nil {
					t.Errorf("Open() after Close = %v", rws)
				}
				a.Stats()
				b.Close(nil)
			})
		})
	}
}

func TestClose_SendsReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a, b := pipe(t, w.transport("a"), w.transport("b"))
		as, bs := openBoth(t, a, b, twoChannels)
		if err := as[1].WriteMsg(p2p.Msg{Code: 3, Payload: []byte("last words")}); err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		a.Close(fmt.Errorf("%w: unused", p2p.DiscIdle))
		if took := time.Since(start); took != 0 {
			t.Errorf("Close took %v, want 0 because the peer reads", took)
		}
		if m, err := bs[1].ReadMsg(); err != nil || string(m.Payload) != "last words" {
			t.Errorf("ReadMsg() = %q, %v, want what was written before Close", m.Payload, err)
		}
		_, err := bs[1].ReadMsg()
		if d, ok := errors.AsType[*p2p.DisconnectError](err); !ok || d.Reason != p2p.DiscIdle || !d.Remote {
			t.Errorf("ReadMsg() = %v, want the peer's reason", err)
		}
		<-b.Done()
		if !errors.Is(b.Err(), p2p.DiscIdle) || !errors.Is(a.Err(), p2p.DiscIdle) {
			t.Errorf("Err() = %v and %v, want idle", a.Err(), b.Err())
		}
		if err := as[0].WriteMsg(p2p.Msg{}); !errors.Is(err, p2p.DiscIdle) {
			t.Errorf("WriteMsg after Close = %v, want the reason for closing", err)
		}
	})
}

func TestClose_WaitsAtMostOneSecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a, b := pipe(t, w.transport("a"), w.transport("b"))
		greetBoth(t, a, b)
		if _, err := a.Open(twoChannels); err != nil {
			t.Fatal(err)
		}
		start := time.Now() // b is never opened, so it does not read
		a.Close(nil)
		if took := time.Since(start); took != time.Second {
			t.Errorf("Close took %v, want 1s", took)
		}
		b.Close(nil)
	})
}

func TestClose_ReleasesSenders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a, b := pipe(t, w.transport("a"), w.transport("b"))
		as, _ := openBoth(t, a, b, twoChannels)
		var wg sync.WaitGroup
		for i, send := range []func() error{
			func() error { return as[0].WriteMsg(p2p.Msg{Payload: make([]byte, 1<<20)}) },
			func() error { return as[0].WriteMsg(p2p.Msg{Payload: make([]byte, 10)}) },
			func() error { return as[1].(p2p.Direct).Post(1, nil, make([]byte, 1000)) },
		} {
			wg.Go(func() {
				for {
					if err := send(); err != nil {
						if !errors.Is(err, p2p.DiscQuitting) {
							t.Errorf("sender %d: %v, want %v", i, err, p2p.DiscQuitting)
						}
						return
					}
				}
			})
		}
		synctest.Wait()
		a.Close(p2p.DiscQuitting)
		wg.Wait()
		b.Close(nil)
	})
}

// The network cable is unplugged: nothing arrives, and no call returns an error.
func TestKeepalive_EndsSessionAfterSevenSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		cut, ca, cb := newWire()
		a, b := handshake(t, w.transport("a"), w.transport("b"), ca, cb)
		as, bs := openBoth(t, a, b, twoChannels)
		time.Sleep(time.Minute)
		if a.Err() != nil || b.Err() != nil {
			t.Fatalf("Err() = %v and %v after an idle minute, want nil", a.Err(), b.Err())
		}
		if rtt := a.Stats().RTT; rtt <= 0 {
			t.Errorf("Stats().RTT = %v, want a measured one", rtt)
		}
		cut.pulled.Store(true)
		synctest.Wait() // a ping of this instant may already be on the wire
		var wg sync.WaitGroup
		for s, rws := range map[*session][]p2p.MsgReadWriter{a: as, b: bs} {
			wg.Go(func() {
				last := s.began.Add(time.Duration(s.alive.received.Load()))
				_, err := rws[0].ReadMsg()
				if took := time.Since(last); took != 7*time.Second {
					t.Errorf("the session ended %v after the last received data, want 7s", took)
				}
				if !errors.Is(err, p2p.DiscReadTimeout) {
					t.Errorf("ReadMsg() = %v, want %v", err, p2p.DiscReadTimeout)
				}
				<-s.Done()
			})
		}
		wg.Wait()
		closeBoth(a, b)
	})
}

// This is the case even after it was busy.
func TestSession_TwoGoroutinesWhenIdle(t *testing.T) {
	tier.Slow(t)
	w := newWorld(t)
	a, b := w.transport("a"), w.transport("b")
	a.NoQUIC, b.NoQUIC = true, true
	n, sessions := listen(t, b)
	before := runtime.NumGoroutine()
	dialled := dialTo(t, a, n)
	accepted := nextSession(t, sessions)
	as, bs := openBoth(t, dialled, accepted, twoChannels)
	testTraffic(t, as, bs)
	waitFor(t, func() bool { return runtime.NumGoroutine() <= before+4 })
	closeBoth(dialled, accepted)
}
