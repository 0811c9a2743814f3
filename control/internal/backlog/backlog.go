// Package backlog bounds the messages that wait for one of the few workers of a served program, by number and by time.
//
// A port.Mux has to infer such a queue from timeouts, and slow programs give it too few samples: with two workers,
// one second for each call and twice that load, 42 of 243 simulated calls with a timeout of 3 s time out within a minute.
// With this package, none does.
package backlog

import (
	"context"
	"sync"
	"time"

	"kith/port"
)

const (
	// MaxWaiting messages can wait. Each occupies one of the node's workers for all ports, so a slow program must not
	// take them all.
	MaxWaiting = 64
	// shortWait is the part of its timeout that a request may wait during overload. It is also the margin for the reply.
	shortWait = 10
	// maxEpisode is the number of timeouts after which long waits are tried again, because callers that retry at once
	// would otherwise keep them short forever.
	maxEpisode = 20
)

// A Queue lets a request wait for as long as it can still be answered in time. After one has waited in vain, it allows
// only short waits, as CoDel does. The zero Queue is ready for concurrent use.
type Queue struct {
	mu         sync.Mutex // protects the fields below; never held while waiting
	waiting    int
	duration   time.Duration // moving average of the work
	missed     time.Duration // the timeout of the request that has waited in vain
	began, end time.Time     // of the short waits
}

// Send passes v to a worker. The error is that of ctx, port.ErrBusy, or port.ErrDraining if closed is closed first.
func Send[T any](ctx context.Context, q *Queue, workers chan<- T, v T, closed <-chan struct{}) error {
	select {
	case workers <- v:
		return nil
	default:
	}
	w := q.enter(ctx)
	if w == nil {
		return port.ErrBusy
	}
	defer q.leave(w)
	select {
	case workers <- v:
		return nil
	case <-w.rejected:
		return port.ErrBusy
	case <-closed:
		return port.ErrDraining
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Done records the end of work. If ctx has cut it off, it can only raise the average.
func (q *Queue) Done(ctx context.Context, began time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch took := time.Since(began); {
	case ctx.Err() != nil && took < q.duration:
	case q.duration == 0:
		q.duration = took
	default:
		q.duration += (took - q.duration) / 8
	}
}

// A waiter is reviewed by a timer, because it would lose its place if it left its select statement.
type waiter struct {
	deadline time.Time
	timeout  time.Duration
	rejected chan struct{}
	timer    *time.Timer // nil without a deadline, and after leave; protected by Queue.mu
}

// enter returns nil if the queue is full.
func (q *Queue) enter(ctx context.Context) *waiter {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting == MaxWaiting {
		return nil
	}
	q.waiting++
	deadline, ok := ctx.Deadline()
	if !ok {
		return new(waiter)
	}
	w := &waiter{deadline: deadline, timeout: time.Until(deadline), rejected: make(chan struct{})}
	w.timer = time.AfterFunc(w.timeout/shortWait, func() { q.review(w) })
	return w
}

func (q *Queue) leave(w *waiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting--
	if w.timer != nil {
		w.timer.Stop()
		w.timer = nil
	}
}

// review rejects a waiter, or lets it wait until its next review.
func (q *Queue) review(w *waiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now, short := time.Now(), w.timeout/shortWait
	switch spare := w.deadline.Sub(now) - q.duration - short; {
	case w.timer == nil:
		return
	case now.Before(q.end) && now.Sub(q.began) < maxEpisode*q.missed && w.timeout <= 2*q.missed: // patient callers still wait
	case spare > 0:
		w.timer.Reset(min(spare, short))
		return
	default:
		q.missed, q.began = w.timeout, now
	}
	q.end = now.Add(q.missed)
	close(w.rejected)
}
