package mtls

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/bdp"
	"kith/p2p"
)

// The smaller limit of the two sides applies.
func TestWriteMsg_Limit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		x, y := w.transport("a"), w.transport("b")
		y.MaxMessage = 100_000
		a, b := pipe(t, x, y)
		as, bs := openBoth(t, a, b, twoChannels)
		err := as[0].WriteMsg(p2p.Msg{Payload: make([]byte, 100_001)})
		if !errors.Is(err, p2p.ErrTooLarge) || !strings.Contains(err.Error(), "message of 100001 bytes, at most 100000") {
			t.Errorf("WriteMsg over their limit = %v", err)
		}
		if err := bs[0].WriteMsg(p2p.Msg{Payload: make([]byte, 100_001)}); !errors.Is(err, p2p.ErrTooLarge) {
			t.Errorf("WriteMsg over our limit = %v", err)
		}
		if err := as[0].WriteMsg(p2p.Msg{Code: 16}); !errors.Is(err, p2p.ErrBadCode) {
			t.Errorf("WriteMsg of code 16 of 16 = %v", err)
		}
		go as[0].WriteMsg(p2p.Msg{Code: 15, Payload: make([]byte, 100_000)})
		if m, err := bs[0].ReadMsg(); err != nil || m.Code != 15 || len(m.Payload) != 100_000 {
			t.Errorf("ReadMsg() = code %d with %d bytes, %v", m.Code, len(m.Payload), err)
		}
		closeBoth(a, b)
	})
}

// A protocol may have a lower limit than the transport. A peer that exceeds it violates the
// protocol.
func TestChannel_MaxMessage(t *testing.T) {
	const most = 100
	bounded := []p2p.Channel{{Name: "one", Version: 1, Length: 16, MaxMessage: most}}
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a, b := pipe(t, w.transport("a"), w.transport("b"))
		as, bs := openBoth(t, a, b, bounded)
		d, long := as[0].(p2p.Direct), make([]byte, most+1)
		if err := as[0].WriteMsg(p2p.Msg{Payload: long}); !errors.Is(err, p2p.ErrTooLarge) || !strings.Contains(err.Error(), "message of 101 bytes, at most 100") {
			t.Errorf("WriteMsg over the limit = %v", err)
		}
		if err := d.Post(0, long[:1], long[1:]); !errors.Is(err, p2p.ErrTooLarge) || d.TryPost(0, long, nil) || d.MaxPost() != most {
			t.Errorf("Post over the limit = %v, or TryPost accepts it, or MaxPost is %d", err, d.MaxPost())
		}
		go as[0].WriteMsg(p2p.Msg{Payload: long[1:]})
		if m, err := bs[0].ReadMsg(); err != nil || len(m.Payload) != most {
			t.Errorf("ReadMsg() = %d bytes, %v; want %d", len(m.Payload), err, most)
		}
		closeBoth(a, b)
	})
	for name, direct := range map[string]bool{"ReadMsg": false, "Direct": true} {
		for _, frame := range [][]byte{
			frameOf(kindMessage, 0, 0, make([]byte, most+1)...),
			frameOf(kindFirst, 0, 0, 0, 0, 0, most+1, 'x'),
		} {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				raw, s := pipe(t, w.transport("a"), w.transport("b"))
				greetBoth(t, raw, s)
				rws, err := s.Open(bounded)
				if err != nil {
					t.Fatal(err)
				}
				if direct {
					rws[0].(p2p.Direct).Attach(func([]p2p.Msg) { t.Error("the message was delivered") }, nil)
				}
				go io.Copy(io.Discard, raw.conn)
				raw.conn.Write(frame)
				time.Sleep(closeTimeout)
				raw.Close(nil)
				<-s.Done()
				if err := s.Err(); !errors.Is(err, p2p.DiscProtocolError) || !strings.Contains(err.Error(), "message of 101 bytes on one/1, at most 100") {
					t.Errorf("%s: the session ends with %v", name, err)
				}
				s.Close(nil)
			})
		}
	}
}

// A protocol that does not read costs no more memory than its window and blocks only its own
// channel. Nothing is lost when it reads again.
func TestChannel_StalledReader(t *testing.T) {
	for _, size := range []int{64, 1000, 1 << 20} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				a, b := pipe(t, w.transport("a"), w.transport("b"))
				as, bs := openBoth(t, a, b, twoChannels)
				total := max(4*firstWindow/size, 4)
				var sent atomic.Int64
				var wg sync.WaitGroup
				wg.Go(func() {
					for i := range total {
						payload := bytes.Repeat([]byte{byte(i)}, size)
						if err := as[0].WriteMsg(p2p.Msg{Payload: payload}); err != nil {
							t.Errorf("WriteMsg() = %v", err)
							return
						}
						sent.Add(1)
					}
				})
				synctest.Wait()
				c := b.channels[0]
				c.mu.Lock()
				held := 0
				for _, q := range c.queue[c.head:] {
					held += len(q.msg.Payload) + overhead
				}
				if c.partial != nil {
					held += len(c.partial.parts) * len(chunk{})
				}
				c.mu.Unlock()
				if held > 2*firstWindow {
					t.Errorf("%d bytes are held for a protocol that does not read", held)
				}
				if int(sent.Load()) == total {
					t.Error("the sender never had to wait")
				}
				go as[1].WriteMsg(p2p.Msg{Code: 7})
				if m, err := bs[1].ReadMsg(); err != nil || m.Code != 7 {
					t.Errorf("ReadMsg() on the other channel = %v, %v", m, err)
				}
				for i := range total {
					m, err := bs[0].ReadMsg()
					if err != nil || !bytes.Equal(m.Payload, bytes.Repeat([]byte{byte(i)}, size)) {
						t.Fatalf("ReadMsg() %d = %d bytes, %v", i, len(m.Payload), err)
					}
				}
				wg.Wait()
				closeBoth(a, b)
			})
		})
	}
}

// The window grows only if it is read in less than two round trips, up to its limit.
func TestChannel_WindowGrows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		s := &session{t: new(Transport), cfg: w.transport("a").mustConfig(t)}
		s.alive.rtt.Store(int64(20 * time.Millisecond))
		c := newChannel(s, 0, twoChannels[0])
		consume := func() int {
			c.consumed += c.window / 2
			return c.takeGrantLocked()
		}
		consume()
		for want := 2 * firstWindow; want <= defaultMaxWindow; want *= 2 {
			time.Sleep(30 * time.Millisecond)
			if grant := consume(); c.window != want || grant != want/4+want/2 {
				t.Errorf("window %d with a grant of %d, want %d with %d", c.window, grant, want, want/4+want/2)
			}
		}
		if consume(); c.window != defaultMaxWindow {
			t.Errorf("window %d exceeds its limit", c.window)
		}
		c.window = firstWindow
		time.Sleep(50 * time.Millisecond)
		if consume(); c.window != firstWindow {
			t.Errorf("window %d for a slow reader, want %d", c.window, firstWindow)
		}
	})
}

func TestChannel_Extension(t *testing.T) {
	for name, test := range map[string]struct {
		maxWindow int
		firstTrip time.Duration
		want      int
	}{
		"long link":  {0, 50 * time.Millisecond, bdp.MaxSize},
		"long queue": {0, time.Millisecond, 0},
		"MaxWindow":  {defaultMaxWindow, 50 * time.Millisecond, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			tr := newWorld(t).transport("a")
			tr.MaxWindow = test.maxWindow
			s := &session{t: tr, cfg: tr.mustConfig(t)}
			s.addTrip(test.firstTrip, 0, time.Now())
			s.addTrip(time.Second, 1<<20, time.Now())
			s.alive.pong(s.alive.ping(time.Second), 2*time.Second)
			c := newChannel(s, 0, twoChannels[0])
			read := func() {
				for range 2000 {
					time.Sleep(time.Millisecond)
					c.consumed = c.window / 2
					c.allowed -= c.consumed
					c.takeGrantLocked()
				}
			}
			read()
			if got, used := c.allowed-defaultMaxWindow, tr.extensions.Used(); got != test.want || used != int64(got) {
				t.Errorf("%s: %d bytes of further credit, and %d of the budget used; want %d", name, got, used, test.want)
			}
			c.end(io.EOF)
			read()
			if used := tr.extensions.Used(); used != 0 {
				t.Errorf("%s: a closed channel uses %d bytes of the budget, want 0", name, used)
			}
		})
	}
}

func TestChannel_QueueThatIsNeverEmpty(t *testing.T) {
	c := newChannel(new(session), 0, twoChannels[0])
	c.queue = []queuedMsg{{}}
	for i := range uint64(1000) {
		c.queue = append(c.queue, queuedMsg{msg: p2p.Msg{Code: i + 1}})
		if m, err := c.ReadMsg(); err != nil || m.Code != i {
			t.Fatalf("ReadMsg() = code %d, %v; want %d", m.Code, err, i)
		}
	}
	if cap(c.queue) > 8 {
		t.Errorf("the queue has room for %d messages, although at most 2 were unread", cap(c.queue))
	}
}

// No method hangs, panics or succeeds.
func TestChannel_AfterClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a, b := pipe(t, w.transport("a"), w.transport("b"))
		as, _ := openBoth(t, a, b, twoChannels)
		closeBoth(a, b)
		c := as[0].(*channel)
		if err := c.WriteMsg(p2p.Msg{Payload: make([]byte, 100_000)}); err == nil {
			t.Error("WriteMsg() = nil")
		}
		if _, err := c.ReadMsg(); err == nil {
			t.Error("ReadMsg() = nil")
		}
		c.Attach(func([]p2p.Msg) { t.Error("deliver was called") }, func(func(uint64, []byte, []byte) bool) { t.Error("fill was called") })
		if err := c.Post(0, nil, nil); err == nil {
			t.Error("Post() = nil")
		}
		if c.TryPost(0, nil, nil) {
			t.Error("TryPost() = true")
		}
		c.Wake()
		if err := c.OpenDatagrams(t.Context()); err == nil {
			t.Error("OpenDatagrams() = nil")
		}
		if c.HaveDatagrams() || c.SendDatagram(nil, nil) {
			t.Error("HaveDatagrams or SendDatagram = true")
		}
		c.OnDatagram(func([]byte) {})
		synctest.Wait()
	})
}

func TestDirect(t *testing.T) {
	w := newWorld(t)
	a, b := w.transport("a"), w.transport("b")
	n, sessions := listen(t, b)
	dialled := dialTo(t, a, n)
	accepted := <-sessions
	defer closeBoth(dialled, accepted)
	as, bs := openBoth(t, dialled, accepted, twoChannels)
	const each = 5000
	done := make(chan bool)
	next := 0
	bs[0].(p2p.Direct).Attach(func(batch []p2p.Msg) {
		for _, m := range batch {
			if want := fmt.Sprintf("head %d body", next); string(m.Payload) != want {
				t.Errorf("message %q, want %q", m.Payload, want)
			}
			next++
		}
		if next == 2*each {
			close(done)
		}
	}, func(func(uint64, []byte, []byte) bool) {})
	d := as[0].(p2p.Direct)
	sent := each
	d.Attach(func([]p2p.Msg) {}, func(put func(uint64, []byte, []byte) bool) {
		for sent < 2*each && put(1, fmt.Appendf(nil, "head %d ", sent), []byte("body")) {
			sent++
		}
	})
	for i := range each {
		if err := d.Post(1, fmt.Appendf(nil, "head %d ", i), []byte("body")); err != nil {
			t.Fatal(err)
		}
	}
	d.Wake()
	<-done
	if err := d.Post(16, nil, nil); !errors.Is(err, p2p.ErrBadCode) {
		t.Errorf("Post of code 16 = %v, want %v", err, p2p.ErrBadCode)
	}
	if err := d.Post(1, nil, make([]byte, d.MaxPost()+1)); !errors.Is(err, p2p.ErrTooLarge) {
		t.Errorf("Post of a message that is too large = %v, want %v", err, p2p.ErrTooLarge)
	}
}

func TestAttach_DeliversEarlierMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a, b := pipe(t, w.transport("a"), w.transport("b"))
		as, bs := openBoth(t, a, b, twoChannels)
		for i := range 3 {
			if err := as[0].WriteMsg(p2p.Msg{Code: uint64(i)}); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		var got []uint64
		bs[0].(p2p.Direct).Attach(func(batch []p2p.Msg) {
			for _, m := range batch {
				got = append(got, m.Code)
			}
		}, nil)
		if err := as[0].WriteMsg(p2p.Msg{Code: 3}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if fmt.Sprint(got) != "[0 1 2 3]" {
			t.Errorf("delivered codes %v, want 0 to 3 in order", got)
		}
		closeBoth(a, b)
	})
}

// deliver may call Wake for messages that arrived before Attach.
func TestAttach_WakeDuringDeliver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a, b := pipe(t, w.transport("a"), w.transport("b"))
		as, bs := openBoth(t, a, b, twoChannels)
		if err := as[0].WriteMsg(p2p.Msg{Code: 1}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		d, filled := bs[0].(p2p.Direct), make(chan bool, 1)
		d.Attach(func([]p2p.Msg) {
			d.Wake()
			<-filled
		}, func(func(uint64, []byte, []byte) bool) { filled <- true })
		closeBoth(a, b)
	})
}

// A long message of which a part arrived before Attach closes the session.
func TestAttach_DuringLongMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		raw, s, rws := halfOpen(t)
		raw.conn.Write(frameOf(kindFirst, 0, 0, append(binary.BigEndian.AppendUint32(nil, 1<<20), 'x')...))
		synctest.Wait()
		rws[0].(p2p.Direct).Attach(func([]p2p.Msg) {}, nil)
		raw.conn.Write(frameOf(kindMore, 0, 0, make([]byte, 1000)...))
		synctest.Wait()
		if err := s.cause(); !errors.Is(err, p2p.DiscProtocolError) || !strings.Contains(err.Error(), "which accepts only messages of one frame") {
			t.Errorf("cause() = %v, want a protocol error", err)
		}
		raw.Close(nil)
		s.Close(nil)
	})
}

func TestDirect_DoesNotAllocate(t *testing.T) {
	w := newWorld(t)
	_, _, as, bs := both(t, w.transport("a"), w.transport("b"))
	const batch = 1000
	got, done := 0, make(chan bool)
	bs[0].(p2p.Direct).Attach(func(msgs []p2p.Msg) {
		if got += len(msgs); got >= batch {
			got -= batch
			done <- true
		}
	}, func(func(uint64, []byte, []byte) bool) {})
	d := as[0].(p2p.Direct)
	head, body := make([]byte, 8), make([]byte, 56)
	allocs := testing.AllocsPerRun(50, func() {
		for range batch {
			if err := d.Post(1, head, body); err != nil {
				t.Fatal(err)
			}
		}
		<-done
	})
	if allocs > batch/20 {
		t.Errorf("%v allocations for %d messages", allocs, batch)
	}
}

// Protocols announce a session to their other goroutines, which may call Wake, before they call Attach.
func TestAttach_AfterWake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		a, b := pipe(t, w.transport("a"), w.transport("b"))
		as, _ := openBoth(t, a, b, twoChannels)
		defer closeBoth(a, b)
		d, fills := as[0].(p2p.Direct), 0
		d.Wake()
		synctest.Wait()
		d.Attach(func([]p2p.Msg) {}, func(func(uint64, []byte, []byte) bool) { fills++ })
		synctest.Wait()
		if fills != 1 {
			t.Errorf("fill was called %d times, want once", fills)
		}
	})
}
