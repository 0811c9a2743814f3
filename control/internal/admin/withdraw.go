package admin

import (
	"cmp"
	"context"
	"sync"
	"time"

	"kith/port"
)

// DrainTimeout is how long a program that stops waits for its calls. A node that stops waits as long by default.
const DrainTimeout = 6 * time.Second

// DrainPoll is the interval at which a drain looks at the calls, so that they cost nothing more while no program stops.
const DrainPoll = 5 * time.Millisecond

// An OpenPort is a port of the node that programs serve. It frees its number only once, because a successor may
// have it afterwards.
type OpenPort struct {
	Stop        func() // stops serving the port
	free        sync.Once
	withdrawals Withdrawals
}

// Withdraw begins to close the port. The result is empty after Abort.
func (o *OpenPort) Withdraw(b Backend, net Network, number uint16) Withdrawals {
	o.free.Do(func() { o.withdrawals = b.Withdraw(net, number) })
	return o.withdrawals
}

// Abort closes the port at once.
func (o *OpenPort) Abort() {
	o.free.Do(o.Stop)
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	for _, w := range o.withdrawals {
		_ = w.Close(ended) // the drain that has withdrawn the port reports what is unfinished
	}
}

// Withdrawals are those of a port in each of its networks.
type Withdrawals []*port.Withdrawal

// Each takes a step for all at once, so that a silent peer delays it only once.
func (all Withdrawals) Each(ctx context.Context, step func(*port.Withdrawal, context.Context) error) error {
	errs := make([]error, len(all))
	var steps sync.WaitGroup
	for i, w := range all {
		steps.Go(func() { errs[i] = step(w, ctx) })
	}
	steps.Wait()
	return cmp.Or(errs...)
}
