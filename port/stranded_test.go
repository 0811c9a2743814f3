package port

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"kith/node"
	"kith/p2p"
)

// An outageDialer counts its dials, which fail during an outage.
type outageDialer struct {
	*p2p.Server
	down  atomic.Bool
	dials atomic.Int64
}

func (d *outageDialer) Dial(ctx context.Context, n *node.Node) (*p2p.Lease, error) {
	if d.down.Load() {
		d.dials.Add(1)
		return nil, errors.New("the network is down")
	}
	return d.Server.Dial(ctx, n)
}

func TestStranded_ClientsShareTheirDials(t *testing.T) {
	withOrderRig(t, new(Mux), func(r *orderRig) {
		const outage = 30 * time.Second
		d, clients := &outageDialer{Server: r.srvA}, make([]*Client, 50)
		for i := range clients {
			c, err := r.a.Connect(r.t.Context(), d, r.nodeB, 0, 1)
			if err != nil {
				r.t.Fatal(err)
			}
			clients[i] = c
		}
		for range 2 { // the second message is not confirmed at once
			for _, c := range clients {
				if err := c.Send(r.t.Context(), []byte{0}); err != nil {
					r.t.Fatal(err)
				}
			}
			time.Sleep(time.Millisecond)
		}
		d.down.Store(true)
		r.disconnect(r.srvA, p2p.DiscNetworkError)
		time.Sleep(outage)
		if got, most := d.dials.Load(), 2*int64(outage/redialEvery); got == 0 || got > most {
			r.t.Errorf("%d clients have dialled %d times, want 1 to %d", len(clients), got, most)
		}
		d.down.Store(false)
		if err := r.a.Flush(r.t.Context()); err != nil {
			r.t.Error(err)
		}
	})
}
