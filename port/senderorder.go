package port

import (
	"context"
	"errors"
	"slices"
	"sync"

	"kith/node"
	"kith/p2p"
)

// One-way messages that have arrived outlive their session, because their sender has seen a success. An inbox
// keeps their context alive, and a senderOrder keeps the sender's next session from overtaking them.

// A senderOrder orders the unhandled one-way messages of one sender at one port. A batch starts only after the batches
// that have arrived earlier on other sessions. That includes sessions that are still open
// here, because the sender may notice a failure seconds before this node does; orderProbe has the exception.
type senderOrder struct {
	mux     *Mux
	key     orderKey
	inboxes int // protected by Mux.mu

	mu        sync.Mutex // protects the fields below and the inboxes; taken after serverStream.mu, before pool.mu
	groups    []batchGroup
	lastGroup uint64
	held      []heldStream
	left      map[uint64]*sequence // by the number of their Client; see keepUnfinished
}

type orderKey struct {
	sender node.ID
	port   uint16
}

// A batchGroup counts unfinished batches that have arrived in a row on one session.
type batchGroup struct {
	id      uint64 // increases in the order of arrival
	inbox   *inbox
	batches int
}

// A heldStream waits, without a worker, until the group of its next batch may start.
type heldStream struct {
	stream *serverStream
	group  uint64
}

// An orderProbe distinguishes a change of path from a reconnection. It is a ping on the session that holds a stream
// back. An answer proves that the sender had not given up that session when it began to use the stream. The Client
// is then new, or has moved (see move.go), so the stream need not wait for the messages of other Clients.
type orderProbe struct {
	inbox *inbox // of that session; nil if no ping was sent
	ping  uint64 // the value of inbox.pings
}

// orderToken plus the number of the port is the token of the ping.
const orderToken = 0xfffe0000

func (p orderProbe) passesLocked(in *inbox) bool { return p.inbox == in && in.pongs >= p.ping }

// An inbox is the part of a senderOrder that belongs to one session.
type inbox struct {
	order  *senderOrder
	link   *link
	ctx    context.Context // for the handlers
	cancel context.CancelFunc

	batches  int    // that are unfinished
	ended    bool   // the session has closed
	reserved uint64 // the group of all further batches, or 0; see followClosingLinks

	pings, pongs uint64 // of orderProbes
}

// inbox returns the inbox for a port, which lasts at least as long as the session. The caller holds l.reading.
func (l *link) inbox(number uint16) *inbox {
	in := l.inboxes[number]
	if in == nil {
		in = l.mux.openInbox(orderKey{l.peer.ID, number})
		in.link = l
		l.inboxes[number] = in
	}
	return in
}

func (m *Mux) openInbox(key orderKey) *inbox {
	m.mu.Lock()
	defer m.mu.Unlock()
	o := m.orders[key]
	if o == nil {
		o = &senderOrder{mux: m, key: key}
		m.orders[key] = o
	}
	o.inboxes++
	ctx, cancel := context.WithCancel(m.ctx)
	return &inbox{order: o, ctx: ctx, cancel: cancel}
}

// close is called when the session has ended and all its messages are finished.
func (in *inbox) close() {
	in.cancel()
	o := in.order
	o.mux.mu.Lock()
	defer o.mux.mu.Unlock()
	o.inboxes--
	if o.inboxes == 0 {
		delete(o.mux.orders, o.key)
	}
}

// addBatch records a new batch of st, which may be nil, and returns its group.
func (in *inbox) addBatch(st *serverStream) (group uint64) {
	o := in.order
	o.mu.Lock()
	defer o.mu.Unlock()
	in.batches++
	if st != nil {
		st.sequence.unfinished = append(st.sequence.unfinished, st)
	}
	if in.reserved != 0 {
		o.groups[o.indexLocked(in.reserved)].batches++
		return in.reserved
	}
	if len(o.groups) > 0 {
		last := &o.groups[len(o.groups)-1]
		if last.inbox == in {
			last.batches++
			return last.id
		}
	}
	o.lastGroup++
	o.groups = append(o.groups, batchGroup{id: o.lastGroup, inbox: in, batches: 1})
	return o.lastGroup
}

func (o *senderOrder) indexLocked(group uint64) int {
	return slices.IndexFunc(o.groups, func(g batchGroup) bool { return g.id == group })
}

// followClosingLinks makes the messages of a new link wait for the direct session that it replaces, which still
// delivers what had arrived. Such a session ends within a second.
func (l *link) followClosingLinks() {
	for _, old := range l.mux.otherLinks(l) {
		if old.relayed {
			continue
		}
		if lease := old.remote.Lease(); lease != nil { // it is not closing
			lease.Release()
			continue
		}
		old.reading.Lock()
		for _, in := range old.inboxes {
			in.reserve()
		}
		old.reading.Unlock()
	}
}

// reserve adds an empty batch that lasts until the session ends. The caller holds in.link.reading.
func (in *inbox) reserve() {
	if in.reserved != 0 {
		return
	}
	group := in.addBatch(nil)
	in.order.mu.Lock()
	defer in.order.mu.Unlock()
	in.reserved = group
}

// startBatch reports whether the next batch of st may start. If not, the senderOrder schedules st again when it may.
func (in *inbox) startBatch(st *serverStream, group uint64) bool {
	o := in.order
	o.mu.Lock()
	defer o.mu.Unlock()
	if st.mustWaitLocked(group) {
		o.held = append(o.held, heldStream{st, group})
		st.svc.countHeld(1)
		return false
	}
	return true
}

// mustWaitLocked reports whether a batch of st has to wait for another session, or for an earlier stream of its Client. On
// one session, a port does not wait for the one that had its number before.
func (st *serverStream) mustWaitLocked(group uint64) bool {
	if q := st.sequence; q != nil {
		earlier := q.unfinished[:slices.Index(q.unfinished, st)]
		if slices.ContainsFunc(earlier, func(other *serverStream) bool { return other.svc == st.svc }) {
			return true
		}
	}
	return st.blockerLocked(group) != nil
}

// finishLocked removes the first batch of st from its sequence, and reports whether another stream may wait for that.
func (st *serverStream) finishLocked() (awaited bool) {
	q := st.sequence
	if q == nil {
		return false
	}
	i := slices.Index(q.unfinished, st)
	q.unfinished = slices.Delete(q.unfinished, i, i+1)
	if len(q.unfinished) == 0 {
		delete(st.inbox.order.left, q.key.client)
	}
	return i < len(q.unfinished) && q.unfinished[i] != st
}

// blockerLocked returns the first inbox for which a batch of st has to wait, or nil.
func (st *serverStream) blockerLocked(group uint64) *inbox {
	for _, g := range st.inbox.order.groups {
		if g.id == group {
			break
		}
		if g.inbox != st.inbox && !st.probe.passesLocked(g.inbox) {
			return g.inbox
		}
	}
	return nil
}

// probeOrder sends an orderProbe for a held batch, if the sender may only have changed its path.
func (st *serverStream) probeOrder(group uint64) {
	o := st.inbox.order
	o.mu.Lock()
	other := st.blockerLocked(group)
	due := other != nil && other != st.probe.inbox && st.link.isOtherPath(other.link)
	if due {
		other.pings++
		st.probe = orderProbe{other, other.pings}
	}
	o.mu.Unlock()
	if due {
		other.link.sendControl(&frame{kind: kindPing, id: orderToken | uint32(o.key.port)})
	}
}

// isOtherPath reports whether one of two sessions can have replaced the other without a failure or a restart.
func (l *link) isOtherPath(other *link) bool {
	return l.peer == other.peer && (l.relayed || other.relayed)
}

func (l *link) onOrderPong(number uint16) {
	in := l.inboxes[number]
	if in == nil {
		return
	}
	o := in.order
	var ready []work
	o.mu.Lock()
	if in.pongs < in.pings {
		in.pongs++
		ready = o.takeReadyLocked()
	}
	o.mu.Unlock()
	o.schedule(ready)
}

// finishBatch removes a batch that has started.
func (in *inbox) finishBatch(st *serverStream, group uint64) {
	o := in.order
	o.mu.Lock()
	in.batches--
	last := in.ended && in.batches == 0
	awaited := st.finishLocked()
	ready := o.removeBatchLocked(group)
	if awaited {
		ready = append(ready, o.takeReadyLocked()...)
	}
	o.mu.Unlock()
	if last {
		in.close()
	}
	o.schedule(ready)
}

func (o *senderOrder) removeBatchLocked(group uint64) (ready []work) {
	i := o.indexLocked(group)
	o.groups[i].batches--
	if o.groups[i].batches > 0 {
		return nil
	}
	o.groups = slices.Delete(o.groups, i, i+1)
	return o.takeReadyLocked()
}

// takeReadyLocked removes the held streams that may start.
func (o *senderOrder) takeReadyLocked() (ready []work) {
	o.held = slices.DeleteFunc(o.held, func(h heldStream) bool {
		if h.stream.mustWaitLocked(h.group) {
			return false
		}
		ready = append(ready, work{stream: h.stream, svc: h.stream.svc})
		return true
	})
	return ready
}

func (o *senderOrder) schedule(ready []work) {
	if len(ready) == 0 {
		return
	}
	o.mux.pool.push(ready, false)
	for _, w := range ready {
		w.svc.countHeld(-1)
	}
}

// countHeld makes Drain and Withdraw wait for held streams, which are in no queue of the pool.
func (s *service) countHeld(n int) {
	p := &s.mux.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting += n
	s.held += n
}

// endInboxes is called when the session delivers no more messages. The caller holds l.reading.
func (l *link) endInboxes() {
	members := l.mux.members()
	for _, in := range l.inboxes {
		unfinished := in.end()
		switch {
		case !unfinished:
			in.close()
		case cancelsMessages(l.endErr()):
			in.cancel()
		case members != nil && l.remote != nil:
			l.mux.spawn(func() {
				members.AwaitRevocation(in.ctx, l.remote)
				in.cancel()
			})
		}
	}
	clear(l.inboxes)
}

// end records the end of the session, and reports whether messages are left.
func (in *inbox) end() (unfinished bool) {
	var ready []work
	o := in.order
	o.mu.Lock()
	in.ended = true
	if in.reserved != 0 {
		in.batches--
		ready = o.removeBatchLocked(in.reserved)
	}
	unfinished = in.batches > 0
	o.mu.Unlock()
	o.schedule(ready)
	return unfinished
}

// cancelsMessages reports whether a session has ended because a certificate is no longer accepted, or because
// this node has quit it, as Server.Close does.
func cancelsMessages(end error) bool {
	d, ok := errors.AsType[*p2p.DisconnectError](end)
	return ok && (d.Reason == p2p.DiscRefused || (d.Reason == p2p.DiscQuitting && !d.Remote))
}
