package relay

import (
	"cmp"
	"fmt"
	"time"

	"kith/internal/wiring"
)

// A circuit connects two other nodes through this one. It also counts while one node still reads what
// the other one has sent before its end.
type circuit struct {
	a, b       *leg      // of the node that has opened it, and of the other one
	halfClosed time.Time // when the first of them was closed
}

const (
	// defaultCircuits bounds the memory of windows: if no node reads, 2048 circuits with two directions
	// of 32 KiB occupy 128 MiB, besides the budget.
	defaultCircuits = 2048
	// minOpened lets a node reach all members of a cluster of 257 through one relay. With 32 KiB each, the circuits of
	// one node then take 8 MiB in each direction.
	minOpened = 256
)

func (r *Relay) maxCircuits() int { return cmp.Or(max(r.MaxCircuits, 0), defaultCircuits) }

// maxOpened is the limit for one node, which leaves most of the circuits to others.
func (r *Relay) maxOpened() int { return max(minOpened, r.maxCircuits()/8) }

// forward handles the request of a peer for a circuit to another one.
func (r *Relay) forward(from *link, f *frame) error {
	to := r.links[f.node]
	if to != nil && r.hides(to, from) {
		to = nil
	}
	reason, text := Closed, ""
	switch {
	case r.closed:
		reason = Quitting
	case r.NoRelay:
		reason = NotRelaying
	case f.node == from.id, to == nil && !r.mayConnect(f.node):
		reason = NoSession
	case len(r.circuits) >= r.maxCircuits():
		reason, text = Busy, fmt.Sprintf("the relay has %d circuits", r.maxCircuits())
		r.countLimited(totalCircuits, r.maxCircuits(), from)
	case from.opened >= r.maxOpened():
		reason, text = Busy, fmt.Sprintf("this node has opened %d circuits through the relay", r.maxOpened())
		r.countLimited(circuitsPerNode, r.maxOpened(), from)
	case r.CircuitsPerAddress > 0 && len(from.address.opened) >= r.CircuitsPerAddress:
		reason, text = Busy, fmt.Sprintf("the nodes at this address have opened %d circuits through the relay", r.CircuitsPerAddress)
		r.countLimited(circuitsPerAddress, r.CircuitsPerAddress, from)
		from.address.reclaim(time.Now())
	case to == nil:
		r.connect(from, r.awaitLink(f.node), f.id)
		return nil
	default:
		r.stats.Total++
		r.connect(from, to, f.id)
		return nil
	}
	r.stats.Rejected++
	r.log().Debug("circuit rejected", "peer", from.id.Short(), "err", cause(reason, text))
	return from.reject(f.id, reason, text)
}

func (r *Relay) hides(target, from *link) bool {
	hide := wiring.Of(r).Hide
	return hide != nil && hide(target.peer, from.peer)
}

func (r *Relay) countLimited(l limit, value int, from *link) {
	if from.address != nil {
		r.stats.Limited++
		r.warn(l, value, from.address)
	}
}

func (r *Relay) connect(from, to *link, id uint32) {
	a, b := from.add(id), to.addOwn(kindIncoming, from.id)
	a.next, b.next = b, a
	c := &circuit{a: a, b: b}
	a.circuit, b.circuit = c, c
	r.circuits[c] = struct{}{}
	from.opened++
	if from.address != nil {
		from.address.opened[c] = struct{}{}
		from.address.users++
	}
	if to.address != nil {
		to.address.users++
	}
}

// close is called when both legs are closed.
func (c *circuit) close() {
	r := c.a.link.relay
	delete(r.circuits, c)
	c.a.link.opened--
	c.a.in.close()
	c.b.in.close()
	if from := c.a.link.address; from != nil {
		delete(from.opened, c)
		r.releaseAddress(from)
	}
	if to := c.b.link.address; to != nil {
		r.releaseAddress(to)
	}
}

// Stats counts the circuits of a Relay.
type Stats struct {
	Own       int    `json:"own"`       // open circuits that end at this node
	Forwarded int    `json:"forwarded"` // open circuits of other nodes that run through this one
	Total     uint64 `json:"total"`     // circuits that this node has forwarded, including the open ones
	Rejected  uint64 `json:"rejected"`  // circuits of other nodes that this one did not forward
	Bytes     uint64 `json:"bytes"`     // forwarded, in both directions

	// These are counted only if CircuitsPerAddress, RatePerAddress or MaxRate is set.
	Limited uint64 `json:"limited,omitzero"` // those of Rejected that exceeded a limit
	Delayed uint64 `json:"delayed,omitzero"` // bytes that had to wait for a rate
}

// Stats returns the current values.
func (r *Relay) Stats() Stats {
	r.lock()
	defer r.mu.Unlock()
	st := r.stats
	st.Own, st.Forwarded = r.own, len(r.circuits)
	return st
}
