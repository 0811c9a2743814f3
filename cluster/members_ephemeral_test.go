package cluster_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"kith/cluster"
	"kith/internal/netsim"
	"kith/internal/tier"
	"kith/mtls"
	"kith/port"
)

func (w *joinWorld) ephemeralToken(lifetime time.Duration) *cluster.Token {
	return w.pub.invite(cluster.InvitationOptions{Name: "worker-*", Ephemeral: true, Lifetime: lifetime})
}

// provider starts a member that offers the service "work".
func (w *joinWorld) provider(token *cluster.Token) *joinHost {
	w.t.Helper()
	h := w.joined(token).start()
	work := func(context.Context, *port.Message) ([]byte, error) { return nil, nil }
	if err := h.Handle(1, "work", port.Request, port.HandlerFunc(work)); err != nil {
		w.t.Fatal(err)
	}
	time.Sleep(2 * time.Second)
	return h
}

func (h *joinHost) kill() {
	h.m.Kill()
	h.stop()
}

func (h *joinHost) wantProblemAfter(wait time.Duration, title string) {
	h.w.t.Helper()
	time.Sleep(wait)
	got := ""
	for _, p := range h.Problems() {
		got += p.Title
	}
	if got != title {
		h.w.t.Errorf("the problems are %q, want %q", got, title)
	}
}

func TestEphemeral_OnlyALostServiceStaysAProblem(t *testing.T) {
	tier.Slow(t)
	withSigner(t, func(t *testing.T, w *joinWorld) {
		token := w.ephemeralToken(0)
		a, b := w.provider(token), w.provider(token)
		a.kill()
		w.pub.wantProblemAfter(30*time.Second, "")
		w.pub.stop()
		w.pub.start().knows(2).wantProblemAfter(5*time.Second, "")
		b.kill()
		w.pub.wantProblemAfter(time.Minute, "no member offers @work")
		w.pub.wantProblemAfter(4*time.Minute, "no member offers @work")
		c := w.provider(token)
		w.pub.wantProblemAfter(time.Second, "")
		c.stop()
		w.pub.wantProblemAfter(time.Minute, "")
		w.provider(w.pub.invite(named("permanent-*"))).kill()
		w.pub.wantProblemAfter(4*time.Minute, "alone: no other member answers")
	})
}

func TestEphemeral_ReturnsAfterALongPartition(t *testing.T) {
	tier.Integration(t)
	withSigner(t, func(t *testing.T, w *joinWorld) {
		token := w.ephemeralToken(0)
		near, a, b, lone := w.provider(token), w.provider(token), w.provider(token), w.provider(token)
		w.net.Partition([]*netsim.Machine{w.pub.m, near.m}, []*netsim.Machine{a.m, b.m}, []*netsim.Machine{lone.m})
		w.pub.wantProblemAfter(10*time.Minute, "")
		w.net.Heal()
		for _, h := range w.hosts {
			h.knows(5).wantProblemAfter(5*time.Second, "")
		}
	})
}

func TestEphemeral_IdleTrafficAfter100KilledWorkers(t *testing.T) {
	tier.Integration(t)
	withSigner(t, func(t *testing.T, w *joinWorld) {
		var dials atomic.Int64
		permanent := []*joinHost{w.member("a", 0), w.member("b", 0)}
		for _, h := range permanent {
			h.configure = func(n *cluster.Node) {
				n.Transport.(*mtls.Transport).Network = hookedNetwork{h.m, func() { dials.Add(1) }}
			}
			h.start()
		}
		sent := func() (bytes uint64) {
			for _, p := range permanent[0].Server().Peers() {
				bytes += p.Stats().BytesOut
			}
			return bytes
		}
		measure := func(after time.Duration) (bytesPerSecond float64, dialled int64) {
			time.Sleep(after)
			dials.Store(0)
			before := sent()
			time.Sleep(time.Minute)
			return float64(sent()-before) / 60, dials.Load()
		}
		token := w.ephemeralToken(0)
		normal, _ := measure(time.Minute)
		for range 25 {
			workers := []*joinHost{w.joined(token).start(), w.joined(token).start(), w.joined(token).start(), w.joined(token).start()}
			time.Sleep(2 * time.Second)
			for _, h := range workers {
				h.kill()
			}
			w.pub.knows(3) // the others may take longer
		}
		early, earlyDials := measure(10 * time.Second)
		for _, h := range w.hosts[:3] {
			h.knows(3).wantProblemAfter(0, "")
		}
		late, lateDials := measure(8 * time.Minute)
		t.Logf("bytes a second in sessions: %.0f before, %.0f with %d dials in the next minute, %.0f with %d in the tenth", normal, early, earlyDials, late, lateDials)
		if earlyDials == 0 || lateDials > 0 || late > 1.25*normal {
			t.Error("want dials at first, and then none and the traffic of before")
		}
	})
}
