package rlpx

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang/snappy"
)

func TestReadMsg_MessagesReachTheirChannel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b, as, bs := sessionPair(t)
		go func() {
			for code := range uint64(8) {
				as[1].WriteMsg(Msg{code, []byte("two")})
				as[0].WriteMsg(Msg{code, []byte("one")})
			}
		}()
		for i, want := range []string{"one", "two"} {
			for code := range uint64(8) {
				m, err := bs[i].ReadMsg()
				if err != nil || m.Code != code || string(m.Payload) != want {
					t.Fatalf("ReadMsg() on %d = %d %q, %v; want %d %q", i, m.Code, m.Payload, err, code, want)
				}
			}
		}
		if err := as[0].WriteMsg(Msg{Code: 8}); !errors.Is(err, ErrBadCode) {
			t.Errorf("WriteMsg(8) of 8 = %v, want %v", err, ErrBadCode)
		}
		if err := as[0].WriteMsg(Msg{Payload: make([]byte, 1<<24)}); !errors.Is(err, ErrTooLarge) {
			t.Errorf("WriteMsg() of 16 MiB = %v, want %v", err, ErrTooLarge)
		}
		closeBoth(a, b)
	})
}

func TestReadMsg_MessagesBeforeOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, cb := connPair(t)
		a, b := NewSession(ca), NewSession(cb)
		exchangeHellos(t, a, b)
		as, err := a.Open([]Protocol{{Length: 8}})
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			for code := range uint64(8) {
				as[0].WriteMsg(Msg{Code: code})
			}
		}()
		time.Sleep(time.Second)
		bs, err := b.Open([]Protocol{{Length: 8}})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		for code := range uint64(8) {
			if m, err := bs[0].ReadMsg(); err != nil || m.Code != code {
				t.Errorf("ReadMsg() = %v, %v; want %d", m, err, code)
			}
		}
		closeBoth(a, b)
	})
}

// Only codes beyond all protocols close the session.
func TestReceive_UnknownCodes(t *testing.T) {
	for code, want := range map[uint64]error{0x04: nil, 0x05: nil, 0x0f: nil, 0x00: nil, 0x20: ProtocolError, 1 << 40: ProtocolError, 1<<64 - 1: ProtocolError} {
		t.Run(fmt.Sprint(code), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ca, cb := connPair(t)
				a, b := NewSession(ca), NewSession(cb)
				exchangeHellos(t, a, b)
				if _, err := a.Open([]Protocol{{Length: 8}, {Length: 8}}); err != nil {
					t.Fatal(err)
				}
				cb.SetSnappy(true)
				var writer sync.WaitGroup
				writer.Go(func() {
					cb.WriteMsg(code, []byte{0xc0})
					cb.WriteMsg(codePing, []byte{0xc0})
				})
				got, data, err := cb.ReadMsg()
				switch {
				case err != nil:
					t.Errorf("ReadMsg() = %v", err)
				case want == nil && got != codePong:
					t.Errorf("the answer is %#x, want a pong", got)
				case want != nil && (got != codeDisconnect || parseReason(data) != want):
					t.Errorf("the answer is %#x %x, want a disconnect for %v", got, data, want)
				}
				cb.Close()
				writer.Wait()
				<-a.Done()
				if want != nil && !errors.Is(a.Err(), want) {
					t.Errorf("Err() = %v, want %v", a.Err(), want)
				}
				closeBoth(a, b)
			})
		})
	}
}

// An unread channel blocks the others, but the end of the session must still be noticed.
func TestReceive_FullChannel(t *testing.T) {
	for name, end := range map[string]func(a, b *Session){
		"closed here":  func(_, b *Session) { b.Close(Quitting) },
		"closed there": func(a, _ *Session) { a.Close(Quitting) },
		"cut":          func(a, _ *Session) { a.conn.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, b, as, bs := sessionPair(t)
				go func() {
					for as[0].WriteMsg(Msg{1, noise(1000)}) == nil {
					}
				}()
				time.Sleep(5 * time.Second)
				bs[0].mu.Lock()
				got := len(bs[0].queue)
				bs[0].mu.Unlock()
				if got == 0 || got > maxUnread/1000 {
					t.Errorf("%d messages are in the queue, want 1 to %d", got, maxUnread/1000)
				}
				end(a, b)
				time.Sleep(40 * time.Second)
				for _, s := range []*Session{a, b} {
					select {
					case <-s.Done():
					default:
						t.Error("a session has not ended after 40s")
					}
				}
				n := 0
				for ; ; n++ {
					if _, err := bs[0].ReadMsg(); err != nil {
						break
					}
				}
				if n == 0 {
					t.Error("the messages in the queue are lost")
				}
				closeBoth(a, b)
			})
		})
	}
}

// If no channel is read, a session holds at most one large message in each queue and one that
// readLoop is about to deliver. It does not decompress another.
func TestReceive_MemoryOfUnreadChannels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b, as, bs := sessionPair(t)
		compressAnyway(a)
		large := make([]byte, maxData) // compressed it is small
		for range 3 {
			for _, c := range []int{1, 0, 1} {
				go as[c].WriteMsg(Msg{1, large})
			}
		}
		time.Sleep(5 * time.Second)
		held := 0
		for _, c := range bs {
			c.mu.Lock()
			held += len(c.queue)
			c.mu.Unlock()
		}
		if got := int(b.msgsIn.Load()); held > 2 || got > 3 {
			t.Errorf("%d messages are in queues and %d were decompressed, want at most 2 and 3", held, got)
		}
		closeBoth(a, b)
	})
}

// compressAnyway makes a secret session compress, as a peer of the last release or a hostile one does.
func compressAnyway(s *Session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.out.encoding = compressed
}

// limitedPair returns two sessions; b accepts at most limit bytes.
func limitedPair(t *testing.T, limit int) (a, b *Session, as, bs []*Channel) {
	t.Helper()
	ca, cb := connPair(t)
	a, b = NewSession(ca), NewSession(cb)
	exchangeHellos(t, a, b)
	as, err := a.Open([]Protocol{{Length: 8}})
	if err != nil {
		t.Fatal(err)
	}
	if bs, err = b.Open([]Protocol{{Length: 8, MaxMessage: limit}}); err != nil {
		t.Fatal(err)
	}
	return a, b, as, bs
}

func TestMaxMessage(t *testing.T) {
	for _, most := range []int{1, 100, 5000, 100_000} {
		synctest.Test(t, func(t *testing.T) {
			a, b, as, bs := limitedPair(t, most)
			if err := bs[0].WriteMsg(Msg{Payload: make([]byte, most+1)}); !errors.Is(err, ErrTooLarge) {
				t.Errorf("WriteMsg() of %d bytes = %v, want %v", most+1, err, ErrTooLarge)
			}
			for _, data := range [][]byte{make([]byte, most), noise(most)} {
				go as[0].WriteMsg(Msg{3, data})
				if m, err := bs[0].ReadMsg(); err != nil || len(m.Payload) != most {
					t.Errorf("ReadMsg() = %d bytes, %v; want %d", len(m.Payload), err, most)
				}
				go bs[0].WriteMsg(Msg{3, data})
				if m, err := as[0].ReadMsg(); err != nil || len(m.Payload) != most {
					t.Errorf("ReadMsg() of the peer = %d bytes, %v; want %d", len(m.Payload), err, most)
				}
			}
			closeBoth(a, b)
		})
	}
}

// A message that is too large is rejected by the size that snappy claims, before it is
// decompressed, or by its frame's header, before it has arrived.
func TestMaxMessage_LargerMessageEndsSession(t *testing.T) {
	for _, tt := range []struct {
		data []byte
		want string
	}{
		{make([]byte, 101), "message of 101 bytes, at most 100"},
		{make([]byte, maxData), "bytes, at most 2048"},
		{noise(3000), "bytes, at most 2048"},
	} {
		synctest.Test(t, func(t *testing.T) {
			a, b, as, bs := limitedPair(t, 100)
			compressAnyway(a)
			go as[0].WriteMsg(Msg{3, tt.data})
			_, err := bs[0].ReadMsg()
			if !errors.Is(err, ProtocolError) || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("ReadMsg() of %d bytes = %v, want %q", len(tt.data), err, tt.want)
			}
			time.Sleep(2 * closeTime)
			if !errors.Is(a.Err(), ProtocolError) {
				t.Errorf("the peer's error is %v, want %v", a.Err(), ProtocolError)
			}
			closeBoth(a, b)
			time.Sleep(time.Second)
		})
	}
}

// A peer that announces version 4 sends its messages without compression.
func TestMaxMessage_WithoutCompression(t *testing.T) {
	for size, want := range map[int]error{100: nil, 101: ProtocolError} {
		if _, err := parsePayload(new(slab), make([]byte, size), false, 100); !errors.Is(err, want) {
			t.Errorf("parsePayload() of %d bytes = %v, want %v", size, err, want)
		}
	}
}

func TestMaxMessage_AboveFrameLimit(t *testing.T) {
	s := NewSession(nil)
	for _, most := range []int{0, maxData, 1 << 30} {
		if c := newChannel(s, firstCode, Protocol{Length: 1, MaxMessage: most}); c.maxMessage != maxData || c.maxFrame() != maxData {
			t.Errorf("with MaxMessage %d messages have %d bytes and frames %d, want %d", most, c.maxMessage, c.maxFrame(), maxData)
		}
	}
}

func TestFrameReader_BufferGrowsWithReceivedBytes(t *testing.T) {
	eachFraming(t, func(t *testing.T, frames framing) {
		b, err := appendMessage(nil, 1, make([]byte, maxData-1), plain)
		if err != nil {
			t.Fatal(err)
		}
		frames.fixedConn(t, true, nil).out.seal(b, len(b))
		for _, sent := range []int{frameStart, 100, 5000, 100_000, 1 << 20, len(b) - 1} {
			c := frames.fixedConn(t, false, bytes.NewReader(b[:sent]))
			if _, _, err := c.ReadMsg(); !errors.Is(err, io.EOF) {
				t.Errorf("ReadMsg() after %d bytes = %v, want %v", sent, err, io.EOF)
			}
			if most := 2*sent + minBuffer; cap(c.in.buf) > most {
				t.Errorf("after %d bytes of a frame the buffer has %d, want at most %d", sent, cap(c.in.buf), most)
			}
		}
		c := frames.fixedConn(t, false, bytes.NewReader(b))
		if _, data, err := c.ReadMsg(); err != nil || len(data) != maxData-1 {
			t.Errorf("ReadMsg() = %d bytes, %v", len(data), err)
		}
	})
}

func TestFrameReader_HelloLimit(t *testing.T) {
	eachFraming(t, func(t *testing.T, frames framing) {
		for size, ok := range map[int]bool{maxHello - 1: true, maxHello: false, 1 << 20: false} {
			b := frames.encrypted(t, false, make([]byte, size))
			c := frames.fixedConn(t, false, bytes.NewReader(b[:min(len(b), maxHello+64)]))
			c.in.limit = maxHello
			_, _, err := c.ReadMsg()
			if (err == nil) != ok {
				t.Errorf("a hello of %d bytes: %v", size, err)
			}
			if cap(c.in.buf) > 2*maxHello {
				t.Errorf("for a hello of %d bytes the buffer has %d", size, cap(c.in.buf))
			}
		}
	})
}

func TestParsePayload_SnappyBombs(t *testing.T) {
	claim := func(n uint64, rest ...byte) []byte {
		var b []byte
		for ; n >= 0x80; n >>= 7 {
			b = append(b, byte(n)|0x80)
		}
		return append(append(b, byte(n)), rest...)
	}
	zerosOf := func(n int) []byte { return snappy.Encode(nil, make([]byte, n)) }
	for name, b := range map[string][]byte{
		"nothing":               {},
		"16 MiB claimed":        claim(1<<24, zerosOf(100)[1:]...),
		"4 GiB claimed":         claim(1<<32-1, 1, 2, 3),
		"2^63 claimed":          claim(1<<63, 1, 2, 3),
		"most claimed, little":  claim(maxData, zerosOf(100)[1:]...),
		"one byte too many":     claim(101, zerosOf(100)[1:]...),
		"one byte too few":      claim(99, zerosOf(100)[1:]...),
		"empty with data":       {0, 1, 2},
		"truncated size":        {0x80, 0x80},
		"16 MiB, compressed":    zerosOf(1 << 24),
		"copy before the start": {4, 0x01, 0x09},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		data, err := parsePayload(new(slab), b, true, maxData)
		runtime.ReadMemStats(&after)
		if !errors.Is(err, ProtocolError) {
			t.Errorf("%s: %d bytes, %v; want %v", name, len(data), err, ProtocolError)
		}
		if took := after.TotalAlloc - before.TotalAlloc; took > uint64(32*len(b)+64<<10) {
			t.Errorf("%s: allocated %d bytes for %d", name, took, len(b))
		}
	}
	for _, n := range []int{0, 1, 59, 60, 64, 65, 66, 100, 1 << 16, maxData} {
		b := zerosOf(n)
		if data, err := parsePayload(new(slab), b, true, maxData); err != nil || len(data) != n {
			t.Errorf("%d zeros in %d bytes of snappy: %d, %v", n, len(b), len(data), err)
		}
	}
}

func TestParsePayload_DensestSnappy(t *testing.T) {
	for n := range 200 {
		b := []byte{0, 0, 0} // the size comes later
		b = append(b, 0x00, 'x')
		for range n {
			b = append(b, 63<<2|2, 1, 0) // copies 64 bytes from 1 back
		}
		size := 1 + 64*n
		b[0], b[1], b[2] = byte(size)|0x80, byte(size>>7)|0x80, byte(size>>14)
		if data, err := parsePayload(new(slab), b, true, maxData); err != nil || len(data) != size {
			t.Fatalf("%d copies: %d bytes, %v; want %d", n, len(data), err, size)
		}
	}
}

func TestFrameReader_BufferShrinks(t *testing.T) {
	eachFraming(t, func(t *testing.T, frames framing) {
		var messages [][]byte
		messages = append(messages, noise(1<<20))
		for range 3 * smallReads {
			messages = append(messages, noise(100))
		}
		var in chunks
		for i := range messages {
			in = append(in, frames.encrypted(t, true, messages[:i+1]...)[len(frames.encrypted(t, true, messages[:i]...)):])
		}
		c := frames.fixedConn(t, false, &in)
		c.SetSnappy(true)
		most := 0
		for range messages {
			if _, _, err := c.ReadMsg(); err != nil {
				t.Fatal(err)
			}
			most = max(most, cap(c.in.buf))
		}
		if most < 1<<20 || cap(c.in.buf) > minBuffer {
			t.Errorf("the buffer has %d bytes after %d, want %d", cap(c.in.buf), most, minBuffer)
		}
	})
}

func TestFrameReader_VeryLargeBufferIsFreedAtOnce(t *testing.T) {
	eachFraming(t, func(t *testing.T, frames framing) {
		messages := [][]byte{noise(8 << 20), noise(100), noise(100)}
		long := len(frames.encrypted(t, true, messages[0]))
		b := frames.encrypted(t, true, messages...)
		c := frames.fixedConn(t, false, &chunks{b[:long], b[long:]})
		c.SetSnappy(true)
		for range messages {
			if _, _, err := c.ReadMsg(); err != nil {
				t.Fatal(err)
			}
		}
		if cap(c.in.buf) > batchBuffer {
			t.Errorf("the buffer has %d bytes, want at most %d", cap(c.in.buf), batchBuffer)
		}
	})
}

func TestSlab_MessagesDoNotOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, cb := connPair(t)
		gate := &gated{Conn: ca.conn, open: make(chan bool, 1)}
		ca.conn = gate
		gate.open <- true
		a, b, as, bs := openTwo(t, ca, cb)
		<-gate.open
		var sent [][]byte
		for _, size := range []int{64, 64, 1, 0, 100, 512, 512, 512, 513, 7, 512, 64, 64, 64, 64, 64, 2000, 3} {
			sent = append(sent, noise(size))
		}
		done := make(chan bool)
		go func() {
			for _, data := range sent {
				as[0].WriteMsg(Msg{1, data})
			}
			close(done)
		}()
		synctest.Wait()
		gate.open <- true
		<-done
		var got [][]byte
		for range sent {
			m, err := bs[0].ReadMsg()
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, m.Payload)
		}
		for i, b := range got {
			_ = append(b, "appended bytes must not overwrite the next message"...)
			if !bytes.Equal(b, sent[i]) {
				t.Errorf("message %d of %d bytes arrived as %d different bytes", i, len(sent[i]), len(b))
			}
			clear(b)
		}
		closeBoth(a, b)
	})
}

func TestSlab(t *testing.T) {
	var s slab
	take := func(similar, n, rest int) {
		t.Helper()
		s.similar = similar
		if b := s.alloc(n); len(b) != n || cap(b) != n || len(s.free) != rest {
			t.Errorf("alloc(%d) with %d similar = %d bytes of %d, %d are free, want %d", n, similar, len(b), cap(b), len(s.free), rest)
		}
	}
	take(1, 64, 0)    // alone
	take(3, 100, 200) // with two similar ones
	take(2, 150, 50)
	take(1, 60, 50) // does not fit
	take(9, 60, 180)
	take(8, 60, 120)
	take(9, maxShared+1, 120)
	take(6, 120, 0)
	take(9, maxShared, 3*maxShared)
}
