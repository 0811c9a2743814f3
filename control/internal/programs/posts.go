package programs

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/frames"
	"kith/internal/oneway"
	"kith/internal/operr"
	"kith/node"
	"kith/port"
)

// A post is a message within credit (credit.go). The program's call has succeeded before the node reads it, so the node
// sends it whatever happens to the program or the operation, keeps later calls behind it, and reports a refusal later.

// posts has the state of a program's posts. The zero value has none.
type posts struct {
	ctx     context.Context // of their sends; it outlasts the connection
	waiting atomic.Int64    // in the queues of all remotes
	read    uint64          // frames; only the reader uses it

	mu           sync.Mutex            // protects the fields below, and credit and gaps of the remotes
	queued       map[lane]*queuedPosts // while some wait
	credited     map[*remote]struct{}  // have had credit, until they are closed and their posts have left
	lastSender   map[string]*remote    // by the name of a service; see takeStreams
	stopping     bool                  // the node grants no more credit
	progress     chan struct{}         // closed when a post leaves a queue; nil if nothing waits for that
	sends        error                 // the unreported refusals of closed remotes
	publications error
}

// queuedPosts counts the posts of a lane that could not be sent at once.
type queuedPosts struct{ entered, left uint64 }

func (c *programConn) post(f *frames.Frame) error {
	r, cost := c.operations.remoteOf(f.ID), len(f.Body)+c.header.size+oneway.Overhead
	if r == nil {
		return &frames.FormatError{Reason: fmt.Sprintf("a post for operation %d, which is not open for messages", f.ID)}
	}
	l, data, err := r.laneOf(f.Body)
	if err != nil {
		return err
	}
	p := &c.posts
	p.mu.Lock()
	err = r.credit.spend(cost)
	p.mu.Unlock()
	if err != nil {
		return err
	}
	p.read++
	earlier := p.before(r)
	if earlier == nil && c.sendNow(l, data) {
		c.finishPost(l, cost, false)
		return nil
	}
	p.enter(l)
	r.calls.Add(1)
	c.enqueue(l, outgoing{ctx: p.ctx, data: f.Keep()[len(f.Body)-len(data):], cost: cost, earlier: earlier})
	return nil
}

// enter counts a post that has to wait.
func (p *posts) enter(l lane) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.queued == nil {
		p.queued = make(map[lane]*queuedPosts)
	}
	if p.queued[l] == nil {
		p.queued[l] = new(queuedPosts)
	}
	p.queued[l].entered++
	p.waiting.Add(1)
}

func (p *posts) leaveLocked(l lane) {
	q := p.queued[l]
	if q.left++; q.left == q.entered {
		delete(p.queued, l)
	}
	p.waiting.Add(-1)
	if p.progress != nil {
		close(p.progress)
		p.progress = nil
	}
}

var errGivenUp = errors.New("they were still waiting when the node stopped, or a minute after their program had disconnected")

// sendPost sends a post that has waited in the queue.
func (c *programConn) sendPost(l lane, o outgoing, absence *absence) {
	defer c.finishPost(l, o.cost, true)
	if cause := c.posts.gapIn(l); cause != nil && !l.isService {
		c.refusePosts(l, 1, cause) // no message of a stream follows a gap that the program does not know
		return
	}
	err := c.sendPatiently(l, o, absence)
	for l.isService && admin.CountUnconfirmed(err) > 0 { // one provider's loss is no reason to withhold messages from the others
		c.refusePosts(l, 0, err)
		err = c.sendPatiently(l, o, absence)
	}
	if errors.Is(err, context.Canceled) {
		err = errGivenUp
	}
	if err != nil {
		c.refusePosts(l, 1, err)
	}
	if l.isToAll() && l.Room().MaxMessage == 0 { // a further provider ends no stream, so watchLocked misses it
		c.withdrawCredit(l.remote)
	}
}

// gapIn returns the cause of the unreported refusals if a post of l is among them, or nil.
func (p *posts) gapIn(l lane) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !l.gaps[l.topic] {
		return nil
	}
	return l.refused.Load().Cause
}

func (c *programConn) finishPost(l lane, cost int, wasQueued bool) {
	p, r := &c.posts, l.remote
	p.mu.Lock()
	r.credit.passed += int64(cost)
	due := r.credit.largest > 0 && r.credit.passed-r.credit.grantedAt >= creditStep
	if wasQueued {
		p.leaveLocked(l)
	}
	p.mu.Unlock()
	if due {
		c.grant(r)
	}
}

// refusePosts records that n posts were not sent, besides the earlier messages that err reports. Without credit, the
// program's next message waits for its answer, which is this error.
func (c *programConn) refusePosts(l lane, n int, err error) {
	r := l.remote
	c.posts.mu.Lock()
	defer c.posts.mu.Unlock()
	c.withdrawCreditLocked(r)
	if r.kind == unreliableKind { // they may be lost anyway; if the cause lasts, the next one fails by itself
		return
	}
	if r.gaps == nil {
		r.gaps = make(map[string]bool)
	}
	r.gaps[l.topic] = true
	sum := port.UnconfirmedError{Messages: n + admin.CountUnconfirmed(err), Cause: err}
	if first := r.refused.Load(); first != nil {
		sum.Messages, sum.Cause = sum.Messages+first.Messages, first.Cause
	} else if earlier, ok := errors.AsType[*port.UnconfirmedError](err); ok {
		sum.Cause = earlier.Cause
	} else {
		sum.Cause = operr.New(operr.Text(r.Explain(err)), err)
	}
	r.refused.Store(&sum)
}

// takeRefusal returns the error about the posts of r that were refused since the last call, or nil.
func (c *programConn) takeRefusal(r *remote) error {
	if r.refused.Load() == nil {
		return nil
	}
	c.posts.mu.Lock()
	defer c.posts.mu.Unlock()
	return c.takeRefusalLocked(r)
}

// takeRefusalLocked also logs it, because the program may never read the error.
func (c *programConn) takeRefusalLocked(r *remote) error {
	refused := r.refused.Swap(nil)
	if refused == nil {
		return nil
	}
	r.gaps = nil
	c.server.log().Warn("messages of a program were not delivered", "messages", refused.Messages, "err", refused.Cause)
	return refused
}

// takeRefusals is takeRefusal for all remotes of a kind, including closed ones.
func (c *programConn) takeRefusals(k remoteKind) error {
	p := &c.posts
	p.mu.Lock()
	defer p.mu.Unlock()
	errs := []error{*p.unreported(k)}
	*p.unreported(k) = nil
	for r := range p.credited {
		if r.kind == k {
			errs = append(errs, c.takeRefusalLocked(r))
		}
	}
	return sumUnconfirmed(errs...)
}

func (p *posts) unreported(k remoteKind) *error {
	if k == topicKind {
		return &p.publications
	}
	return &p.sends
}

// keepLoss leaves an error about earlier messages, which has reached no call, to the next confirm or flush. It ignores others.
func (c *programConn) keepLoss(k remoteKind, err error) {
	c.posts.mu.Lock()
	defer c.posts.mu.Unlock()
	c.posts.keepLocked(k, err)
}

func (p *posts) keepLocked(k remoteKind, err error) {
	if admin.CountUnconfirmed(err) > 0 {
		*p.unreported(k) = sumUnconfirmed(*p.unreported(k), err)
	}
}

// releaseCredit is called when a closed remote has no more posts.
func (c *programConn) releaseCredit(r *remote) {
	p := &c.posts
	p.mu.Lock()
	defer p.mu.Unlock()
	refused := c.takeRefusalLocked(r)
	if p.stopping {
		c.server.unsent.Add(int64(admin.CountUnconfirmed(refused)))
	}
	p.keepLocked(r.kind, refused)
	delete(p.credited, r)
	if p.lastSender[r.Info.Name] == r {
		delete(p.lastSender, r.Info.Name)
	}
}

// A mark is the place behind the posts that waited in the queue of a lane at one moment.
type mark struct {
	remote  *remote
	queued  *queuedPosts
	entered uint64
}

// marks returns the places behind the posts that wait at the wanted remotes, or nil.
func (p *posts) marks(wanted func(*remote) bool) (all []mark) {
	if p.waiting.Load() == 0 {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for l, q := range p.queued {
		if wanted(l.remote) {
			all = append(all, mark{l.remote, q, q.entered})
		}
	}
	return all
}

func anyRemote(*remote) bool { return true }

func (k remoteKind) includes(r *remote) bool { return r.kind == k }

// toMembers returns the posts that calls and replies may have to follow. These follow no publications, because a slow
// subscriber must not delay calls.
func (p *posts) toMembers(except *remote) []mark {
	return p.marks(func(r *remote) bool { return r != except && r.kind != topicKind })
}

// before returns the posts of other remotes that a call of r must follow, because both may go to the same member.
func (p *posts) before(r *remote) []mark {
	if r.kind == topicKind {
		return nil
	}
	if all := p.toMembers(r); all != nil {
		return reaching(all, r.Members()...)
	}
	return nil
}

// reaching returns the marks of the remotes that may send to one of the members, or nil.
func reaching(all []mark, members ...node.ID) (some []mark) {
	wanted := make(map[node.ID]bool)
	for _, id := range members {
		wanted[id] = true
	}
	for _, m := range all {
		if slices.ContainsFunc(m.remote.Members(), func(id node.ID) bool { return wanted[id] }) {
			some = append(some, m)
		}
	}
	return some
}

// remaining returns how many posts before the marks still wait, and if any do, a channel that is closed when that may change.
func (p *posts) remaining(marks []mark) (n int, progress <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range marks {
		n += int(m.entered - min(m.entered, m.queued.left))
	}
	if n > 0 && p.progress == nil {
		p.progress = make(chan struct{})
	}
	return n, p.progress
}

// await waits until the posts before the marks are sent or refused. If ctx is cancelled first, it returns how many are left.
func (p *posts) await(ctx context.Context, marks []mark) int {
	for marks != nil {
		n, progress := p.remaining(marks)
		if n == 0 || ctx.Err() != nil {
			return n
		}
		select {
		case <-progress:
		case <-ctx.Done():
		}
	}
	return 0
}

// follow is await for a call, and returns its error.
func (p *posts) follow(ctx context.Context, marks []mark) error {
	if n := p.await(ctx, marks); n > 0 {
		return &operr.Error{Err: fmt.Errorf("%d earlier messages of this program still wait to be sent: %w", n, ctx.Err()), Repeatable: true}
	}
	return nil
}

var errStillWaiting = errors.New("the node is still waiting to send them")

// cover is await for confirm and flush, and returns their error.
func (p *posts) cover(ctx context.Context, marks []mark) error {
	if n := p.await(ctx, marks); n > 0 {
		return &port.UnconfirmedError{Messages: n, Cause: errStillWaiting}
	}
	return nil
}

// postedResult is the result of posted.
type postedResult struct {
	Waiting      int               `json:"waiting"`
	Publications *admin.FrameError `json:"publications,omitempty"` // that were refused
}

// posted lets a program that closes see whether its posts advance, and learn of refused publications without waiting for
// subscribers.
func (c *programConn) posted(id uint32, a *confirmArgs) error {
	marks := c.posts.marks(anyRemote)
	return c.start(c.ctx, id, func(ctx context.Context, op *operation) (any, error) {
		ctx, cancel := a.Timeout.Context(ctx, admin.DrainTimeout)
		defer cancel()
		result := postedResult{Waiting: c.posts.await(ctx, marks)}
		if c.operations.end(id, op) {
			if err := c.takeRefusals(topicKind); err != nil {
				result.Publications = new(admin.Describe(err))
			}
			c.answerJSON(id, result, nil)
		}
		return nil, nil // not sent, because the operation has ended
	})
}

// flush runs an operation of admin.BindFlush, which also covers the program's posts.
func (c *programConn) flush(id uint32, f admin.Func, args any) error {
	timeout := admin.Timeout(reflect.ValueOf(args).Elem().FieldByName("Timeout").Int())
	marks := c.posts.marks(topicKind.includes)
	return c.start(c.ctx, id, func(ctx context.Context, op *operation) (any, error) {
		ctx, cancel := timeout.Context(ctx, admin.FlushTimeout)
		defer cancel()
		waiting := c.posts.cover(ctx, marks)
		doc, err := f.Call(ctx, args)
		if c.operations.end(id, op) {
			c.answerJSON(id, doc, joinErrors(sumUnconfirmed(c.takeRefusals(topicKind), waiting), err))
		}
		return nil, nil // not sent, because the operation has ended
	})
}

// joinErrors is errors.Join on one line. It returns a single error unchanged.
func joinErrors(a, b error) error {
	switch {
	case a == nil:
		return b
	case b == nil:
		return a
	}
	return fmt.Errorf("%w; %w", a, b)
}

// orphanTimeout is how long the posts of a disconnected program wait while none of them is sent. A closed client waits as
// long for a confirmation.
const orphanTimeout = time.Minute

// finishPosts waits for the posts of a program that has disconnected, and calls giveUp if they are stuck.
func (c *programConn) finishPosts(giveUp func()) {
	for marks := c.posts.marks(anyRemote); ; {
		n, progress := c.posts.remaining(marks)
		if n == 0 {
			return
		}
		select {
		case <-progress:
		case <-time.After(orphanTimeout):
			giveUp()
		}
	}
}

// SendPosts is called before the node stops. It withdraws all credit, and waits until the posts and the data of connections
// that programs have written so far are sent, or ctx is cancelled. A node that is a child process stops at the same moment
// as its program.
func (s *Server) SendPosts(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	all.Go(func() { s.conns.awaitWritten(ctx) })
	for key := range s.programs.Range {
		if c := key.(*programConn); c.endCredit() {
			all.Go(func() {
				c.socket.awaitRead(ctx)
				c.posts.await(ctx, c.posts.marks(anyRemote))
			})
		}
	}
}

// UnsentPosts is called after Close. It returns an error if posts were given up since SendPosts, and no call has said so.
func (s *Server) UnsentPosts() error {
	if n := s.unsent.Load(); n > 0 {
		return &port.UnconfirmedError{Messages: int(n), Cause: errors.New("the node has stopped before it could send them for its programs")}
	}
	return nil
}

// endCredit reports whether the program has any operation that may have posted.
func (c *programConn) endCredit() bool {
	p := &c.posts
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stopping = true
	for r := range p.credited {
		c.withdrawCreditLocked(r)
	}
	return len(p.credited) > 0
}
