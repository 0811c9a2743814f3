package p2p_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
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

var relayID = p2ptest.ID("relay")

// A relayRig has a direct network and one through a relay.
type relayRig struct {
	direct, relay *p2ptest.Network
}

func relayBubble(t *testing.T, f func(t *testing.T, r *relayRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &relayRig{
			&p2ptest.Network{Seed: 1, Delay: 10 * time.Millisecond},
			&p2ptest.Network{Seed: 2, Delay: 40 * time.Millisecond, Relay: relayID},
		}
		defer r.direct.Close()
		defer r.relay.Close()
		f(t, r)
	})
}

func (r *relayRig) server(t *testing.T, name string, edit func(*p2p.Server)) *p2p.Server {
	return server(t, r.direct, name, func(s *p2p.Server) {
		s.Relay, s.Epoch = r.relay.Transport(name), 1
		if edit != nil {
			edit(s)
		}
	})
}

// A dialTimes records when a Transport dials.
type dialTimes struct {
	p2p.Transport
	mu    sync.Mutex
	times []time.Time
}

func (d *dialTimes) Dial(ctx context.Context, n *node.Node) (p2p.Session, error) {
	d.mu.Lock()
	d.times = append(d.times, time.Now())
	d.mu.Unlock()
	return d.Transport.Dial(ctx, n)
}

func (d *dialTimes) since(start time.Time) (out []time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, at := range d.times {
		out = append(out, at.Sub(start).Round(10*time.Millisecond))
	}
	return out
}

func TestRelay_UsedWhileThereIsNoDirectWay(t *testing.T) {
	relayBubble(t, func(t *testing.T, r *relayRig) {
		r.direct.Cut("a", "b")
		var log logBuffer
		dials := &dialTimes{Transport: r.direct.Transport("a")}
		a := r.server(t, "a", func(s *p2p.Server) { s.Transport, s.Logger = dials, log.logger(slog.LevelDebug) })
		b := r.server(t, "b", nil)
		start := time.Now()
		l, err := a.Dial(t.Context(), at(r.direct, "b"))
		if err != nil {
			t.Fatal(err)
		}
		if took := time.Since(start); took < 300*time.Millisecond || took > 700*time.Millisecond {
			t.Errorf("Dial took %v, want 300 ms and the handshake", took)
		}
		if l.Peer().Relay() != relayID || l.Peer().RemoteAddr().IsValid() || l.Peer().DirectErr() != nil {
			t.Errorf("the peer runs through %v at %v, DirectErr %v", l.Peer().Relay(), l.Peer().RemoteAddr(), l.Peer().DirectErr())
		}
		if same, err := b.Dial(t.Context(), at(r.direct, "a")); err != nil || same.Peer().Relay() != relayID {
			t.Errorf("Dial of the other side = %v, %v, want the same session", same.Peer(), err)
		}
		time.Sleep(12 * time.Minute)
		if err := l.Peer().DirectErr(); err == nil || l.Peer().Err() != nil {
			t.Errorf("DirectErr = %v, Err = %v; want an error and a session", err, l.Peer().Err())
		}
		// The first dial takes 7 s, so those after 1 and 5 s join it.
		want := []time.Duration{0, 30, 337, 644}
		got := dials.since(start)
		for i := range got {
			got[i] /= time.Second
		}
		if !slices.Equal(got, want) {
			t.Errorf("direct dials at %d s, want %d", got, want)
		}

		r.direct.Heal()
		p := l.Peer()
		direct, err := b.DialDirect(t.Context(), at(r.direct, "a"))
		if err != nil || !direct.Peer().Relay().IsZero() {
			t.Fatalf("DialDirect = %v, %v", direct.Peer(), err)
		}
		time.Sleep(11 * time.Second) // the protocol sends nothing, so a waits for 10 s until it switches
		if l.Peer() == p || l.Peer() != a.Peer(b.Self().ID) || !l.Peer().Relay().IsZero() || p.Err() != nil {
			t.Errorf("the lease has %v, a has %v; want the direct session, and the old one still open", l.Peer(), a.Peer(b.Self().ID))
		}
		time.Sleep(20 * time.Second)
		if !errors.Is(p.Err(), p2p.DiscAlreadyConnected) || l.Peer().Err() != nil || len(a.Peers()) != 1 || len(b.Peers()) != 1 {
			t.Errorf("the relayed session ended with %v, the direct one with %v", p.Err(), l.Peer().Err())
		}
		if n := strings.Count(log.String(), "level=INFO"); n != 2 || !strings.Contains(log.String(), `msg="now connected directly"`) || !strings.Contains(log.String(), `msg="now connected through a relay"`) {
			t.Errorf("%d lines at INFO, want one for each change:\n%s", n, log.String())
		}
		time.Sleep(3 * time.Minute)
		if l.Peer().Err() != nil {
			t.Errorf("the leased session has ended: %v", l.Peer().Err())
		}
	})
}

// A lostDial gets no answer to its first dial, like one that begins during an outage.
type lostDial struct {
	p2p.Transport
	takes time.Duration
	count atomic.Int32
}

func (d *lostDial) Dial(ctx context.Context, n *node.Node) (p2p.Session, error) {
	if d.count.Add(1) > 1 {
		return d.Transport.Dial(ctx, n)
	}
	time.Sleep(d.takes)
	return nil, context.DeadlineExceeded
}

func TestRelay_DialsAgainWhileTheDirectDialWaits(t *testing.T) {
	for name, test := range map[string]struct {
		first, limit time.Duration
		cut, fails   bool
	}{
		"the relay is back":            {first: 2 * time.Second, limit: 3 * time.Second},
		"the dial is not prolonged":    {first: 2 * time.Second, limit: 5 * time.Second, cut: true, fails: true},
		"a quick failure is an answer": {limit: 5 * time.Second, fails: true},
	} {
		relayBubble(t, func(t *testing.T, r *relayRig) {
			r.direct.Cut("a", "b")
			if test.cut {
				r.relay.Cut("a", "b")
			}
			a := r.server(t, "a", func(s *p2p.Server) {
				s.Relay = &lostDial{Transport: s.Relay, takes: test.first}
				s.DialTimeout = 5 * time.Second
			})
			r.server(t, "b", nil)
			start := time.Now()
			_, err := a.Dial(t.Context(), at(r.direct, "b"))
			if took := time.Since(start); (err != nil) != test.fails || took > test.limit {
				t.Errorf("%s: Dial = %v after %v, want failure = %v within %v", name, err, took, test.fails, test.limit)
			}
		})
	}
}

// An idle relayed session still sends pings through the relay, so it is closed soon after both sides have
// switched.
func TestRelay_ReplacedSessionEndsSoon(t *testing.T) {
	relayBubble(t, func(t *testing.T, r *relayRig) {
		r.direct.Cut("a", "b")
		greet := func(s *p2p.Server) {
			s.Protocols = []p2p.Protocol{{Name: "greet", Version: 1, Length: 1, Run: func(_ *p2p.Peer, rw p2p.MsgReadWriter) error {
				err := rw.WriteMsg(p2p.Msg{})
				for err == nil {
					_, err = rw.ReadMsg()
				}
				return err
			}}}
		}
		a := r.server(t, "a", greet)
		r.server(t, "b", greet)
		l, err := a.Dial(t.Context(), at(r.direct, "b"))
		if err != nil {
			t.Fatal(err)
		}
		relayed := l.Peer()
		r.direct.Heal()
		<-relayed.Replaced()
		switched := time.Now()
		<-relayed.Done()
		if took := time.Since(switched); took < 5*time.Second || took > 7*time.Second || l.Peer().Err() != nil {
			t.Errorf("the relayed session ended after %v, want 5 to 7 s; the direct one has the error %v", took, l.Peer().Err())
		}
	})
}

// When the dialled node connects to us, the callers get that session at once.
func TestRelay_CallersGetTheSessionOfTheOtherSide(t *testing.T) {
	relayBubble(t, func(t *testing.T, r *relayRig) {
		r.direct.Block("a", "b")
		r.relay.Cut("a", "b")
		a, b := r.server(t, "a", nil), r.server(t, "b", nil)
		time.AfterFunc(2*time.Second, func() {
			r.direct.Heal()
			b.Dial(t.Context(), at(r.direct, "a"))
		})
		start := time.Now()
		l, err := a.Dial(t.Context(), &node.Node{ID: b.Self().ID, Hosts: []string{"10.200.0.1:1"}})
		if err != nil || time.Since(start) > 2100*time.Millisecond {
			t.Errorf("Dial = %v, %v after %v, want the session of b after 2 s", l.Peer(), err, time.Since(start))
		}
	})
}

// A node that is back soon is found, although the dial through a relay gets no answer.
func TestRelay_DialsDirectlyAgain(t *testing.T) {
	relayBubble(t, func(t *testing.T, r *relayRig) {
		r.relay.Cut("a", "b")
		a, b := r.server(t, "a", nil), r.server(t, "b", nil)
		b.Close()
		time.AfterFunc(2*time.Second, func() { r.server(t, "b", nil) })
		start := time.Now()
		l, err := a.Dial(t.Context(), at(r.direct, "b"))
		if err != nil || time.Since(start) > 3200*time.Millisecond {
			t.Errorf("Dial = %v, %v after %v, want a direct session within a second after 2 s", l.Peer(), err, time.Since(start))
		}
	})
}

// A fakeResolver knows one node.
type fakeResolver struct {
	fakeDiscovery
	node atomic.Pointer[node.Node]
}

func (r *fakeResolver) Resolve(context.Context, node.ID) (*node.Node, error) {
	return r.node.Load(), nil
}

func TestRelay_AddressChangeCausesADial(t *testing.T) {
	relayBubble(t, func(t *testing.T, r *relayRig) {
		b := r.server(t, "b", nil)
		d := new(fakeResolver)
		d.node.Store(&node.Node{ID: b.Self().ID, Hosts: []string{"10.200.0.1:1"}})
		a := r.server(t, "a", func(s *p2p.Server) { s.Discovery = []p2p.Discovery{d} })
		l, err := a.Dial(t.Context(), &node.Node{ID: b.Self().ID})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		dials := a.Stats().Dials
		a.Retry(b.Self().ID)
		time.Sleep(time.Second)
		if a.Stats().Dials != dials {
			t.Error("Retry dials at the same address again")
		}
		d.node.Store(at(r.direct, "b"))
		a.Retry(b.Self().ID)
		time.Sleep(time.Second)
		if !l.Peer().Relay().IsZero() {
			t.Error("no direct session a second after Retry at a new address")
		}
	})
}

// tokens is a protocol that identifies the sessions: both ends have the same text.
func tokens(mu *sync.Mutex, all map[*p2p.Peer]string) p2p.Protocol {
	return p2p.Protocol{Name: "tokens", Version: 1, Length: 1, Run: func(p *p2p.Peer, rw p2p.MsgReadWriter) error {
		mine := fmt.Sprint(rand.Uint64())
		if err := rw.WriteMsg(p2p.Msg{Payload: []byte(mine)}); err != nil {
			return err
		}
		m, err := rw.ReadMsg()
		if err != nil {
			return err
		}
		both := []string{mine, string(m.Payload)}
		slices.Sort(both)
		mu.Lock()
		all[p] = strings.Join(both, " ")
		mu.Unlock()
		_, err = rw.ReadMsg()
		return err
	}}
}

// Two nodes dial each other in every way, while paths fail and return and perhaps one node crashes
// and restarts. Afterwards both must use the same session, and it must be a direct one if there is
// a direct way.
func TestRelay_BothSidesUseTheSameSession(t *testing.T) {
	tier.Slow(t)
	for seed := range uint64(500) {
		synctest.Test(t, func(t *testing.T) { crossPaths(t, seeded.Seed(t, seed)) })
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

func crossPaths(t *testing.T, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 0))
	var log logBuffer
	delay := func(most time.Duration) time.Duration { return time.Duration(rng.Int64N(int64(most))) }
	r := &relayRig{
		&p2ptest.Network{Seed: seed, Delay: delay(200 * time.Millisecond), Jitter: delay(200 * time.Millisecond)},
		&p2ptest.Network{Seed: seed + 1, Delay: delay(400 * time.Millisecond), Jitter: delay(200 * time.Millisecond), Relay: relayID},
	}
	defer r.direct.Close()
	defer r.relay.Close()
	var mu sync.Mutex
	all := make(map[*p2p.Peer]string)
	start := func(name string, epoch uint64) *p2p.Server {
		return r.server(t, name, func(s *p2p.Server) {
			s.Epoch = epoch
			s.Protocols = []p2p.Protocol{tokens(&mu, all)}
			s.Discovery = []p2p.Discovery{&fakeDiscovery{nodes: make(chan *node.Node), hosts: map[node.ID][]string{
				p2ptest.ID("a"): {"a:1"}, p2ptest.ID("b"): {"b:1"},
			}}}
			s.Logger = log.logger(slog.LevelDebug).With("self", name)
		})
	}
	servers := []*p2p.Server{start("a", 1), start("b", 1)}
	nodes := []*node.Node{at(r.direct, "b"), at(r.direct, "a")}
	var dials sync.WaitGroup
	for range 2 + rng.IntN(8) {
		i, direct, wait, breaks := rng.IntN(2), rng.IntN(3) == 0, delay(3*time.Second), rng.IntN(6)
		dials.Go(func() {
			time.Sleep(wait)
			switch {
			case breaks == 0:
				r.direct.Cut("a", "b")
			case breaks == 1:
				r.direct.Heal()
			case direct:
				servers[i].DialDirect(t.Context(), nodes[i])
			default:
				servers[i].Dial(t.Context(), nodes[i])
			}
		})
	}
	dials.Wait()
	open := rng.IntN(3) > 0
	if open {
		r.direct.Heal()
	} else {
		r.direct.Cut("a", "b")
	}
	if rng.IntN(3) == 0 {
		r.direct.Crash("a")
		r.relay.Crash("a")
		servers[0].Close()
		servers[0] = start("a", 2)
		began := time.Now()
		if _, err := servers[0].Dial(t.Context(), nodes[0]); err != nil || time.Since(began) > 4*time.Second {
			t.Errorf("Dial after a restart = %v after %v", err, time.Since(began))
		}
	}
	time.Sleep(10 * time.Second)
	for i, s := range servers {
		dials.Go(func() {
			if _, err := s.Dial(t.Context(), nodes[i]); err != nil {
				t.Errorf("Dial = %v", err)
			}
		})
	}
	dials.Wait()
	time.Sleep(50 * time.Second)
	mu.Lock()
	defer mu.Unlock()
	defer func() {
		if t.Failed() {
			t.Log(log.String())
		}
	}()
	p, q := servers[0].Peer(nodes[0].ID), servers[1].Peer(nodes[1].ID)
	if p == nil || q == nil || all[p] == "" || all[p] != all[q] || p.Relay().IsZero() != open {
		t.Errorf("a uses %v (%s), b uses %v (%s), a direct way exists: %v", p, all[p], q, all[q], open)
	}
	for _, s := range servers {
		if n := len(s.Peers()); n != 1 {
			t.Errorf("%d peers, want 1", n)
		}
	}
}
