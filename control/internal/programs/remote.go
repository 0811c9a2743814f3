package programs

import (
	"cmp"
	"context"
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/control/internal/frames"
	"kith/internal/fresh"
	"kith/internal/oneway"
	"kith/internal/spare"
	"kith/node"
	"kith/port"
)

// A Remote is a port of a node, or a service, that a program has connected to.
type Remote struct {
	Sender
	Info    Connected
	Explain func(error) error // adds the target to an error of the Sender; returns nil for nil
	Close   func()
	// Room returns what the Sender takes without waiting for a receiver.
	Room func() oneway.Room
	// Members returns those to which the next call may go. It is nil for a topic.
	Members func() []node.ID
	// AwaitsProvider is set for a service. It reports whether the member that has last stopped offering it may return.
	AwaitsProvider func() bool
	// Repeat is set if a message goes to all providers of a service. It is Send for one that has failed, perhaps only at some.
	Repeat func(ctx context.Context, data []byte, failure error) error
	// Begin may be set with Repeat. It is TrySend for each provider, and returns nil if all have taken the message.
	// Otherwise finish takes the place of Send.
	Begin func(data []byte) (finish func(context.Context) error)
	// Topic is set if each message names its topic, and returns the Sender for it.
	Topic func(name string) Sender
}

// A Sender is a *port.Client, a service or a topic.
type Sender interface {
	RequestIndex(ctx context.Context, index uint32, data []byte) ([]byte, error)
	Send(ctx context.Context, data []byte) error
	TrySend(data []byte) bool
}

// Connected is the result of connect. Of a service, only Name is set.
type Connected struct {
	ID         string `json:"id,omitempty"` // with the generation
	Port       uint16 `json:"port,omitempty"`
	Name       string `json:"name"`
	Mode       string `json:"mode,omitempty"`
	MaxMessage int    `json:"max_message,omitempty"` // in bytes
}

// requestTimeout applies to requests without a timeout.
const requestTimeout = 10 * time.Second

// A remoteKind says which operation reports the losses of a remote.
type remoteKind int

const (
	sendKind       remoteKind = iota // confirm
	unreliableKind                   // none
	topicKind                        // flush
)

// A remote is a Remote with the calls that use it.
type remote struct {
	*Remote
	id          uint32          // of its operation
	ctx         context.Context // cancelled with that
	kind        remoteKind
	isService   bool
	wantsCredit bool

	calls sync.WaitGroup // those in progress and the posts in queue; operations.beginCall adds to it
	line  fresh.Line     // of the unreliable messages in queue

	hasSent   atomic.Bool
	lastFlush atomic.Pointer[chan struct{}] // set by finishSent, and closed at its end

	credit  credit                                // protected by posts.mu
	refused atomic.Pointer[port.UnconfirmedError] // the posts that no error has reported; changes under posts.mu
	gaps    map[string]bool                       // the topics of their lanes; protected by posts.mu

	queues *laneQueues
}

func (r *Remote) isToAll() bool { return r.Repeat != nil }

// laneQueues has the messages that could not be sent at once. The zero value has none.
type laneQueues struct {
	mu     sync.Mutex            // protects byName
	byName map[string][]outgoing // see lane.queueName; an entry exists while a goroutine empties it
}

// A lane has the messages of a remote that are sent in order: all of them, or those that name the same topic. So a topic
// that waits for a slow subscriber delays no other.
type lane struct {
	*remote
	topic string // empty unless the messages name one
}

// laneOf returns the lane for the data of a Send or Post frame, and the message in it.
func (r *remote) laneOf(data []byte) (lane, []byte, error) {
	if r.Topic == nil {
		return lane{remote: r}, data, nil
	}
	topic, message, err := frames.CutTopic(data)
	return lane{r, topic}, message, err
}

// queueName is the same for all operations that send to all providers of a service. They differ only in their timeouts,
// which must not change the order.
func (l lane) queueName() string {
	if l.isToAll() {
		return l.Info.Name
	}
	return l.topic
}

func (l lane) sender() Sender {
	if l.Topic == nil {
		return l.Sender
	}
	return l.Topic(l.topic)
}

func (c *programConn) newRemote(ctx context.Context, id uint32, opened *Remote, credit bool) *remote {
	r := &remote{Remote: opened, id: id, ctx: ctx, wantsCredit: credit && c.socket != nil, queues: &c.toAll}
	if !r.isToAll() {
		r.queues = new(laneQueues)
	}
	switch {
	case opened.Members == nil:
		r.kind = topicKind
	case opened.Info.Mode == port.Unreliable.String():
		r.kind = unreliableKind
	case opened.Info.ID == "":
		r.isService = true
	}
	return r
}

// An outgoing is a message of a Send or Post frame.
type outgoing struct {
	remote    *remote
	ctx       context.Context
	data      []byte
	hasHeader bool   // besides the entries of a tracer
	earlier   []mark // the posts of other remotes that it follows

	finish func(context.Context) error // set if Remote.Begin has been called

	id   uint32     // of a Send
	op   *operation // of a Send; nil for a Post
	cost int        // of a Post
}

func (c *programConn) connect(id uint32, r *connectArgs) error {
	return c.openRemote(context.Background(), id, r)
}

func (c *programConn) connectSpare(id uint32, r *connectArgs) error {
	return c.openRemote(spare.With(context.Background()), id, r)
}

func (c *programConn) openRemote(parent context.Context, id uint32, r *connectArgs) error {
	to := admin.Target{Peer: r.Peer, Port: r.Port}
	if _, ok := to.Service(); !ok && to.Port == 0 {
		return c.refuse(id, exit.Errorf(exit.Usage, "", "connect: the port is missing"))
	}
	if r.Ordered {
		parent = oneway.WithOrder(parent, maphash.Comparable(c.seed, to))
	}
	return c.startAs(parent, id, &operation{isCall: true}, func(ctx context.Context, op *operation) (any, error) {
		limited, stop := r.Timeout.Context(ctx, connectTimeout)
		opened, err := c.server.Backend.Open(c.services.addTo(limited), to)
		stop()
		if err != nil {
			return nil, err
		}
		remote := c.newRemote(ctx, id, opened, r.Credit)
		if c.operations.setRemote(id, op, remote) {
			c.answerJSON(id, opened.Info, nil)
			<-ctx.Done()
		}
		c.sending.Go(func() { c.closeRemote(remote) })
		return nil, ctx.Err() // sent only if the connection has ended during the lookup
	})
}

// openNow begins an operation whose remote has opened without waiting. It answers before the next frame is read, so
// a program may send messages without waiting for the result.
func (c *programConn) openNow(id uint32, opened *Remote, credit bool) error {
	ctx, cancel := context.WithCancel(context.Background())
	r := c.newRemote(ctx, id, opened, credit)
	end := func() {
		cancel()
		c.sending.Go(func() { c.closeRemote(r) })
	}
	if err := c.operations.begin(id, &operation{cancel: end, remote: r}); err != nil {
		end()
		return c.refuse(id, err)
	}
	c.answerJSON(id, opened.Info, nil)
	return nil
}

// closeRemote is called when the operation of r has ended. It lets the calls in progress finish.
func (c *programConn) closeRemote(r *remote) {
	r.calls.Wait()
	c.releaseCredit(r)
	c.finishSent(r)
	r.Close()
}

func (c *programConn) request(f *frames.Frame) error {
	r, err := frames.ParseRequest(f.Keep())
	if err != nil {
		return err
	}
	timeout := cmp.Or(r.Timeout, requestTimeout)
	ctx, cancel := context.WithTimeout(c.header.addTo(context.Background()), timeout)
	op := &operation{cancel: cancel, size: len(r.Data) + c.header.size, isCall: true}
	remote, err := c.operations.beginCall(f.ID, op, r.Connect)
	if err != nil {
		cancel()
		return c.refuse(f.ID, err)
	}
	id, earlier := f.ID, c.posts.before(remote)
	c.workers.run(&c.loops, func() {
		defer cancel()
		defer remote.calls.Done()
		var reply []byte
		var from node.ID
		err := c.posts.follow(ctx, earlier)
		if err == nil {
			reply, from, err = remote.request(ctx, r.Index, r.Data)
		}
		if isReply(err) {
			r.Data = nil // a held reply must neither keep its request nor make other calls exceed maxOutgoing
			c.operations.sent(id, op)
			c.holdReply(ctx, id, from, timeout)
		}
		if c.operations.end(id, op) {
			c.answer(id, reply, remote.Explain(err))
		}
	})
	return nil
}

// request also returns the member that it has called.
func (r *remote) request(ctx context.Context, index uint32, data []byte) (reply []byte, from node.ID, err error) {
	if client, ok := r.Sender.(*port.Client); ok {
		reply, err = client.RequestIndex(ctx, index, data)
		return reply, client.Peer().ID, err
	}
	traced := &Tracer{Context: ctx}
	reply, err = r.RequestIndex(traced, index, data)
	return reply, traced.Provider, err
}

func (c *programConn) send(f *frames.Frame) error {
	connect, data, err := frames.ParseSend(f.Body)
	if err != nil {
		return err
	}
	var l lane
	var earlier []mark
	if r := c.operations.remoteFor(f.ID, connect); r != nil {
		if l, data, err = r.laneOf(data); err != nil {
			return err
		}
		c.sent.add(r)
		if r.isService {
			c.takeStreams(r.Info.Name, r)
		}
		if earlier = c.posts.before(r); earlier == nil && c.sendNow(l, data) {
			c.grant(r)
			c.answer(f.ID, nil, nil)
			return nil
		}
	}
	data = f.Keep()[len(f.Body)-len(data):]
	ctx, cancel := context.WithCancel(context.Background())
	op := &operation{cancel: cancel, size: len(l.topic) + len(data) + c.header.size}
	if l.remote, err = c.operations.beginCall(f.ID, op, connect); err != nil {
		cancel()
		return c.refuse(f.ID, err)
	}
	c.enqueue(l, outgoing{ctx: ctx, data: data, earlier: earlier, id: f.ID, op: op})
	return nil
}

// enqueue sends the message of the current frame after the earlier ones of l, and then calls l.calls.Done.
func (c *programConn) enqueue(l lane, o outgoing) {
	o.remote, o.ctx = l.remote, c.header.addTo(o.ctx)
	o.hasHeader = len(c.header.caller) > 0
	if l.kind == unreliableKind {
		o.ctx = fresh.WithPlace(o.ctx, l.line.Enter())
	}
	if l.Begin != nil && o.earlier == nil && c.mayTry(l) {
		if o.finish = l.Begin(o.data); o.finish == nil { // a goroutine would cost as much as the message
			o.finish = func(context.Context) error { return nil }
			c.sendQueued(l, o, new(absence))
			return
		}
	}
	if l.queues.push(l.queueName(), o) {
		c.sending.Go(func() { c.sendQueue(l) })
	}
}

// sendNow sends a message that need not wait, and so needs no copy, no operation and no goroutine.
func (c *programConn) sendNow(l lane, data []byte) bool {
	return c.mayTry(l) && l.sender().TrySend(data)
}

// mayTry reports whether the message of the current frame is the next one of l, and may be passed to TrySend.
func (c *programConn) mayTry(l lane) bool {
	if c.header.size > 0 { // TrySend takes none
		return false
	}
	return !l.queues.has(l.queueName()) && l.refused.Load() == nil
}

func (q *laneQueues) has(name string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	_, busy := q.byName[name]
	return busy
}

// push queues a message. It returns true if the caller has to start sendQueue.
func (q *laneQueues) push(name string, o outgoing) (start bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.byName == nil {
		q.byName = make(map[string][]outgoing)
	}
	queue, busy := q.byName[name]
	q.byName[name] = append(queue, o)
	return !busy
}

func (q *laneQueues) take(name string, done []outgoing) []outgoing {
	clear(done)
	q.mu.Lock()
	defer q.mu.Unlock()
	queue := q.byName[name]
	if len(queue) == 0 {
		delete(q.byName, name)
	} else {
		q.byName[name] = done[:0]
	}
	return queue
}

// sendQueue sends messages until the queue of a lane is empty.
func (c *programConn) sendQueue(first lane) {
	var absence absence
	queues, name := first.queues, first.queueName()
	for queue := queues.take(name, nil); len(queue) > 0; queue = queues.take(name, queue) {
		for _, o := range queue {
			c.sendQueued(lane{o.remote, first.topic}, o, &absence)
		}
	}
}

func (c *programConn) sendQueued(l lane, o outgoing, absence *absence) {
	defer l.calls.Done()
	if o.op == nil {
		c.sendPost(l, o, absence)
	} else {
		c.sendAndAnswer(l, o)
	}
}

func (c *programConn) sendAndAnswer(l lane, o outgoing) {
	r := l.remote
	err := c.takeRefusal(r)
	if err == nil {
		err = c.sendOutgoing(l, o)
	}
	o.op.cancel()
	if err == nil {
		c.grant(r)
	} else {
		c.withdrawCredit(r) // the next message may fail too
	}
	if c.operations.end(o.id, o.op) {
		c.answer(o.id, nil, r.Explain(err))
	} else {
		c.keepLoss(r.kind, err)
	}
}

func (c *programConn) sendOutgoing(l lane, o outgoing) error {
	if o.hasHeader && l.kind != sendKind {
		return admin.ErrNoHeader
	}
	if err := c.posts.follow(o.ctx, o.earlier); err != nil {
		return err
	}
	if o.finish != nil {
		return o.finish(o.ctx)
	}
	return l.sender().Send(o.ctx, o.data)
}
