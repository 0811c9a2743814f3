package relay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/p2p/p2ptest"
)

// A public has a relay with limits, four nodes in one /64, a node at another address, and a node that they dial.
type public struct {
	relay, single, target *member
	crowd                 []*member
	log                   bytes.Buffer // read it after synctest.Wait, with the relay's lock
}

func newPublic(t *testing.T, r *Relay) *public {
	p := new(public)
	r.Logger = slog.New(slog.NewTextHandler(&p.log, nil))
	w := newWorld(t, &p2ptest.Network{Delay: 5 * time.Millisecond}, "single", "target")
	p.relay, p.single, p.target = w.start("r", r), w.nodes["single"], w.nodes["target"]
	w.connect("r", "single", "target")
	for i := range 4 {
		name := fmt.Sprintf("2001:db8::%d", i+1)
		p.crowd = append(p.crowd, w.start(name, new(Relay)))
		w.connect("r", name)
	}
	p.relay.waitLinks(t, 6)
	return p
}

// stream sends without end from each node, and counts what arrives.
func (p *public) stream(t *testing.T, from ...*member) *atomic.Int64 {
	received := new(atomic.Int64)
	for _, m := range from {
		x, y := openCircuit(t, m, p.relay, p.target)
		go x.Write(make([]byte, 2<<20))
		go func() {
			for buf := make([]byte, maxFrame); ; {
				n, err := y.Read(buf)
				if err != nil {
					return
				}
				received.Add(int64(n))
			}
		}()
	}
	return received
}

func (p *public) wantOneWarning(t *testing.T, l limit) {
	t.Helper()
	synctest.Wait()
	p.relay.lock()
	defer p.relay.mu.Unlock()
	if n := strings.Count(p.log.String(), string(l)); n != 1 {
		t.Errorf("%d warnings about %q, want 1:\n%s", n, l, &p.log)
	}
}

func TestAddress_Circuits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPublic(t, &Relay{CircuitsPerAddress: 2})
		first, _ := openCircuit(t, p.crowd[0], p.relay, p.target)
		openCircuit(t, p.crowd[1], p.relay, p.target)
		for _, m := range p.crowd {
			if _, err := m.Dial(t.Context(), p.relay.id, p.target.id); !errors.Is(err, Busy) {
				t.Errorf("Dial beyond the limit = %v, want Busy", err)
			}
		}
		openCircuit(t, p.single, p.relay, p.target)
		openCircuit(t, p.target, p.relay, p.crowd[0]) // being dialled uses up nothing
		first.Close()
		time.Sleep(time.Second)
		openCircuit(t, p.crowd[2], p.relay, p.target)
		if st := p.relay.Stats(); st.Limited != 4 || st.Rejected != 4 {
			t.Errorf("Stats() = %+v, want 4 limited circuits", st)
		}
		p.wantOneWarning(t, circuitsPerAddress)
	})
}

func TestAddress_BlockedLogStopsNoCircuit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unread, log := io.Pipe()
		defer unread.Close()
		w := newWorld(t, new(p2ptest.Network), "a", "b")
		r := w.start("r", &Relay{CircuitsPerAddress: 1, Logger: slog.New(slog.NewTextHandler(log, nil))})
		w.connect("r", "a", "b")
		r.waitLinks(t, 2)
		a, b := w.nodes["a"], w.nodes["b"]
		openCircuit(t, a, r, b)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := a.Dial(ctx, r.id, b.id); !errors.Is(err, Busy) {
			t.Fatalf("Dial beyond the limit = %v, want Busy", err)
		}
		openCircuit(t, b, r, a)
	})
}

func TestAddress_ReclaimsAbandonedCircuits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPublic(t, &Relay{CircuitsPerAddress: 1})
		x, y := openCircuit(t, p.single, p.relay, p.target)
		x.Write(make([]byte, minWindow+100))
		x.Close()
		for _, pause := range []time.Duration{time.Second, abandonedAfter} {
			time.Sleep(pause)
			if _, err := p.single.Dial(t.Context(), p.relay.id, p.target.id); !errors.Is(err, Busy) {
				t.Fatalf("Dial = %v, want Busy", err)
			}
		}
		openCircuit(t, p.single, p.relay, p.target)
		if _, err := io.ReadAll(y); !errors.Is(err, Busy) {
			t.Errorf("reading the incomplete data = %v, want Busy", err)
		}
	})
}

func TestAddress_Rates(t *testing.T) {
	for name, test := range map[string]struct {
		relay *Relay
		limit limit
	}{
		"each address":    {&Relay{RatePerAddress: 100_000}, ratePerAddress},
		"total":           {&Relay{MaxRate: 200_000}, totalRate},
		"total is lower":  {&Relay{RatePerAddress: 150_000, MaxRate: 200_000}, totalRate},
		"total is higher": {&Relay{RatePerAddress: 100_000, MaxRate: 300_000}, ratePerAddress},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPublic(t, test.relay)
				crowd, single := p.stream(t, p.crowd...), p.stream(t, p.single)
				time.Sleep(time.Second)
				crowd.Store(0)
				single.Store(0)
				time.Sleep(10 * time.Second)
				if a, b := crowd.Load(), single.Load(); min(a, b) < 980_000 || max(a, b) > 1_020_000 {
					t.Errorf("four keys sent %d bytes and one key %d, want 1 MB for each address", a, b)
				}
				if st := p.relay.Stats(); st.Delayed < st.Bytes/2 {
					t.Errorf("Stats() = %+v, want most bytes delayed", st)
				}
				p.wantOneWarning(t, test.limit)
			})
		})
	}
}

// The first window of a circuit counts too, and held data arrives after its sender has closed the circuit.
func TestAddress_RateOfShortCircuits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPublic(t, &Relay{RatePerAddress: 10_000})
		data, began := bytes.Repeat([]byte("0123456789"), 1000), time.Now()
		for range 10 {
			x, y := openCircuit(t, p.single, p.relay, p.target)
			x.Write(data)
			x.Close()
			if got, err := io.ReadAll(y); err != nil || !bytes.Equal(got, data) {
				t.Fatalf("read %d of %d bytes: %v", len(got), len(data), err)
			}
		}
		if took := time.Since(began); took < 9*time.Second || took > 11*time.Second {
			t.Errorf("100 kB took %v, want 10s", took)
		}
	})
}

func TestAddress_IsForgottenAfterItsBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPublic(t, &Relay{RatePerAddress: 100_000})
		p.stream(t, p.single, p.single)
		time.Sleep(time.Second)
		p.single.server.Close()
		time.Sleep(20 * time.Millisecond)
		for _, want := range []int{3, 2} {
			p.relay.lock()
			if got := len(p.relay.addresses); got != want {
				t.Errorf("the relay remembers %d addresses, want %d", got, want)
			}
			p.relay.mu.Unlock()
			time.Sleep(time.Second)
		}
	})
}
