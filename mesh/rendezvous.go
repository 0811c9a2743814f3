package mesh

import (
	"bytes"
	"math/rand/v2"
	"net/netip"
	"slices"

	"kith/internal/quota"
	"kith/node"
)

const (
	// successors is how many of the following members a list has, so that a node can skip three that reject it.
	successors = 4
	// sampleTries bounds the work for a list in a swarm with few addresses.
	sampleTries = 8 * maxListed
)

// A rendezvous is what a relay knows about swarms: at most maxSwarms entries for each connected node. The zero
// rendezvous is ready to use.
type rendezvous struct {
	members map[node.ID]*member
	rings   map[swarmID][]*member // sorted by ID
}

type member struct {
	id      node.ID
	address netip.Prefix
	swarms  []swarmID
	due     []swarmID // the swarms of which it needs a new list
	wake    signal    // is sent when a list becomes due
}

// set replaces the swarms of a node, which then gets a new list of each.
func (r *rendezvous) set(id node.ID, from netip.Addr, swarms []swarmID, wake signal) {
	if r.members == nil {
		r.members = make(map[node.ID]*member)
		r.rings = make(map[swarmID][]*member)
	}
	m := r.members[id]
	if m == nil {
		m = &member{id: id, address: quota.Address(from), wake: wake}
		r.members[id] = m
	}
	for _, s := range m.swarms {
		if !slices.Contains(swarms, s) {
			r.leave(m, s)
		}
	}
	m.swarms, m.due = swarms, nil
	for _, s := range swarms {
		r.join(m, s)
		m.notify(s)
	}
	if len(swarms) == 0 {
		delete(r.members, id)
	}
}

func (r *rendezvous) remove(id node.ID) { r.set(id, netip.Addr{}, nil, nil) }

func (r *rendezvous) position(m *member, s swarmID) (int, bool) {
	return slices.BinarySearchFunc(r.rings[s], m, func(a, b *member) int { return bytes.Compare(a.id[:], b.id[:]) })
}

func (r *rendezvous) join(m *member, s swarmID) {
	if i, found := r.position(m, s); !found {
		r.rings[s] = slices.Insert(r.rings[s], i, m)
		r.notifyBefore(s, i)
	}
}

func (r *rendezvous) leave(m *member, s swarmID) {
	i, found := r.position(m, s)
	if !found {
		return
	}
	ring := slices.Delete(r.rings[s], i, i+1)
	if len(ring) == 0 {
		delete(r.rings, s)
		return
	}
	if cap(ring) > 4*len(ring) { // the last members of a large swarm must not keep its memory
		ring = slices.Clone(ring)
	}
	r.rings[s] = ring
	r.notifyBefore(s, i)
}

// notifyBefore notifies the members whose successors have changed at position i.
func (r *rendezvous) notifyBefore(s swarmID, i int) {
	ring := r.rings[s]
	for back := 1; back <= min(successors, len(ring)); back++ {
		ring[(i-back+len(ring))%len(ring)].notify(s)
	}
}

func (m *member) notify(s swarmID) {
	if !slices.Contains(m.due, s) {
		m.due = append(m.due, s)
	}
	m.wake.send()
}

// takeLists returns the messages that are due for a node.
func (r *rendezvous) takeLists(id node.ID) (lists []*message) {
	m := r.members[id]
	if m == nil {
		return nil
	}
	for _, s := range m.due {
		lists = append(lists, &message{code: codeMembers, swarm: s, members: r.list(m, s)})
	}
	m.due = nil
	return lists
}

// list returns other members, in the order in which m should choose them: random ones at different addresses, so that
// many keys at one address gain nothing; its successors; and further random ones.
func (r *rendezvous) list(m *member, s swarmID) (ids []node.ID) {
	ring := r.rings[s]
	add := func(other *member) bool {
		isNew := other != m && !slices.Contains(ids, other.id)
		if isNew {
			ids = append(ids, other.id)
		}
		return isNew
	}
	addresses := make(map[netip.Prefix]bool)
	for try := 0; try < sampleTries && len(ids) < maxListed-successors; try++ {
		if other := ring[rand.N(len(ring))]; !addresses[other.address] {
			addresses[other.address] = add(other)
		}
	}
	spread := len(ids)
	at, _ := r.position(m, s)
	for i := range successors {
		add(ring[(at+1+i)%len(ring)])
	}
	for try := 0; try < sampleTries && len(ids) < maxListed; try++ {
		add(ring[rand.N(len(ring))])
	}
	shuffle(ids[:spread])
	shuffle(ids[spread:])
	return ids
}

func shuffle(ids []node.ID) {
	rand.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
}
