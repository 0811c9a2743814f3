package programs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"kith/control/internal/admin"
	"kith/port"
)

// sentMessages has what the operation confirm has to ask for one program. The zero value is ready to use.
type sentMessages struct {
	mu      sync.Mutex           // protects remotes
	remotes map[*remote]struct{} // that have sent, until their messages are confirmed or given up after their close
}

// add is called before a remote sends a message.
func (s *sentMessages) add(r *remote) {
	if r.kind == topicKind || r.hasSent.Swap(true) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.remotes == nil {
		s.remotes = make(map[*remote]struct{})
	}
	s.remotes[r] = struct{}{}
}

// finishSent waits for the messages of a remote that the program has closed, and keeps a loss for the next confirm.
func (c *programConn) finishSent(r *remote) {
	if !r.hasSent.Load() {
		return
	}
	flushed := make(chan struct{})
	defer close(flushed)
	r.lastFlush.Store(&flushed)
	c.keepLoss(sendKind, r.flush(c.ctx))
	c.sent.mu.Lock()
	defer c.sent.mu.Unlock()
	delete(c.sent.remotes, r)
}

// flush does nothing for a service, whose messages outlast the remote in an OwnService.
func (r *remote) flush(ctx context.Context) error {
	if client, ok := r.Sender.(*port.Client); ok {
		return client.Flush(ctx)
	}
	return nil
}

type confirmArgs struct {
	Timeout admin.Timeout `json:"timeout"`
}

// confirm answers when the one-way messages that the program has sent so far have arrived.
func (c *programConn) confirm(id uint32, r *confirmArgs) error {
	op := &operation{cancel: func() {}} // a flush that is interrupted would report messages that are still on their way
	if err := c.operations.begin(id, op); err != nil {
		return c.refuse(id, err)
	}
	marks := c.posts.marks(sendKind.includes)
	c.loops.Go(func() {
		ctx, cancel := r.Timeout.Context(c.ctx, admin.DrainTimeout)
		defer cancel()
		waiting := c.posts.cover(ctx, marks)
		err := c.flushSent(ctx)
		if c.operations.end(id, op) {
			c.answerJSON(id, struct{}{}, sumUnconfirmed(err, waiting))
		} else {
			c.keepLoss(sendKind, err)
		}
	})
	return nil
}

func (c *programConn) flushSent(ctx context.Context) error {
	remotes, services := c.sent.list(), c.services.list()
	errs := make([]error, len(remotes)+len(services))
	var all sync.WaitGroup
	for i, s := range services {
		all.Go(func() { errs[len(remotes)+i] = s.Flush(ctx) })
	}
	for i, r := range remotes {
		all.Go(func() {
			errs[i] = r.flush(ctx)
			if flushed := r.lastFlush.Load(); flushed != nil && errs[i] == nil {
				select {
				case <-*flushed: // finishSent may have taken the loss
				case <-ctx.Done():
				}
			}
		})
	}
	all.Wait()
	return sumUnconfirmed(append(errs, c.takeRefusals(sendKind))...)
}

func (s *sentMessages) list() []*remote {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.remotes))
}

// sumUnconfirmed returns one error with the number of all unconfirmed messages, and the cause of the first ones.
func sumUnconfirmed(errs ...error) error {
	all := errors.Join(errs...)
	first, ok := errors.AsType[*port.UnconfirmedError](all)
	if !ok {
		return all
	}
	sum := &port.UnconfirmedError{Messages: admin.CountUnconfirmed(all), Cause: first.Cause}
	if sum.Messages > first.Messages && !errors.Is(sum.Cause, errOtherClients) {
		sum.Cause = fmt.Errorf("%w; %w", sum.Cause, errOtherClients)
	}
	return sum
}

var errOtherClients = errors.New("and those of other clients")
