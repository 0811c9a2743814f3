package rlpx

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/deadline"
	"kith/internal/tier"
)

// Messages arrive complete, and those of each sender in order.
func TestWriteMsg_ManySenders(t *testing.T) {
	ca, cb := tcpPair(t)
	a, b, as, bs := openTwo(t, ca, cb)
	const senders, each = 32, 200
	for i := range senders {
		go func() {
			for n := range each {
				text := fmt.Sprintf("%d %d %s", i, n, bytes.Repeat([]byte{'.'}, n*n%5000))
				if err := as[0].WriteMsg(Msg{uint64(i % 8), []byte(text)}); err != nil {
					t.Errorf("WriteMsg() = %v", err)
					return
				}
			}
		}()
	}
	var next [senders]int
	for range senders * each {
		m, err := bs[0].ReadMsg()
		if err != nil {
			t.Fatal(err)
		}
		var i, n int
		if _, err := fmt.Sscan(string(m.Payload), &i, &n); err != nil || n != next[i] || m.Code != uint64(i%8) {
			t.Fatalf("message %d of %d has code %d and is number %d, want %d", n, i, m.Code, n, next[i])
		}
		next[i]++
	}
	if got := b.Stats().MsgsIn; got != senders*each {
		t.Errorf("MsgsIn = %d, want %d", got, senders*each)
	}
	if got := a.Stats().MsgsOut; got != senders*each {
		t.Errorf("MsgsOut = %d, want %d", got, senders*each)
	}
	closeBoth(a, b)
}

func TestWriteMsg_GroupsWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, cb := connPair(t)
		gate := &gated{Conn: ca.conn, open: make(chan bool, 1)}
		ca.conn = gate
		gate.open <- true
		a, b, as, bs := openTwo(t, ca, cb)
		<-gate.open
		before := gate.n.Load()
		var all sync.WaitGroup
		for i := range 100 {
			all.Go(func() { as[0].WriteMsg(Msg{1, noise(i)}) })
		}
		synctest.Wait()
		gate.open <- true
		all.Wait()
		for range 100 {
			if _, err := bs[0].ReadMsg(); err != nil {
				t.Fatal(err)
			}
		}
		if n := gate.n.Load() - before; n > 2 {
			t.Errorf("%d writes for 100 messages, want at most 2", n)
		}
		closeBoth(a, b)
	})
}

// Senders wait, memory stays bounded, and the session closes after deadline.WriteLimit.
func TestWriteMsg_PeerDoesNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b, as, _ := sessionPair(t)
		start := time.Now()
		data := noise(10_000)
		var sent atomic.Int64
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				for {
					if err := as[0].WriteMsg(Msg{1, data}); err != nil {
						if !errors.Is(err, NetworkError) || !errors.Is(err, os.ErrDeadlineExceeded) {
							t.Errorf("WriteMsg() = %v, want %v after a timeout", err, NetworkError)
						}
						return
					}
					sent.Add(1)
				}
			})
		}
		time.Sleep(10 * time.Second)
		// Two buffers on our side; on the peer's, the read buffer and a channel's queue.
		if most := int64(2*maxQueued+batchBuffer+maxUnread)/10_000 + 18; sent.Load() > most {
			t.Errorf("%d messages were accepted, want at most %d", sent.Load(), most)
		}
		a.mu.Lock()
		queued := len(a.out.buf)
		a.mu.Unlock()
		if queued > maxQueued+len(data)+128 {
			t.Errorf("%d bytes are queued, want at most %d", queued, maxQueued+len(data)+128)
		}
		all.Wait()
		<-a.Done()
		if took := time.Since(start); took < deadline.WriteLimit-time.Second || took > deadline.WriteLimit+2*time.Second {
			t.Errorf("the session ended after %v, want about %v", took, deadline.WriteLimit)
		}
		closeBoth(a, b)
	})
}

// The peer's reason is found even if our write fails first.
func TestWriteMsg_ReturnsReasonOfPeer(t *testing.T) {
	ca, cb := tcpPair(t)
	a, b, as, _ := openTwo(t, ca, cb)
	go b.Close(TooManyPeers)
	var err error
	for err == nil {
		err = as[0].WriteMsg(Msg{1, noise(1000)})
	}
	if !errors.Is(err, TooManyPeers) {
		t.Errorf("WriteMsg() = %v, want %v", err, TooManyPeers)
	}
	<-a.Done()
	if !errors.Is(a.Err(), TooManyPeers) {
		t.Errorf("Err() = %v, want %v", a.Err(), TooManyPeers)
	}
	closeBoth(a, b)
}

func TestAppendMessage_TooLarge(t *testing.T) {
	for _, tt := range []struct {
		size     int
		encoding encoding
		ok       bool
	}{
		{maxData, plain, false}, // with its code it does not fit
		{maxData - 1, plain, true},
		{maxData, compressed, true}, // zeros compress well
		{maxData + 1, compressed, false},
		{maxData - 9, literal, true},
		{maxData - 8, literal, false},
	} {
		b, err := appendMessage([]byte("before"), 1, make([]byte, tt.size), tt.encoding)
		if (err == nil) != tt.ok || err != nil && !errors.Is(err, ErrTooLarge) {
			t.Errorf("appendMessage(%d bytes, %v) = %v", tt.size, tt.encoding, err)
		}
		if err != nil && string(b) != "before" {
			t.Errorf("appendMessage(%d bytes, %v) left %d bytes", tt.size, tt.encoding, len(b))
		}
	}
	if _, err := appendMessage(nil, 1, noise(maxData), compressed); !errors.Is(err, ErrTooLarge) {
		t.Errorf("appendMessage() of incompressible data = %v, want %v", err, ErrTooLarge)
	}
}

func TestWriteMsg_TooLargeDoesNotBlockOthers(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		a, b, as, bs := sessionPair(t)
		got := make(chan int)
		go func() {
			n := 0
			for {
				if _, err := bs[0].ReadMsg(); err != nil {
					got <- n
					return
				}
				n++
				time.Sleep(time.Millisecond)
			}
		}()
		const writers, each = 8, 8
		large := noise(maxData) // too large when it is compressed
		start := time.Now()
		for i := range writers {
			go func() {
				for range each {
					if i%2 == 0 {
						if err := as[0].WriteMsg(Msg{1, large}); !errors.Is(err, ErrTooLarge) {
							t.Errorf("WriteMsg() = %v, want %v", err, ErrTooLarge)
						}
					}
					if err := as[0].WriteMsg(Msg{1, noise(100_000)}); err != nil {
						t.Error(err)
					}
				}
			}()
		}
		time.Sleep(firstPing - time.Millisecond) // a ping would wake a blocked sender
		synctest.Wait()
		closeBoth(a, b)
		if n := <-got; n != writers*each {
			t.Errorf("%d messages arrived in %v, want %d", n, time.Since(start), writers*each)
		}
	})
}

// A sender whose own message is too large must still write what others have queued.
func TestWriteMsg_TooLargeStillWritesQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b, as, bs := sessionPair(t)
		a.mu.Lock()
		a.out.buf, _ = appendMessage(a.out.buf, firstCode, []byte("for others"), a.out.encoding) // as if another sender had queued it
		a.mu.Unlock()
		if err := as[0].WriteMsg(Msg{1, noise(maxData)}); !errors.Is(err, ErrTooLarge) {
			t.Errorf("WriteMsg() = %v, want %v", err, ErrTooLarge)
		}
		start := time.Now()
		if m, err := bs[0].ReadMsg(); err != nil || string(m.Payload) != "for others" || time.Since(start) > 0 {
			t.Errorf("ReadMsg() = %q, %v after %v; want it at once", m.Payload, err, time.Since(start))
		}
		closeBoth(a, b)
	})
}

func TestSeal_AnyChunkSize(t *testing.T) {
	eachFraming(t, func(t *testing.T, frames framing) {
		messages := [][]byte{noise(10), noise(100_000), noise(1), noise(70_000)}
		want := frames.encrypted(t, false, messages...)
		for _, most := range []int{1, 16, 48, 4096, 65536, 1 << 20} {
			var b []byte
			for i, m := range messages {
				b, _ = appendMessage(b, uint64(i), m, plain)
			}
			s := frames.fixedConn(t, true, nil).out
			for rest := b; len(rest) > 0; {
				n := s.seal(rest, most)
				if n == 0 {
					t.Fatalf("seal(most %d) = 0", most)
				}
				rest = rest[n:]
			}
			if !bytes.Equal(b, want) {
				t.Errorf("in steps of %d the stream is different", most)
			}
		}
	})
}
