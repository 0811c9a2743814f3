package port

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/p2p/p2ptest"
)

func TestUnreliable_AllSizes(t *testing.T) {
	onAllSessions(t, func(t *testing.T, connect func(*Mux, uint16) *Client) {
		m := new(Mux)
		got := make(chan []byte, 10)
		handle(t, m, 1, Unreliable, func(_ context.Context, m *Message) ([]byte, error) {
			got <- bytes.Clone(m.Data)
			return nil, nil
		})
		c := connect(m, 1)
		for _, n := range []int{0, 1, 64, 1024, MaxUnreliable} {
			if err := c.Send(withTimeout(t), pattern(n, n)); err != nil {
				t.Errorf("Send of %d bytes = %v", n, err)
			}
			checkBytes(t, fmt.Sprint("message of ", n), <-got, pattern(n, n))
		}
		if want := strings.HasSuffix(t.Name(), "/direct"); c.Datagrams() != want {
			t.Errorf("Datagrams() = %v, want %v", c.Datagrams(), want)
		}
	})
}

func TestUnreliable_TooLarge(t *testing.T) {
	onAllSessions(t, func(t *testing.T, connect func(*Mux, uint16) *Client) {
		m := new(Mux)
		handle(t, m, 1, Unreliable, echo)
		c := connect(m, 1)
		var large *TooLargeError
		err := c.Send(withTimeout(t), make([]byte, MaxUnreliable+1))
		if !errors.As(err, &large) || large.Limit != MaxUnreliable || large.Size != MaxUnreliable+1 {
			t.Errorf("Send of %d bytes = %v, want a TooLargeError", MaxUnreliable+1, err)
		}
		if c.MaxMessage() != MaxUnreliable {
			t.Errorf("MaxMessage() = %d, want %d", c.MaxMessage(), MaxUnreliable)
		}
	})
}

// Each message is either handled or counted as dropped.
func TestUnreliable_CountsDrops(t *testing.T) {
	for _, carried := range []bool{true, false} {
		t.Run(fmt.Sprint("datagrams ", carried), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				net := &p2ptest.Network{NoDatagrams: !carried}
				r := newRig(t, net, new(Mux), new(Mux))
				release := make(chan struct{})
				var handled, last atomic.Int64
				handle(t, r.b, 1, Unreliable, func(_ context.Context, m *Message) ([]byte, error) {
					<-release
					handled.Add(1)
					n := int64(binary.BigEndian.Uint32(m.Data))
					for old := last.Load(); old < n && !last.CompareAndSwap(old, n); old = last.Load() {
					}
					return nil, nil
				})
				c := r.connect(t, 1)
				const n = 20_000
				began := time.Now()
				for i := range n {
					if err := c.Send(t.Context(), binary.BigEndian.AppendUint32(nil, uint32(i))); err != nil {
						t.Fatal(err)
					}
				}
				if took := time.Since(began); took != 0 {
					t.Errorf("the sender waited %v, want 0", took)
				}
				synctest.Wait()
				close(release)
				synctest.Wait()
				dropped := r.b.Ports()[0].Stats.Dropped + r.a.Stats().Dropped
				for _, p := range append(r.srvA.Peers(), r.srvB.Peers()...) {
					if carried {
						dropped += p.Stats().DatagramsDropped
					}
				}
				if carried { // the Mux has counted the datagrams that the session rejected as well
					for _, p := range r.srvA.Peers() {
						dropped -= min(p.Stats().DatagramsDropped, r.a.Stats().Dropped)
					}
				}
				if got := uint64(handled.Load()) + dropped; got != n {
					t.Errorf("%d handled and %d dropped, want %d together", handled.Load(), dropped, n)
				}
				if most := int64(192 + maxQueuedDatagrams); !carried && handled.Load() > most {
					t.Errorf("%d messages were kept for a stuck handler, want at most %d", handled.Load(), most)
				}
				if !carried && last.Load() != n-1 {
					t.Errorf("last handled message is %d, want %d, because the oldest are dropped", last.Load(), n-1)
				}
			})
		})
	}
}

// This happens if the session is full and there is no carrier.
func TestUnreliable_DropsOldest(t *testing.T) {
	r, s := newRoundWriter()
	r.full = true
	s.mode = Unreliable
	for i := range maxUnsentDatagrams + 44 {
		if err := s.sendUnreliable([]byte{byte(i)}); err != nil {
			t.Fatal(err)
		}
	}
	r.write()
	if len(r.sent) != maxUnsentDatagrams || r.firstBody[0] != 44 || r.link.mux.Stats().Dropped != 44 {
		t.Errorf("%d sent, beginning with %d, and %d dropped; want %d, 44 and 44", len(r.sent), r.firstBody[0], r.link.mux.Stats().Dropped, maxUnsentDatagrams)
	}
}

// Only the first Connect waits for UDP, and not for long.
func TestUnreliable_WithoutUDP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := new(p2ptest.Network)
		r := newRig(t, net, new(Mux), new(Mux))
		net.SetDatagrams(false)
		got := make(chan string, 1)
		handle(t, r.b, 1, Unreliable, func(_ context.Context, m *Message) ([]byte, error) {
			got <- string(m.Data)
			return nil, nil
		})
		began := time.Now()
		c := r.connect(t, 1)
		if took := time.Since(began); took > carrierWait+10*time.Millisecond {
			t.Errorf("Connect took %v, want at most %v", took, carrierWait)
		}
		if err := c.Send(t.Context(), []byte("hi")); err != nil || <-got != "hi" {
			t.Errorf("Send = %v", err)
		}
		began = time.Now()
		r.connect(t, 1)
		if took := time.Since(began); took != 0 {
			t.Errorf("second Connect took %v, want 0", took)
		}
		time.Sleep(carrierTimeout)
		if c.Datagrams() || r.a.Stats().NoDatagram != 1 {
			t.Errorf("Datagrams() = %v, Stats %+v", c.Datagrams(), r.a.Stats())
		}
		net.SetDatagrams(true)
		time.Sleep(carrierRetry + time.Second)
		if d := r.connect(t, 1); !d.Datagrams() || !c.Datagrams() || r.a.Stats().Datagrams != 1 {
			t.Error("datagrams are not used after UDP has come back")
		}
	})
}

func TestUnreliable_Reconnects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, new(p2ptest.Network), new(Mux), new(Mux))
		got := make(chan string, 1)
		handle(t, r.b, 1, Unreliable, func(_ context.Context, m *Message) ([]byte, error) {
			got <- string(m.Data)
			return nil, nil
		})
		c := r.connect(t, 1)
		r.srvB.Close()
		time.Sleep(time.Second)
		if err := c.Send(t.Context(), nil); err == nil || !strings.HasPrefix(err.Error(), "port: send to 1 at ") {
			t.Errorf("Send to a closed node = %v", err)
		}
		time.Sleep(time.Minute) // until the back-off of the Server has expired
		r.srvB = r.start(t, "b", r.b)
		if err := c.Send(t.Context(), []byte("again")); err != nil || <-got != "again" {
			t.Errorf("Send = %v", err)
		}
	})
}

// A handler that pauses loses nothing of a burst, and one that stays behind gets the newest messages.
func TestUnreliable_Burst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const burst = 10_000
		r := newRig(t, new(p2ptest.Network), new(Mux), &Mux{Workers: 1})
		var handled atomic.Int64
		var resume atomic.Pointer[time.Time]
		handle(t, r.b, 1, Unreliable, func(context.Context, *Message) ([]byte, error) {
			time.Sleep(time.Until(*resume.Load()))
			handled.Add(1)
			return nil, nil
		})
		c, data := r.connect(t, 1), make([]byte, 64)
		for _, test := range []struct {
			took time.Duration
			want int64
		}{{2 * burstTime, 1 + steadyDatagrams}, {burstTime / 2, burst}} {
			resume.Store(new(time.Now().Add(test.took + time.Millisecond)))
			for i := range burst {
				if err := c.Send(t.Context(), data); err != nil {
					t.Fatal(err)
				}
				if i%100 == 0 {
					time.Sleep(test.took / (burst / 100))
				}
			}
			time.Sleep(time.Second)
			if got := handled.Swap(0); got != test.want {
				t.Errorf("%d of %d messages within %v were handled, want %d", got, burst, test.took, test.want)
			}
		}
	})
}

func TestUnreliable_WaitingLeavesUseNoStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, &p2ptest.Network{Bandwidth: 100 << 10, NoDatagrams: true}, new(Mux), new(Mux))
		handle(t, r.b, 1, Unreliable, echo)
		var c *Client
		for range maxStreams {
			c = r.connect(t, 1)
		}
		for range 2000 {
			if err := c.Send(t.Context(), make([]byte, 1000)); err != nil {
				t.Fatal(err)
			}
		}
		c.Close()
		r.connect(t, 1)
	})
}
