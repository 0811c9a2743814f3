package machine

import (
	"slices"

	"kith/gossip/internal/wire"
	"kith/node"
)

func (r *row) guest() bool { return r.chain != nil && r.chain.Guest }

// watchesExpiry reports whether r has certificates whose expiry concerns the operator of this node.
func (m *Machine) watchesExpiry(r *row) bool { return r.chain != nil && (r == m.self || !r.guest()) }

// believed returns the record without what the member's certificate does not let it announce. So no user of the list
// of members takes a guest for a provider, subscriber, relay or signer. The record itself is forwarded unchanged.
func (r *row) believed() *wire.Record {
	if !r.guest() {
		return r.rec
	}
	rec := *r.rec
	rec.Name = r.chain.GuestName
	rec.Roots = nil
	rec.Renewer = false
	rec.Joins = 0
	rec.Reach &^= wire.ReachRelay
	rec.Ports = slices.Clone(rec.Ports)
	for i := range rec.Ports {
		rec.Ports[i].Name = ""
	}
	return &rec
}

// IsFullMember reports whether a node, living or dead, is known not to be a guest.
func (m *Machine) IsFullMember(id node.ID) bool {
	r := m.rows[wire.Short(id)]
	return r != nil && (r.chain != nil || m.self.chain == nil) && r.rec.ID == id && !r.guest()
}

// OtherFullMembers returns the number of living members without guests and this node.
func (m *Machine) OtherFullMembers() (n int) {
	for _, r := range m.living {
		if r != m.self && !r.guest() {
			n++
		}
	}
	return n
}
