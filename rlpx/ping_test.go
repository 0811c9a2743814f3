package rlpx

import (
	"bytes"
	"errors"
	"io"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/tier"
)

func TestPing_IdleSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b, _, _ := sessionPair(t)
		time.Sleep(10 * time.Minute)
		for _, s := range []*Session{a, b} {
			if err := s.Err(); err != nil {
				t.Errorf("after ten minutes: %v", err)
			}
			if s.Stats().RTT == 0 {
				t.Error("no round trip was measured")
			}
		}
		closeBoth(a, b)
	})
}

func TestPing_Times(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, cb := connPair(t)
		a, b := NewSession(ca), NewSession(cb)
		exchangeHellos(t, a, b)
		if _, err := a.Open([]Protocol{{Length: 8}}); err != nil {
			t.Fatal(err)
		}
		cb.SetSnappy(true)
		start := time.Now()
		for _, want := range []time.Duration{1 * time.Second, 16 * time.Second, 31 * time.Second} {
			if code, _, err := cb.ReadMsg(); err != nil || code != codePing || time.Since(start) != want {
				t.Errorf("message %#x, %v after %v; want a ping after %v", code, err, time.Since(start), want)
			}
			time.Sleep(20 * time.Millisecond)
			if err := cb.WriteMsg(codePong, []byte{0xc0}); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if rtt := a.Stats().RTT; rtt != 20*time.Millisecond {
				t.Errorf("RTT = %v, want 20ms", rtt)
			}
		}
		closeBoth(a, b)
	})
}

func TestPong_ForEachPing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, cb := connPair(t)
		a, b := NewSession(ca), NewSession(cb)
		exchangeHellos(t, a, b)
		if _, err := a.Open([]Protocol{{Length: 8}}); err != nil {
			t.Fatal(err)
		}
		cb.SetSnappy(true)
		for i := range 100 {
			if err := cb.WriteMsg(codePing, []byte{0xc0}); err != nil {
				t.Fatal(err)
			}
			if code, data, err := cb.ReadMsg(); err != nil || code != codePong || !bytes.Equal(data, []byte{0xc0}) {
				t.Fatalf("%d: ReadMsg() = %#x %x, %v; want a pong", i, code, data, err)
			}
		}
		closeBoth(a, b)
	})
}

// A peer that sends pings without pause, and reads no pongs, costs one goroutine and a few bytes.
func TestPong_PeerDoesNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, cb := connPair(t)
		a, b := NewSession(ca), NewSession(cb)
		exchangeHellos(t, a, b)
		as, err := a.Open([]Protocol{{Length: 8}})
		if err != nil {
			t.Fatal(err)
		}
		before := runtime.NumGoroutine()
		cb.SetSnappy(true)
		for range 2000 {
			if err := cb.WriteMsg(codePing, []byte{0xc0}); err != nil {
				t.Fatal(err)
			}
		}
		if err := cb.WriteMsg(0x10, []byte("after")); err != nil {
			t.Fatal(err)
		}
		if m, err := as[0].ReadMsg(); err != nil || string(m.Payload) != "after" {
			t.Errorf("ReadMsg() = %q, %v", m.Payload, err)
		}
		if more := runtime.NumGoroutine() - before; more > 1 {
			t.Errorf("%d more goroutines", more)
		}
		a.mu.Lock()
		if cap(a.out.buf)+cap(a.out.spare) > 4096 || a.out.pongs > maxPongs {
			t.Errorf("buffers of %d and %d bytes, %d pongs", cap(a.out.buf), cap(a.out.spare), a.out.pongs)
		}
		a.mu.Unlock()
		pongs := 0
		go func() {
			time.Sleep(time.Second)
			cb.conn.Close()
		}()
		for {
			code, _, err := cb.ReadMsg()
			if err != nil {
				break
			}
			if code == codePong {
				pongs++
			}
		}
		if pongs == 0 || pongs > 2*maxPongs {
			t.Errorf("%d pongs", pongs)
		}
		closeBoth(a, b)
	})
}

// Over TCP, the system's buffers take some pongs before we are blocked. The pings must need no
// memory, and messages after them must still arrive.
func TestPong_PeerDoesNotReadTCP(t *testing.T) {
	tier.Slow(t)
	const pings = 100_000
	ca, cb := tcpPair(t)
	a, b := NewSession(ca), NewSession(cb)
	exchangeHellos(t, a, b)
	as, err := a.Open([]Protocol{{Length: 8}})
	if err != nil {
		t.Fatal(err)
	}
	goroutines := runtime.NumGoroutine()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	var some []byte
	for sent := 0; sent < pings; sent += 1000 {
		some = some[:0]
		for range 1000 {
			some, _ = appendMessage(some, codePing, emptyList, compressed)
		}
		if err := cb.write(some); err != nil {
			t.Fatal(err)
		}
		if more := runtime.NumGoroutine() - goroutines; more > 1 {
			t.Fatalf("%d more goroutines after %d pings", more, sent)
		}
	}
	cb.SetSnappy(true)
	if err := cb.WriteMsg(0x10, []byte("after")); err != nil {
		t.Fatal(err)
	}
	if m, err := as[0].ReadMsg(); err != nil || string(m.Payload) != "after" {
		t.Errorf("ReadMsg() = %q, %v", m.Payload, err)
	}
	runtime.ReadMemStats(&after)
	if took := after.HeapAlloc - min(after.HeapAlloc, before.HeapAlloc); took > 8<<20 {
		t.Errorf("%d pings took %d bytes of memory", pings, took)
	}
	a.mu.Lock()
	queued := len(a.out.buf)
	a.mu.Unlock()
	if queued > maxPongs*80 {
		t.Errorf("%d bytes are queued, want at most %d", queued, maxPongs*80)
	}
	cb.Close()
	<-a.Done()
	if !errors.Is(a.Err(), NetworkError) {
		t.Errorf("Err() = %v, want %v", a.Err(), NetworkError)
	}
	closeBoth(a, b)
}

func TestPing_SilentPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, cb := connPair(t)
		a, b := NewSession(ca), NewSession(cb)
		exchangeHellos(t, a, b)
		if _, err := a.Open([]Protocol{{Length: 8}}); err != nil {
			t.Fatal(err)
		}
		go func() { // reads everything, but answers no ping
			for {
				if _, _, err := cb.ReadMsg(); err != nil {
					return
				}
			}
		}()
		start := time.Now()
		<-a.Done()
		if took := time.Since(start); took != silenceTime {
			t.Errorf("ended after %v, want %v", took, silenceTime)
		}
		if !errors.Is(a.Err(), ReadTimeout) {
			t.Errorf("Err() = %v, want %v", a.Err(), ReadTimeout)
		}
		closeBoth(a, b)
	})
}

// A frame that takes longer than silenceTime closes the session, even if bytes keep arriving.
func TestPing_SlowFrame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, cb := connPair(t)
		a, b := NewSession(ca), NewSession(cb)
		exchangeHellos(t, a, b)
		if _, err := a.Open([]Protocol{{Length: 8}}); err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		var all sync.WaitGroup
		defer all.Wait()
		go io.Copy(io.Discard, cb.conn)
		all.Go(func() {
			frame, _ := appendMessage(nil, 0x10, make([]byte, 1000), plain)
			cb.out.seal(frame, len(frame))
			for _, one := range frame {
				if _, err := cb.conn.Write([]byte{one}); err != nil {
					return
				}
				time.Sleep(time.Second)
			}
		})
		<-a.Done()
		if took := time.Since(start); took < silenceTime || took > silenceTime+2*time.Second {
			t.Errorf("ended after %v, want %v", took, silenceTime)
		}
		if !errors.Is(a.Err(), ReadTimeout) {
			t.Errorf("Err() = %v, want %v", a.Err(), ReadTimeout)
		}
		closeBoth(a, b)
	})
}

func TestPing_FullChannelIsNotSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b, as, bs := sessionPair(t)
		const n = 60
		go func() {
			for range n {
				if err := as[0].WriteMsg(Msg{1, noise(100_000)}); err != nil {
					t.Errorf("WriteMsg() = %v", err)
					return
				}
			}
		}()
		for i := range n {
			time.Sleep(4 * time.Second)
			if _, err := bs[0].ReadMsg(); err != nil {
				t.Fatalf("ReadMsg() %d = %v", i, err)
			}
		}
		closeBoth(a, b)
	})
}

// A session that does not read cannot receive the pong, which is no fault of the path.
func TestVerify_FullChannel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b, _, bs := sessionPair(t)
		defer closeBoth(a, b)
		go func() {
			for m := (Msg{Payload: noise(1000)}); bs[0].WriteMsg(m) == nil; {
			}
		}()
		synctest.Wait()
		if err := a.Verify(t.Context()); err != nil || !a.alive.blocked.Load() {
			t.Errorf("Verify = %v, want nil while the channel is full", err)
		}
	})
}
