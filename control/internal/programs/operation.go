package programs

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/control/internal/frames"
	"kith/internal/operr"
	"kith/internal/spare"
	"kith/port"
)

const (
	// maxOperations is how many operations of a program may be in progress or stay open. As many again may
	// hold spare streams, which must not take the place of anything else.
	maxOperations = 16 << 10
	// maxOutgoing is how many bytes of messages to other nodes may wait. Beyond it only a single message is
	// accepted.
	maxOutgoing = 64 << 20
)

// An operation was started by the program. It finishes with its answer, or if it stays open, when the program
// cancels it.
type operation struct {
	cancel func()
	size   int          // of its message
	spare  bool         // it is connect_spare
	remote *remote      // of a connect operation that has succeeded
	port   *programPort // of a serve operation
	callee callee       // of a call; protected by operations.mu
	isCall bool         // a request, a call to a group, or connect until it has its remote; protected by operations.mu
	window *window      // of a paced operation; protected by operations.mu
}

// operations are those in progress. The zero value is ready to use.
type operations struct {
	mu    sync.Mutex // protects the fields below
	open  map[uint32]*operation
	size  int // of all messages
	spare int // operations of connect_spare
}

// begin adds an operation. The error is port.ErrBusy if there are too many, and a *frames.FormatError if the
// id is in use.
func (o *operations) begin(id uint32, op *operation) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.beginLocked(id, op)
}

func (o *operations) beginLocked(id uint32, op *operation) error {
	switch {
	case o.open[id] != nil:
		return &frames.FormatError{Reason: fmt.Sprintf("operation %d is already in progress", id)}
	case op.spare && o.spare >= maxOperations, !op.spare && len(o.open)-o.spare >= maxOperations:
		return fmt.Errorf("%w: %d operations are in progress", port.ErrBusy, len(o.open))
	case o.size > 0 && o.size+op.size > maxOutgoing:
		return fmt.Errorf("%w: messages of %d bytes wait to be sent", port.ErrBusy, o.size)
	}
	if o.open == nil {
		o.open = make(map[uint32]*operation)
	}
	o.open[id] = op
	o.size += op.size
	if op.spare {
		o.spare++
	}
	return nil
}

// beginCall is begin for a call that uses the remote of an operation of type connect. The caller must finish it with
// remote.calls.Done.
func (o *operations) beginCall(id uint32, op *operation, connect uint32) (*remote, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	via := o.open[connect]
	if via == nil || via.remote == nil {
		return nil, errNotConnected
	}
	if err := o.beginLocked(id, op); err != nil {
		return nil, err
	}
	op.callee = callee{via.remote.Info.Port, via.remote.Info.Name}
	via.remote.calls.Add(1)
	return via.remote, nil
}

// remoteFor returns the remote for a call that is answered before the next frame is read, or nil if an id is wrong.
func (o *operations) remoteFor(id, connect uint32) *remote {
	o.mu.Lock()
	defer o.mu.Unlock()
	if via := o.open[connect]; via != nil && o.open[id] == nil {
		return via.remote
	}
	return nil
}

// remoteOf returns nil unless the operation is open for messages.
func (o *operations) remoteOf(id uint32) *remote {
	o.mu.Lock()
	defer o.mu.Unlock()
	if op := o.open[id]; op != nil {
		return op.remote
	}
	return nil
}

var errNotConnected = operr.New("the message names no successful connect operation that is still open", operr.ErrNotOpen)

// setRemote lets calls use a remote until its operation is cancelled. It returns false if that has happened.
func (o *operations) setRemote(id uint32, op *operation, r *remote) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.open[id] != op {
		return false
	}
	op.remote, op.isCall = r, false
	return true
}

// sent records that the message of an operation no longer waits.
func (o *operations) sent(id uint32, op *operation) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.open[id] == op {
		o.size -= op.size
		op.size = 0
	}
}

// end removes an operation. It returns false if the program has cancelled it and expects no answer.
func (o *operations) end(id uint32, op *operation) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.open[id] != op {
		return false
	}
	delete(o.open, id)
	o.size -= op.size
	if op.spare {
		o.spare--
	}
	return true
}

// find returns nil if no operation has the id.
func (o *operations) find(id uint32) *operation {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.open[id]
}

func (o *operations) cancel(id uint32) {
	if op := o.find(id); op != nil && o.end(id, op) {
		op.cancel()
	}
}

// cancelAll cancels the operations when no new ones can begin, and returns the ids of those that get no further answer.
// Calls still get theirs, because only its error shows whether a call has run.
func (o *operations) cancelAll() (abandoned []uint32) {
	o.mu.Lock()
	open := maps.Clone(o.open)
	for id, op := range open {
		if !op.isCall {
			delete(o.open, id)
			abandoned = append(abandoned, id)
		}
	}
	o.mu.Unlock()
	for _, op := range open {
		op.cancel()
	}
	slices.Sort(abandoned)
	return abandoned
}

// answer sends the result of an operation, or why it has failed.
func (c *programConn) answer(id uint32, result []byte, err error) {
	if len(result) > frames.MaxBody { // the program would close the connection
		err = exit.Errorf(exit.Refused, "", "the result has %d bytes, but a frame of the local socket takes at most %d", len(result), frames.MaxBody)
	}
	if err == nil {
		c.out.Add(frames.Result, id, nil, result)
		return
	}
	text, _ := json.Marshal(admin.Describe(err)) // never fails for texts
	c.out.Add(frames.Error, id, nil, text)
}

// answerJSON is like answer with a document.
func (c *programConn) answerJSON(id uint32, doc any, err error) {
	if body, ok := doc.(encoded); ok && err == nil {
		c.out.Add(frames.Result, id, body.text, body.data)
		return
	}
	var text []byte
	if err == nil {
		text, err = json.Marshal(doc)
	}
	c.answer(id, text, err)
}

// refuse answers an operation that could not begin. It returns the errors that close the connection.
func (c *programConn) refuse(id uint32, err error) error {
	if _, ok := err.(*frames.FormatError); ok {
		return err
	}
	c.answer(id, nil, err)
	return nil
}

// A runFunc does the work of an operation, and returns its result.
type runFunc func(context.Context, *operation) (doc any, err error)

// start runs an operation in the background and sends what it returns, unless the program has cancelled it.
func (c *programConn) start(parent context.Context, id uint32, run runFunc) error {
	return c.startAs(parent, id, new(operation), run)
}

// startAs is start for an operation that has some of its fields already.
func (c *programConn) startAs(parent context.Context, id uint32, op *operation, run runFunc) error {
	ctx, cancel := context.WithCancel(parent)
	op.cancel, op.spare = cancel, spare.Wanted(parent)
	if err := c.operations.begin(id, op); err != nil {
		cancel()
		return c.refuse(id, err)
	}
	c.loops.Go(func() {
		defer cancel()
		doc, err := run(ctx, op)
		if c.operations.end(id, op) {
			c.answerJSON(id, doc, err)
		}
	})
	return nil
}
