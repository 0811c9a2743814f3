package script

import (
	"fmt"
	"time"

	"kith/script/internal/js"
)

// An endpoint is a client, a connection or a subscription.
type endpoint interface {
	base() *endpointBase
	// release closes the endpoint at once. It may wait for a dial.
	release()
	// close is called when the script closes or forgets the endpoint. It returns at once, and what the
	// script has sent before still arrives. It may be called again.
	close()
}

type endpointBase struct {
	number   int // by which scripts refer to it
	instance *instance
	owner    *vm
	outbox   outbox
}

func (e *endpointBase) base() *endpointBase { return e }

// maxEndpoints limits the open clients and connections of a program.
const maxEndpoints = 64 << 10

func (r *runner) keepEndpoint(e endpoint) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.ended:
		return errEnded
	case len(r.endpoints) >= maxEndpoints:
		return fmt.Errorf("script: connect: a program may have %d clients; close those that are done", maxEndpoints)
	}
	r.lastNumber++
	e.base().number = r.lastNumber
	r.endpoints[r.lastNumber] = e
	r.endpointAddedLocked()
	return nil
}

const (
	// collectForgotten runs after collectEvery new endpoints, or after collectAfter if there are
	// fewer.
	collectEvery = 256
	collectAfter = time.Second
)

// endpointAddedLocked schedules garbage collections while endpoints are created. They close those
// that the script no longer references, but the few bytes of an endpoint do not trigger them.
func (r *runner) endpointAddedLocked() {
	r.newEndpoints++
	if !r.collecting {
		r.collecting = true
		r.goroutines.Go(r.collectForgotten)
	}
	if r.newEndpoints >= collectEvery {
		select {
		case r.manyEndpoints <- struct{}{}:
		default:
		}
	}
}

// collectForgotten requests garbage collections until there are no new endpoints.
func (r *runner) collectForgotten() {
	soon := time.NewTicker(collectAfter)
	defer soon.Stop()
	for {
		select {
		case <-r.manyEndpoints:
		case <-soon.C:
		case <-r.ctx.Done():
			return
		}
		r.mu.Lock()
		r.collecting = r.newEndpoints > 0
		again := r.collecting
		r.newEndpoints = 0
		r.mu.Unlock()
		if !again {
			return
		}
		for _, v := range r.vms() {
			v.host.Post((*js.VM).Collect) // if the queue is full, the next collection is sufficient
		}
	}
}

// endpoint returns the one with the number in argument i, or nil if it is closed.
func (v *vm) endpoint(a args, i int) endpoint {
	v.run.mu.Lock()
	defer v.run.mu.Unlock()
	return v.run.endpoints[int(a.float(i))]
}

func (r *runner) endpointsWhere(which func(endpoint) bool) (out []endpoint) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.endpoints {
		if which(e) {
			out = append(out, e)
		}
	}
	return out
}

func (r *runner) removeEndpoint(e endpoint) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.endpoints, e.base().number)
}

// releaseAll releases endpoints in the background.
func (r *runner) releaseAll(which func(endpoint) bool) {
	for _, e := range r.endpointsWhere(which) {
		r.removeEndpoint(e)
		if !r.spawn(e.release) {
			e.release()
		}
	}
}

func (r *runner) releaseEndpointsOf(v *vm) {
	r.releaseAll(func(e endpoint) bool { return e.base().owner == v })
}

// closeEndpoint implements close of clients and connections. With a second argument, it drops what was
// not sent yet.
func (v *vm) closeEndpoint(a args) (js.Value, error) {
	switch e := v.endpoint(a, 0); {
	case e == nil: // it is closed
	case a.at(1).Bool():
		if c, ok := e.(*connection); ok {
			c.stop(connAborted) // at once, or a handler that now returns would end it normally
		}
		v.run.releaseAll(func(other endpoint) bool { return other == e })
	default:
		e.close()
	}
	return js.Value{}, nil
}
