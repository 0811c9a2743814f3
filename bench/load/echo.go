package load

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"
)

// A caller sends the same payload repeatedly, except for the first bytes, which identify the caller
// and the request.
type caller struct {
	payload []byte
	lent    []byte // the payload for a Borrower, which may modify it
	count   uint32
	hist    Histogram
	done    atomic.Int64 // requests in all phases
}

func newCaller(number, size int) *caller {
	c := &caller{payload: noise(size, uint64(number))}
	binary.BigEndian.PutUint32(c.payload, uint32(number))
	return c
}

func noise(n int, seed uint64) []byte {
	var key [32]byte
	binary.BigEndian.PutUint64(key[:], seed)
	b := make([]byte, n)
	rand.NewChaCha8(key).Read(b)
	return b
}

// loop sends requests until the crew stops. A request belongs to the phase in which its reply
// arrives.
func (c *caller) loop(crew *crew, client Client) error {
	begin := time.Now()
	for {
		phase := crew.phase.Load()
		if phase == stopped {
			return nil
		}
		if err := c.once(crew.ctx, client, phase == warming); err != nil {
			return err
		}
		c.done.Add(1)
		end := time.Now()
		if crew.phase.Load() == measuring {
			c.hist.Add(end.Sub(begin))
		}
		begin = end
	}
}

// once sends one request. It compares the whole reply, or only its length and both ends, which
// takes no measurable time.
func (c *caller) once(ctx context.Context, client Client, whole bool) error {
	c.count++
	binary.BigEndian.PutUint32(c.payload[4:], c.count)
	var reply []byte
	var err error
	if borrows, ok := client.(Borrower); ok {
		reply, err = borrows.Borrow(ctx, c.lend())
	} else {
		reply, err = client.Request(ctx, c.payload)
	}
	if err != nil {
		return fmt.Errorf("load: request: %w", err)
	}
	n := len(c.payload)
	same := len(reply) == n && bytes.Equal(reply[:16], c.payload[:16]) && bytes.Equal(reply[n-16:], c.payload[n-16:])
	if !same || (whole && !bytes.Equal(reply, c.payload)) {
		return fmt.Errorf("load: reply of %d bytes to request %d of %d bytes is wrong reply", len(reply), c.count, n)
	}
	return nil
}

// lend returns the payload for a Borrower. Only the count can have changed, because otherwise once
// would have failed.
func (c *caller) lend() []byte {
	if c.lent == nil {
		c.lent = bytes.Clone(c.payload)
	}
	copy(c.lent[:8], c.payload)
	return c.lent
}

// With large payloads and many callers, replies arrive in waves, about one per second. A meaningful
// average needs several.
const waves = 6

func echo(ctx context.Context, c Case, span Span, srv Server, client Client) (Values, error) {
	crew := newCrew(ctx)
	callers := make([]*caller, max(1, c.Callers))
	for i := range callers {
		callers[i] = newCaller(i, c.Size)
	}
	done := func() (n int64) {
		for _, one := range callers {
			n += one.done.Load()
		}
		return n
	}
	crew.start(len(callers), func(i int) error { return callers[i].loop(crew, client) })
	wave := int64(len(callers))
	if err := crew.waitFor(span.Warm, func() bool { return done() >= wave }); err != nil {
		return nil, crew.quit(err)
	}
	first := done()
	wall, used, err := crew.measure(srv, func() error {
		return crew.waitFor(span.Time, func() bool { return done()-first >= waves*wave })
	})
	if err != nil {
		return nil, crew.quit(err)
	}
	if err := crew.stop(); err != nil {
		return nil, err
	}
	var all Histogram
	for _, one := range callers {
		all.Merge(&one.hist)
	}
	if all.Count() == 0 {
		return nil, fmt.Errorf("load: no request ended within %v", wall)
	}
	return cost(all.Count(), wall, used).with(Values{
		P50: micros(all.Quantile(0.50)),
		P99: micros(all.Quantile(0.99)),
	}), nil
}
