package loadsim

import (
	"cmp"
	"slices"
	"time"
)

// A bottleneck is a pool of connections, a set of processors, or a dependency without a limit.
type bottleneck struct {
	service
	clock    *clock
	waiting  []*job
	active   []*job        // sorted by end
	progress time.Duration // the work done for a job that has always been active
	speed    float64       // of progress
	updated  time.Duration
	wake     time.Duration // the time of the next update
}

type job struct {
	work             time.Duration
	done             func()
	end              time.Duration // in terms of progress
	begun, withdrawn bool
}

func newBottleneck(c *clock, s service) *bottleneck {
	b := &bottleneck{service: s, clock: c}
	b.Slots = cmp.Or(s.Slots, 1<<30)
	c.after(s.Slowed.From, b.update)
	c.after(s.Slowed.To, b.update)
	return b
}

func (b *bottleneck) add(j *job) {
	b.waiting = append(b.waiting, j)
	b.update()
}

// interrupt reports whether the handler returns without the result of its job.
func (b *bottleneck) interrupt(j *job) bool {
	switch {
	case b.Reaction == abandons:
		return true
	case b.Reaction == continues, b.Reaction == stopsWaiting && j.begun:
		return false
	}
	j.withdrawn = true
	if i := slices.Index(b.active, j); i >= 0 {
		b.active = slices.Delete(b.active, i, i+1)
		b.update()
	}
	return true
}

func (b *bottleneck) update() {
	b.progress += scale(b.clock.now-b.updated, b.speed)
	b.updated = b.clock.now
	for len(b.active) > 0 && b.active[0].end <= b.progress+time.Microsecond {
		b.clock.after(0, b.active[0].done)
		b.active = b.active[1:]
	}
	for len(b.waiting) > 0 && (b.Shared || len(b.active) < b.Slots) {
		b.begin(b.waiting[0])
		b.waiting = b.waiting[1:]
	}
	b.speed = min(1, float64(b.Slots)/float64(len(b.active)))
	if b.Slowed.contains(b.clock.now) {
		b.speed *= b.Speed
	}
	if len(b.active) > 0 && b.speed > 0 {
		b.updateAfter(scale(min(b.active[0].end-b.progress, time.Hour), 1/b.speed))
	}
}

func (b *bottleneck) begin(j *job) {
	if j.withdrawn {
		return
	}
	j.begun = true
	j.end = b.progress + j.work
	i, _ := slices.BinarySearchFunc(b.active, j.end+1, func(j *job, end time.Duration) int { return cmp.Compare(j.end, end) })
	b.active = slices.Insert(b.active, i, j)
}

func (b *bottleneck) updateAfter(d time.Duration) {
	if now := b.clock.now; b.wake <= now || now+d < b.wake {
		b.wake = now + d
		b.clock.after(d, b.update)
	}
}
