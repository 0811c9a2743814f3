package script

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"kith/port"
)

// An admission limits the requests of a port that a script handles at once while its heap is short. A cluster runs
// thousands of handlers, but 1,000 that wait with a message of 64 KiB exhaust the default heap, and the restart of the VM
// would fail them all. The zero value is ready to use.
type admission struct {
	running atomic.Int64
	once    sync.Once
	wake    chan struct{} // see ended
}

// ended returns the channel that wakes one request that waits.
func (a *admission) ended() chan struct{} {
	a.once.Do(func() { a.wake = make(chan struct{}, 1) })
	return a.wake
}

const (
	// minRunning requests are always admitted, because the heap may be full of other data. So is one more for each
	// call that the script waits for, which may need this port.
	minRunning = 192
	// admitAgain is when a request tries again although none has ended.
	admitAgain = time.Second
)

var errHeapShort = errors.New("script: half of the heap is in use")

// admit counts a call that begins, or returns errHeapShort. It runs on the VM's goroutine.
func (a *admission) admit(c *call) error {
	if c.handler.mode != port.Request {
		return nil
	}
	if v := c.vm; v.engine.Memory() > v.maxMemory/2 && a.running.Load() >= minRunning+v.pending.Load()+v.unsentCount() {
		return errHeapShort
	}
	a.running.Add(1)
	c.admitted = true
	return nil
}

// release ends a call that admit may have counted.
func (a *admission) release(c *call) {
	if !c.admitted {
		return
	}
	c.admitted = false
	a.running.Add(-1)
	select {
	case a.ended() <- struct{}{}:
	default:
	}
}

// await returns nil when a request that was not admitted should try again.
func (a *admission) await(ctx context.Context) error {
	select {
	case <-a.ended():
	case <-time.After(admitAgain):
	case <-ctx.Done():
	}
	return ctx.Err()
}
