package phi

import (
	"testing"
	"time"
)

var second = Rhythm{Heartbeat: time.Second, Initial: time.Second, Max: 10 * time.Second, Samples: 1000}

// Other signs of life end the silence, but are no samples.
func TestPhi(t *testing.T) {
	w := Open(0)
	if got := w.Phi(8*time.Second, &second); got != 8 {
		t.Errorf("without heartbeats, phi = %v after 8 s, want 8 by the initial interval", got)
	}
	now := time.Duration(0)
	for range 100 {
		now += 2 * time.Second
		w.Beat(now, &second)
	}
	// 100 samples of 2 s, and 5 of 1 s for the initial interval
	if got, want := w.Mean(&second), 205*time.Second/105; got != want {
		t.Errorf("Mean = %v, want %v", got, want)
	}
	w.Alive(now + time.Second)
	if got := w.Silence(now + 3*time.Second); got != 2*time.Second {
		t.Errorf("Silence = %v, want 2s since the last sign of life", got)
	}
	w.Beat(now+3*time.Second, &second)
	if got, want := w.Mean(&second), 208*time.Second/106; got != want {
		t.Errorf("Mean = %v, want %v: an interval runs from heartbeat to heartbeat", got, want)
	}
}

func TestBeat_IgnoredIntervals(t *testing.T) {
	w := Open(0)
	w.Beat(100*time.Millisecond, &second)
	if w.n != 0 {
		t.Error("several heartbeats at once were counted as intervals")
	}
	w.Beat(time.Minute, &second)
	if w.sum != 10*time.Second {
		t.Errorf("a minute counted as %v, want it limited to 10s", w.sum)
	}
	w.Forgive(2 * time.Minute)
	w.Beat(2*time.Minute+time.Second, &second)
	if w.n != 2 || w.sum != 11*time.Second {
		t.Errorf("%d samples, sum %v: a pause of this node was counted", w.n, w.sum)
	}
}

func TestWindow_Forgets(t *testing.T) {
	w := Open(0)
	r := second
	r.Samples = 10
	now := time.Duration(0)
	for range 20 {
		now += 5 * time.Second
		w.Beat(now, &r)
	}
	for range 100 {
		now += time.Second
		w.Beat(now, &r)
	}
	if w.n != 10 {
		t.Errorf("%d samples, want 10", w.n)
	}
	if m := w.Mean(&r); m > 1001*time.Millisecond {
		t.Errorf("Mean = %v, want the old interval forgotten", m)
	}
}

func TestWindow_ForgetsInitial(t *testing.T) {
	for _, test := range []struct {
		samples, beats int
		want           time.Duration
	}{
		{10, 0, 5 * time.Second},
		{10, 5, 3 * time.Second},
		{10, 9, 1400 * time.Millisecond},
		{10, 10, time.Second},
		{10, 100, time.Second},
		{1, 0, 5 * time.Second},
		{1, 1, time.Second},
	} {
		r := second
		r.Initial, r.Samples = 5*time.Second, test.samples
		w := Open(0)
		for i := range test.beats {
			w.Beat(time.Duration(i+1)*time.Second, &r)
		}
		if got := w.Mean(&r); got != test.want {
			t.Errorf("window of %d after %d heartbeats: Mean = %v, want %v", test.samples, test.beats, got, test.want)
		}
	}
}
