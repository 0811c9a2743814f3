package script

import (
	"context"
	"time"

	"kith/internal/optional"
	"kith/port"
	"kith/script/internal/js"
)

var _ optional.SeriesHandler[port.Message] = (*portHandler)(nil)

// HandleSeries lets the VM take the waiting one-way messages of a client itself. Waking the port's worker between two
// short handlers took a quarter of the receiver's CPU time. The worker still deals with all that waits or fails.
func (h *portHandler) HandleSeries(ctx context.Context, first *port.Message, next func() *port.Message) error {
	_, err := h.handle(ctx, first, &series{current: first, next: next})
	return err
}

// A series is the state of HandleSeries. It belongs to the VM while the worker waits for a call.
type series struct {
	current *port.Message
	next    func() *port.Message
}

// hasSucceeded reports whether a handler without a reply is over when it has returned out.
func hasSucceeded(out js.Value) bool {
	state, _ := out.Promise()
	return state == js.Fulfilled || out.Kind() != js.Object // an object may be a thenable
}

// continueSeries finishes a running call, or queues it again with the next message. Timers and other tasks end the
// series, because they would otherwise pile up behind handlers that each start one.
func (v *vm) continueSeries(c callRef) {
	if !c.transition(phaseRunning, phaseAnswering) {
		return
	}
	c.endWatch(false)
	var m *port.Message
	if v == c.handler.pid.slot.current.Load() && !v.host.HasOtherWork() {
		m = c.series.next()
	}
	if m == nil {
		c.finish(nil, nil)
		return
	}
	c.series.current = m
	c.handler.admission.release(c.call)
	v.calls.mu.Lock()
	defer v.calls.mu.Unlock()
	c.m, c.runningSince, c.slow = m, time.Time{}, false
	c.state.Store((c.generation+1)<<8 | phaseQueued)
	v.calls.listLocked(c.call)
}
