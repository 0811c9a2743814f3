//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"kith/port"
)

// payload cannot be compressed. It must not be modified.
var payload = func() []byte {
	b := make([]byte, messageSize)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	return b
}()

// largeReply is made on demand, because a larger heap would spare the other cases garbage collections.
var largeReply = sync.OnceValue(func() []byte { return bytes.Repeat(payload, replySize/messageSize) })

func (c *benchCase) replyTo(request []byte) []byte {
	if c.kind == fetched {
		return largeReply()
	}
	return request
}

// generate makes calls until ctx is cancelled, and then waits for those in progress.
func (e *end) generate(ctx context.Context, nodes []call) {
	switch {
	case e.burst > 0:
		e.bursts(ctx, nodes[0])
	case e.rate > 0:
		arrivals(ctx, e.rate, func() { e.callAndCount(nodes[0]) })
	case e.overload > 0:
		arrivals(ctx, e.overload*e.Server.Capacity, func() { e.callOverloaded(nodes[0]) })
	default:
		e.closedLoop(ctx, nodes)
	}
}

// closedLoop spreads the first calls over the time of the handler. Otherwise the replies would arrive in
// waves, and the rate would depend on how many of these a measurement includes.
func (e *end) closedLoop(ctx context.Context, nodes []call) {
	var all sync.WaitGroup
	for i := range e.callers {
		all.Go(func() {
			time.Sleep(e.handler.sleep * time.Duration(i) / time.Duration(e.callers))
			for ctx.Err() == nil {
				e.callAndCount(nodes[i%len(nodes)])
			}
		})
	}
	all.Wait()
}

// bursts pauses after each burst, so that the next one finds the server idle.
func (e *end) bursts(ctx context.Context, f call) {
	for ctx.Err() == nil {
		began := time.Now()
		var all sync.WaitGroup
		for range e.burst {
			all.Go(func() { must(e.callOnce(f, patience)) })
		}
		all.Wait()
		e.meter.succeeded(e.burst, time.Since(began))
		time.Sleep(3 * ms)
	}
}

// arrivals runs f at the times of a Poisson process, which are the same for every system. It catches up if it
// is late. Go's timers release the arrivals of about a millisecond together.
func arrivals(ctx context.Context, perSecond float64, f func()) {
	random := rand.New(rand.NewPCG(1, 1))
	var all sync.WaitGroup
	for due := time.Now(); ctx.Err() == nil; {
		all.Go(f)
		due = due.Add(time.Duration(random.ExpFloat64() / perSecond * float64(time.Second)))
		time.Sleep(time.Until(due))
	}
	all.Wait()
}

func (e *end) callAndCount(f call) {
	began := time.Now()
	must(e.callOnce(f, patience))
	e.meter.succeeded(max(1, e.replies), time.Since(began))
}

// callOverloaded counts a late answer as a failure, even if the system returns it.
func (e *end) callOverloaded(f call) {
	began := time.Now()
	err := e.callOnce(f, overloadDeadline)
	took := time.Since(began)
	inTime := took < overloadDeadline
	switch {
	case inTime && err == nil:
		e.meter.succeeded(1, took)
	case inTime && errors.Is(err, port.ErrBusy):
		e.meter.rejected(took)
	default:
		e.meter.failed()
	}
}

func (e *end) callOnce(f call, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if e.sendsBulk() {
		_, err := f(ctx, payload)
		return err
	}
	request := e.request()
	answer, err := f(ctx, request)
	if err == nil && !bytes.Equal(answer, e.replyTo(request)) {
		return fmt.Errorf("the reply of %d bytes is wrong", len(answer))
	}
	return err
}
