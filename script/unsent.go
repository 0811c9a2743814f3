package script

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kith/cluster"
	"kith/internal/arrival"
	"kith/internal/deadline"
	"kith/internal/operr"
	"kith/internal/wiring"
	"kith/port"
	"kith/script/internal/js"
)

// unsent counts what waits in all outboxes of a node. Each flush begins new unsentCounts, so that a script that keeps
// sending cannot prolong it. The zero value is ready to use.
type unsent struct {
	mu      sync.Mutex    // protects the fields below
	latest  *unsentCounts // nil until something is sent
	earlier []*unsentCounts
	peers   map[string]bool       // all destinations so far, for arrival.Await
	calls   uint64                // of current
	lost    port.UnconfirmedError // see keepLost
}

// unsentCounts have what is still unsent of the calls between two flushes.
type unsentCounts struct {
	messages atomic.Int64
	writes   atomic.Int64 // including the ends of connections
	bytes    atomic.Int64 // of the writes
	accepted atomic.Int64 // messages that were sent, and are no longer counted above
}

// A remainder is the sum of unsentCounts.
type remainder struct{ messages, writes, bytes, accepted int64 }

func (r remainder) isEmpty() bool { return r.messages == 0 && r.writes == 0 && r.bytes == 0 }

// progressedSince ignores failed messages. Each can take a round trip, which is two hours for 100,000 at 80 ms.
func (r remainder) progressedSince(before remainder) bool {
	return r.accepted != before.accepted || r.writes != before.writes || r.bytes != before.bytes
}

// current returns the counts for a call to peer that begins now. Publications have no peer.
func (u *unsent) current(peer string) *unsentCounts {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.latest == nil {
		u.latest = new(unsentCounts)
	}
	u.calls++
	if u.peers == nil {
		u.peers = make(map[string]bool)
	}
	if peer != "" {
		u.peers[peer] = true
	}
	return u.latest
}

// begun returns the counts and the destinations of the calls so far. Later calls are not added to them.
func (u *unsent) begun() (counts []*unsentCounts, peers []string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.earlier = slices.DeleteFunc(slices.Clone(u.earlier), func(t *unsentCounts) bool { return remainderOf([]*unsentCounts{t}).isEmpty() })
	if u.latest != nil {
		u.earlier = append(u.earlier, u.latest)
		u.latest = nil
	}
	return u.earlier, slices.Collect(maps.Keys(u.peers))
}

// count returns the number of calls that have begun.
func (u *unsent) count() uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.calls
}

// closeClient keeps the losses that Close returns for the next flush or close.
func (in *instance) closeClient(c *port.Client) {
	if in.node.Err() != nil {
		return // the node closes the client, and reports its losses
	}
	in.unsent.keepLost(c.Close()) // it has no other errors
}

// keepLost keeps the unconfirmed messages of an error that no script receives, because the node reports each only once.
func (u *unsent) keepLost(err error) {
	lost, ok := errors.AsType[*port.UnconfirmedError](err)
	if !ok {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.lost = port.UnconfirmedError{Messages: u.lost.Messages + countUnconfirmed(err), Cause: cmp.Or(u.lost.Cause, lost.Cause)}
}

// takeLost returns what keepLost has kept, or nil.
func (u *unsent) takeLost() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	lost := u.lost
	if lost.Messages == 0 {
		return nil
	}
	u.lost = port.UnconfirmedError{}
	return &lost
}

func (in *instance) mux() *port.Mux { return wiring.Of(in.node).Mux.Load() }

// unconfirmed returns an error with the code EUNCONFIRMED. The number of messages may be 0.
func unconfirmed(messages int64, text string) error {
	return operr.New(text, &port.UnconfirmedError{Messages: int(messages), Cause: errors.New(text)})
}

func remainderOf(counts []*unsentCounts) (sum remainder) {
	for _, t := range counts {
		sum.messages += t.messages.Load()
		sum.writes += t.writes.Load()
		sum.bytes += t.bytes.Load()
		sum.accepted += t.accepted.Load()
	}
	return sum
}

const (
	// stallTimeout is how long a flush waits without progress.
	stallTimeout = 6 * time.Second
	// flushPoll is the interval at which it reads the tallies, so that a send need not wake anything.
	flushPoll = 5 * time.Millisecond
	// arrivalTimeout limits the wait for a peer that keeps its session alive but confirms nothing.
	arrivalTimeout = 2 * time.Minute
)

// flush waits for the sends and writes that a node has begun, and prints and returns what may be lost. After a receiver
// that is stuck, a further flush would only wait for the same data.
func (r *runner) flush(ctx context.Context, in *instance) (stuck bool, err error) {
	counts, peers := in.unsent.begun()
	if rest := awaitSent(ctx, in, counts, peers); !rest.isEmpty() {
		err = unconfirmed(rest.messages, fmt.Sprintf("close has given up after %.0f s without progress; %d messages and %d bytes of connections remain",
			stallTimeout.Seconds(), rest.messages, rest.bytes))
		if ctx.Err() == nil { // otherwise the program is exiting, and reportUnsent follows
			r.printNotSent(err)
		}
		return true, err
	}
	ctx, cancel := context.WithTimeout(ctx, arrivalTimeout)
	defer cancel()
	if r.awaitConfirmations(ctx, in) {
		err = awaitArrival(ctx, in, peers)
	} else {
		stuck, err = true, unconfirmed(0, "the last data may not have arrived: no answer in time")
	}
	if err != nil {
		err = fmt.Errorf("close: %w", err)
		r.printNotSent(err)
	}
	return stuck || ctx.Err() != nil, err
}

// awaitConfirmations returns false if it gives up on one-way messages. Closing the node counts those that are lost.
// After a signal, a silent member gets only stallTimeout, because the code after close needs the rest of the time.
func (r *runner) awaitConfirmations(ctx context.Context, in *instance) bool {
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	mux, patience := wiring.Of(in.mux()), stallTimeout
	if in.closing.Load() {
		patience /= 2 // Shutdown waits for the other half
	}
	defer context.AfterFunc(r.afterSignal, func() {
		r.spawn(func() {
			mux.AwaitMessages(ctx, patience)
			giveUp()
		})
	})()
	return mux.AwaitConfirmations(ctx, in.mux()) || ctx.Err() == nil
}

// awaitArrival waits for the data of connections and for unreliable messages.
func awaitArrival(ctx context.Context, in *instance, peers []string) error {
	rest := arrival.Await(ctx, in.node, peers, time.Now())
	if rest == nil || (in.node.Err() != nil && countUnconfirmed(rest) == 0) { // the node has stopped for another reason
		return nil
	}
	return unconfirmed(int64(countUnconfirmed(rest)), rest.Error())
}

// awaitSent returns what remains in the outboxes when it gives up.
func awaitSent(ctx context.Context, in *instance, counts []*unsentCounts, peers []string) remainder {
	for left := remainderOf(counts); !left.isEmpty(); left = remainderOf(counts) {
		progressed := func() bool {
			now := remainderOf(counts)
			return now.isEmpty() || now.progressedSince(left)
		}
		if !awaitProgress(ctx, in, peers, progressed) {
			return remainderOf(counts)
		}
	}
	return remainder{}
}

// awaitProgress returns false if a receiver is stuck. On a slow link, one message can take longer than stallTimeout,
// so the time in which bytes are still on their way does not count.
func awaitProgress(ctx context.Context, in *instance, peers []string, progressed func() bool) bool {
	if pollFor(ctx, stallTimeout, progressed) {
		return true
	}
	began := time.Now()
	if err := arrival.AwaitSending(ctx, in.node, peers, began); err != nil {
		if ctx.Err() == nil {
			in.unsent.keepLost(err)
		}
		return progressed() // the promises of the remaining calls get their own errors
	}
	return pollFor(ctx, min(time.Since(began), stallTimeout), progressed)
}

func pollFor(ctx context.Context, limit time.Duration, done func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return deadline.Poll(ctx, flushPoll, done) == nil
}

var errSealed = &operr.Error{Op: "send", Err: operr.New("the node is being closed", cluster.ErrClosed), Repeatable: true}

// postMessage is post for a message of a client, a service or a topic. Only a call with options has a timeout.
func (v *vm) postMessage(promise float64, in *instance, peer string, b *outbox, o outgoing, timeout time.Duration) {
	t, send, begun := in.unsent.current(peer), o.send, o.begun
	t.messages.Add(1)
	o.send = func(ctx context.Context) error {
		if in.sealed.Load() && !begun {
			return errSealed
		}
		return send(ctx)
	}
	o.done = func(err error) {
		if err == nil {
			t.accepted.Add(1)
		}
		t.messages.Add(-1)
	}
	v.post(promise, b, o, timeout)
}

// post adds o to an outbox, and settles the promise with this number when it is sent or has failed. It calls o.done
// also if the outbox is full, and then returns false. That limit takes the place of maxPending.
func (v *vm) post(promise float64, b *outbox, o outgoing, timeout time.Duration) bool {
	hold, unsent, done := v.host.Hold(), v.unsent.Load(), o.done
	unsent.Add(1)
	o.done = func(err error) {
		if err == nil {
			unsent.Add(-1)
		}
		hold.Finish(func(engine *js.VM) {
			if err != nil && !v.run.isEnding() { // a failure counts until the script can see it
				unsent.Add(-1)
			}
			v.settle(engine, promise, nil, err)
		})
		done(err)
	}
	if options, ok := v.options[promise]; ok {
		o = options.limit(o, timeout)
	}
	if err := b.add(v.run, o); err != nil {
		o.done(err)
		return false
	}
	return true
}

// unsentCount returns the number of sends and writes that are in progress.
func (v *vm) unsentCount() int64 { return v.unsent.Load().Load() }

// reportUnsent prints the number of sends whose result the script will not learn, because its engine has stopped.
func (v *vm) reportUnsent() {
	if n := v.unsent.Swap(new(atomic.Int64)).Load(); n > 0 {
		v.run.printNotSent(fmt.Errorf("the script has stopped while %d sends or writes were in progress", n))
	}
}

func (r *runner) printNotSent(err error) {
	r.noteNotSent()
	r.print("Not sent: %v\n", err)
}

// noteNotSent records a loss for the exit status.
func (r *runner) noteNotSent() {
	r.notSent.Store(true)
	if r.signalled.Load() {
		r.stopFailed.Store(true)
	}
}
