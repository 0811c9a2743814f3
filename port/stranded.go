package port

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"kith/internal/deadline"
	"kith/p2p"
)

// The outboxes that have lost a session wait together until their peer can be reached. With a loop for each, 1,000 Clients
// needed 3,000 goroutines and 28 MB for an outage.

// A strandedOutbox needs a new stream in place of one whose session has closed.
type strandedOutbox struct {
	*outbox
	lost  *clientStream
	limit time.Time // at which its messages are given up
}

// strandedOutboxes are those of one closed link. The zero value is ready to use.
type strandedOutboxes struct {
	mu       sync.Mutex       // protects the fields below; no other lock is taken while it is held
	added    []strandedOutbox // since the last call of take
	dialling bool             // link.redial is running
}

// add reports whether the caller has to start link.redial.
func (all *strandedOutboxes) add(o strandedOutbox) (start bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.added = append(all.added, o)
	start, all.dialling = !all.dialling, true
	return start
}

// take returns the added outboxes. If last is set, the next one starts link.redial again.
func (all *strandedOutboxes) take(last bool) []strandedOutbox {
	all.mu.Lock()
	defer all.mu.Unlock()
	added := all.added
	all.added, all.dialling = nil, !last
	return added
}

// strand lets an outbox of a closed link wait for the next session.
func (l *link) strand(o strandedOutbox) {
	if l.stranded.add(o) && !l.mux.spawn(l.redial) {
		releaseStranded(l.stranded.take(true))
	}
}

// releaseStranded lets each outbox find its own stream, or the reason why there is none.
func releaseStranded(all []strandedOutbox) {
	for _, o := range all {
		o.startRecovery()
	}
}

// redial dials the peer for all stranded outboxes, until it answers, will not return, or none waits any longer.
func (l *link) redial() {
	ctx, cancel := context.WithCancel(l.mux.ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel()
	watcher.Go(func() {
		_ = l.awaitPeerEnd(ctx) // each outbox asks again
		cancel()
	})
	var waiting []strandedOutbox
	cause := l.endErr()
	for turn := 0; ctx.Err() == nil; turn++ {
		waiting = append(waiting, l.stranded.take(false)...)
		waiting = slices.DeleteFunc(waiting, func(o strandedOutbox) bool { return o.endsWait(cause) })
		if len(waiting) == 0 {
			break
		}
		// Clients take turns, because they may know the peer by different addresses.
		err := l.dialOnce(ctx, waiting[turn%len(waiting)].client, earliestLimit(waiting))
		if _, unreachable := errors.AsType[*UnreachableError](err); !unreachable {
			break
		}
		if !errors.Is(err, context.DeadlineExceeded) { // which says less than an earlier error
			cause = err
		}
		deadline.Sleep(ctx, min(redialEvery, time.Until(earliestLimit(waiting))))
	}
	releaseStranded(append(waiting, l.stranded.take(true)...))
}

func earliestLimit(all []strandedOutbox) time.Time {
	return slices.MinFunc(all, func(a, b strandedOutbox) int { return a.limit.Compare(b.limit) }).limit
}

// dialOnce returns nil if the peer has a session again.
func (l *link) dialOnce(ctx context.Context, c *Client, limit time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, min(connectWait, time.Until(limit)))
	defer cancel()
	if d, ok := c.dialer.(p2p.Retrier); ok && l.retryDue() {
		d.Retry(l.peer.ID)
	}
	_, release, err := c.dialLink(ctx)
	if err == nil {
		release()
	}
	return err
}

// endsWait reports whether the outbox no longer needs a stream. After its limit, it gives its messages up for the cause.
func (o strandedOutbox) endsWait(cause error) bool {
	o.mu.Lock()
	if o.stream == o.lost && !time.Now().Before(o.limit) {
		o.giveUpLocked(cause)
	}
	ends := o.stream != o.lost || o.sizes.Len() == 0
	o.recovering = !ends
	o.mu.Unlock()
	if ends {
		o.recoverIfStranded() // its next stream may have closed too
	}
	return ends
}
