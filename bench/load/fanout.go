package load

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"runtime"
	"time"
)

// Fanout is the kind of load in which one node publishes a burst, and waits until all subscribers
// have it.
const Fanout Kind = "fanout"

// FanoutCases returns the cases for a Broadcaster.
func FanoutCases() (all []Case) {
	for _, c := range []Case{{Size: 64, Burst: 1}, {Size: 64, Burst: 256}, {Size: 64 << 10, Burst: 8}} {
		for _, c.Nodes = range []int{1, 8, 32} {
			c.Kind = Fanout
			all = append(all, c)
		}
	}
	return all
}

// A Broadcaster is a System with publish and subscribe.
type Broadcaster interface {
	// Broadcast starts one publisher and that many subscribers of a topic, all in this process. It
	// returns when a message would reach all of them. Each calls got with the length of each message.
	// If it fails, nothing remains open.
	Broadcast(ctx context.Context, id *Identity, subscribers int, got func(size int)) (Publisher, error)
}

// A Publisher is the publisher of a Broadcaster. Close also stops the subscribers.
type Publisher interface {
	// Publish sends a message. The payload does not change while the Publisher is open.
	Publish(ctx context.Context, payload []byte) error
	Close() error
}

// A Settler is a Publisher whose nodes do other work for some time after their start.
type Settler interface {
	// Settled returns when that ends. The measurement does not begin earlier.
	Settled() time.Time
}

// fanout measures the cost of one delivery: one message at one subscriber.
func fanout(ctx context.Context, sys System, id *Identity, c Case, span Span) (_ Values, err error) {
	b, ok := sys.(Broadcaster)
	if !ok {
		return nil, ErrUnsupported
	}
	ctx, cancel := context.WithTimeout(ctx, span.limit()+time.Minute)
	defer cancel()
	r := &bursts{c: c, payload: make([]byte, c.Size)}
	rand.Read(r.payload)
	if r.publisher, err = b.Broadcast(ctx, id, c.Nodes, r.tally.Got); err != nil {
		return nil, fmt.Errorf("load: start the subscribers of %s: %w", sys.Name(), err)
	}
	defer func() { err = errors.Join(err, bounded(r.publisher.Close)) }()
	if s, ok := r.publisher.(Settler); ok && span.Warm > 0 {
		span.Warm = max(span.Warm, time.Until(s.Settled()))
	}
	if err := r.repeat(ctx, span.Warm); err != nil {
		return nil, err
	}
	runtime.GC()
	before, err := Spent()
	if err != nil {
		return nil, err
	}
	begin, warm := time.Now(), r.due
	if err := r.repeat(ctx, span.Time); err != nil {
		return nil, err
	}
	after, err := Spent()
	return cost(r.due-warm, time.Since(begin), after.minus(before)), err
}

type bursts struct {
	c         Case
	payload   []byte
	publisher Publisher
	tally     Tally
	due       int64 // the deliveries of all bursts so far
}

// repeat publishes at least one burst, and more until d has passed.
func (r *bursts) repeat(ctx context.Context, d time.Duration) error {
	for end := time.Now().Add(d); ; {
		for range r.c.Burst {
			if err := r.publisher.Publish(ctx, r.payload); err != nil {
				return fmt.Errorf("load: publish: %w", err)
			}
		}
		r.due += int64(r.c.Burst * r.c.Nodes)
		r.tally.Until(r.due, time.Minute)
		if got, mangled := r.tally.Delivered(), r.tally.Mangled(); got != r.due || mangled > 0 {
			return fmt.Errorf("load: %d deliveries, %d of them with a wrong length, want %d", got, mangled, r.due)
		}
		if time.Now().After(end) {
			return nil
		}
	}
}
