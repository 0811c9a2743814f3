// Package phi measures the silence of a node: the time since its last sign of life, divided by the
// mean interval between its heartbeats.
//
// A [Window] has no clock: callers pass the current time. It stores a sum and a count instead of up
// to 1,000 intervals, since only the mean is needed.
package phi

import "time"

// A Rhythm has the settings that the windows of a node share.
type Rhythm struct {
	Heartbeat time.Duration // how often the node sends heartbeats
	Initial   time.Duration // the assumed interval of a new node; counts as the five oldest samples
	Max       time.Duration // longer intervals count as this one
	Samples   int           // about how many intervals are remembered; at least 1
}

const prior = 5 // weight of Rhythm.Initial, in samples

// A Window remembers the intervals between the heartbeats of one node. Once it has Samples of them,
// each new one replaces an average one.
type Window struct {
	beat time.Duration // the last heartbeat
	life time.Duration // the last sign of life of any kind
	sum  time.Duration // of the n intervals
	n    int
}

// Open returns a window that starts now.
func Open(now time.Duration) Window { return Window{beat: now, life: now} }

// Beat records a heartbeat. Intervals under a quarter of a heartbeat are not counted, because the
// network has delivered several at once.
func (w *Window) Beat(now time.Duration, r *Rhythm) {
	if d := now - w.beat; d > r.Heartbeat/4 {
		w.sample(min(d, r.Max), r)
	}
	w.beat, w.life = now, now
}

// Alive records a sign of life other than a heartbeat.
func (w *Window) Alive(now time.Duration) { w.life = now }

// Forgive restarts the silence without counting the interval, because this node was paused or cut
// off.
func (w *Window) Forgive(now time.Duration) { w.beat, w.life = now, now }

func (w *Window) sample(d time.Duration, r *Rhythm) {
	w.sum += d
	w.n++
	if w.n > r.Samples {
		w.sum -= w.sum / time.Duration(w.n)
		w.n--
	}
}

// Mean returns the expected interval. It is never 0. The samples of Rhythm.Initial leave the window as
// measured ones fill it.
func (w *Window) Mean(r *Rhythm) time.Duration {
	assumed := min(prior, r.Samples-w.n)
	sum := w.sum + time.Duration(assumed)*r.Initial
	return max(sum/time.Duration(w.n+assumed), 1)
}

// Silence returns the time since the last sign of life.
func (w *Window) Silence(now time.Duration) time.Duration { return max(now-w.life, 0) }

// Heard returns the time of the last sign of life.
func (w *Window) Heard() time.Duration { return w.life }

// Phi returns the silence as a multiple of the mean interval.
func (w *Window) Phi(now time.Duration, r *Rhythm) float64 {
	return float64(w.Silence(now)) / float64(w.Mean(r))
}
