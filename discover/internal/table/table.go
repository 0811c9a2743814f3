// Package table contains the routing table of Kademlia and the algorithm of its lookups.
//
// The package has no clock, socket or goroutine: a Table returns the nodes to check next and a
// [Lookup] the nodes to query next, and callers report the results. A table returns a node to
// others only after the node has answered from its address, so no peer can spread nodes that do not
// exist.
package table

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"time"

	"kith/node"
)

const (
	// BucketSize is the number of nodes in a bucket and in a response (k in Kademlia).
	BucketSize = 16
	// spares is how many nodes wait for a place in a full bucket (the replacement cache in
	// Kademlia).
	spares = 10
	// Nodes up to distance nearest share a bucket. Each distance has half as many nodes as the next
	// one, so even a network of a million nodes has hardly any below 240.
	nearest = 240
	// maxInbound is how many nodes that contacted us first keep their place in a bucket when there
	// are nodes that we have found. Otherwise an attacker could fill the table of a new node by
	// contacting it from many addresses. With many networks it still gets this fifth of the table, and a share of the
	// rest in proportion to its share of all nodes.
	maxInbound = 3
	// perBucket and perTable limit the nodes of one network, including spares.
	perBucket, perTable = 2, 10
	// perResponse limits the nodes of a bucket from one response.
	perResponse = 2
)

const (
	// A new node is checked within soonCheck, and again within recheck if it does not answer.
	soonCheck = time.Second
	recheck   = 5 * time.Second
	// A node that has answered is checked again after firstCheck. The interval doubles with each
	// answer, up to lastCheck.
	firstCheck = 30 * time.Second
	lastCheck  = 10 * time.Minute
	// maxTrust limits how many answers are counted. For each the node may miss one more check
	// before it is removed.
	maxTrust = 4
	// spareTime is how long a spare keeps its place, so that a flood of nodes cannot evict earlier
	// ones.
	spareTime = 10 * time.Minute
)

// A Table contains the known nodes by their distance from our ID. Each distance from 241 to 256
// bits has a bucket of 16 nodes and 10 spares, and all smaller ones share another.
//
// A node keeps its place as long as it answers, because nodes that have been up for long tend to
// stay up, and no flood of new nodes can evict them. Only nodes that contacted us first make room
// for nodes that we have found (see maxInbound). Each /24 of IPv4 and /48 of IPv6 may have 2 nodes
// in a bucket and 10 in the table.
type Table struct {
	self     node.ID
	rand     *rand.Rand
	buckets  [256 - nearest + 1]bucket
	networks map[network]int
	next     time.Time // when the next check is due; zero if it has to be computed
}

type bucket struct {
	nodes  []*entry
	spares []*entry
}

type entry struct {
	Contact
	network  network
	inbound  bool // the node contacted us before other nodes had reported it
	reported bool // other nodes have returned it in a response
	added    time.Time
	due      time.Time     // when the next check is due
	checked  bool          // a check is in progress
	trust    int           // number of answers, at most maxTrust; 0 if the node has not answered from Addr yet
	misses   int           // checks without an answer since the last answer
	pause    time.Duration // interval until the next check
}

// New returns an empty table for the node self, with r for random choices.
func New(self node.ID, r *rand.Rand) *Table {
	return &Table{self: self, rand: r, networks: make(map[network]int)}
}

func (t *Table) bucket(id node.ID) *bucket {
	return &t.buckets[max(Distance(t.self, id)-nearest, 0)]
}

// find returns the list that contains a node and its index there, or -1.
func (t *Table) find(id node.ID) (*[]*entry, int) {
	b := t.bucket(id)
	for _, list := range [...]*[]*entry{&b.nodes, &b.spares} {
		if i := slices.IndexFunc(*list, func(e *entry) bool { return e.ID == id }); i >= 0 {
			return list, i
		}
	}
	return nil, -1
}

// Get returns the Contact of a node.
func (t *Table) Get(id node.ID) (Contact, bool) {
	if list, i := t.find(id); i >= 0 {
		return (*list)[i].Contact, true
	}
	return Contact{}, false
}

// AddFound adds a node that another node has returned. If it is in the table, only its record is
// updated: an address is accepted only from the node itself.
func (t *Table) AddFound(now time.Time, c Contact) {
	if list, i := t.find(c.ID); i >= 0 {
		e, b := (*list)[i], t.bucket(c.ID)
		e.Learn(c.Record)
		if e.reported = e.reported || e.Addr == c.Addr; e.reported && list == &b.spares {
			b.spares = slices.Delete(b.spares, i, i+1)
			e.inbound, e.due = false, now
			t.insert(now, b, e)
		}
		return
	}
	e := &entry{Contact: c, added: now, pause: firstCheck, reported: true}
	e.due = now.Add(t.randomDelay(soonCheck))
	t.add(now, e)
}

// AddResponse adds at most 2 nodes of a response to each bucket, so that no single node can fill
// the table.
func (t *Table) AddResponse(now time.Time, all []Contact) {
	var taken [256 - nearest + 1]uint8
	for i := range all {
		if d := max(Distance(t.self, all[i].ID)-nearest, 0); taken[d] < perResponse {
			taken[d]++
			t.AddFound(now, all[i])
		}
	}
}

// AddInbound adds a node that has sent us a request.
func (t *Table) AddInbound(now time.Time, c Contact) {
	if list, i := t.find(c.ID); i >= 0 {
		(*list)[i].Learn(c.Record)
		return
	}
	e := t.newInbound(now, c)
	e.due = now.Add(t.randomDelay(soonCheck))
	t.add(now, e)
}

// newInbound returns the entry for a node that has contacted us. In a local network it counts as
// reported, because the limits do not apply there.
func (t *Table) newInbound(now time.Time, c Contact) *entry {
	far := networkOf(c.Addr.Addr()) != 0
	return &entry{Contact: c, added: now, pause: firstCheck, inbound: far, reported: !far}
}

// MarkLive records that a node has just answered from c.Addr. An unknown node is added as one that
// has contacted us.
func (t *Table) MarkLive(now time.Time, c Contact) {
	list, i := t.find(c.ID)
	var e *entry
	if i < 0 {
		e = t.newInbound(now, c)
	} else if e = (*list)[i]; e.Addr != c.Addr {
		t.remove(now, list, i) // the node has moved, perhaps to a network that has too many nodes already
		moved := t.newInbound(now, c)
		moved.Learn(e.Record)
		e = moved
		i = -1
	}
	known := e.Record
	e.Contact = c
	e.Learn(known)
	e.trust, e.misses, e.checked = min(e.trust+1, maxTrust), 0, false
	e.due = now.Add(e.pause*3/4 + t.randomDelay(e.pause/2))
	e.pause = min(2*e.pause, lastCheck)
	t.next = time.Time{}
	if i < 0 {
		t.add(now, e)
	}
}

// MarkFailed records that a node has not answered a check. When it has missed more checks in a row
// than it has answered before, a spare replaces it.
func (t *Table) MarkFailed(now time.Time, id node.ID) {
	list, i := t.find(id)
	if i < 0 {
		return
	}
	t.next = time.Time{}
	e := (*list)[i]
	if e.misses++; e.misses > e.trust {
		t.remove(now, list, i)
		return
	}
	e.checked, e.pause = false, firstCheck
	e.due = now.Add(recheck/2 + t.randomDelay(recheck/2))
}

// CheckSoon makes a node's check due, because it has not answered another request.
func (t *Table) CheckSoon(now time.Time, id node.ID) {
	if list, i := t.find(id); i >= 0 && (*list)[i].due.After(now) {
		(*list)[i].due, t.next = now, time.Time{}
	}
}

// Learn updates the record of a node in the table.
func (t *Table) Learn(id node.ID, r *node.Record) {
	if list, i := t.find(id); i >= 0 {
		(*list)[i].Learn(r)
	}
}

func (t *Table) randomDelay(d time.Duration) time.Duration {
	return time.Duration(t.rand.Int64N(int64(d)))
}

func (t *Table) add(now time.Time, e *entry) {
	b := t.bucket(e.ID)
	n := networkOf(e.Addr.Addr())
	if e.ID == t.self || (n != 0 && (t.networks[n] >= perTable || b.count(n) >= perBucket)) {
		return
	}
	e.network = n
	if n != 0 {
		t.networks[n]++
	}
	t.insert(now, b, e)
}

// insert adds an entry, which t.networks already counts, to the bucket or its spares, or drops it.
func (t *Table) insert(now time.Time, b *bucket, e *entry) {
	t.next = time.Time{}
	if len(b.nodes) < BucketSize {
		b.nodes = append(b.nodes, e)
		return
	}
	if i := b.replaceable(); !e.inbound && i >= 0 {
		e, b.nodes[i] = b.nodes[i], e
	}
	if len(b.spares) == spares {
		if now.Sub(b.spares[0].added) < spareTime {
			t.uncount(e)
			return
		}
		t.uncount(b.spares[0])
		b.spares = slices.Delete(b.spares, 0, 1)
	}
	b.spares = append(b.spares, e)
}

// replaceable returns the index of the node that makes room for one that we have found: the last
// one that contacted us, if there are more than maxInbound, or -1.
func (b *bucket) replaceable() int {
	last, n := -1, 0
	for i, e := range b.nodes {
		if e.inbound {
			last = i
			n++
		}
	}
	if n <= maxInbound {
		return -1
	}
	return last
}

func (b *bucket) count(n network) (count int) {
	for _, list := range [...][]*entry{b.nodes, b.spares} {
		for _, e := range list {
			if e.network == n {
				count++
			}
		}
	}
	return count
}

// remove removes a node and fills its place.
func (t *Table) remove(now time.Time, list *[]*entry, i int) {
	e := (*list)[i]
	t.uncount(e)
	*list = slices.Delete(*list, i, i+1)
	t.fill(now, t.bucket(e.ID))
}

// fill moves a spare to a free place. Spares that we have found take precedence over those that
// contacted us, and among these the ones that have answered most.
func (t *Table) fill(now time.Time, b *bucket) {
	if len(b.nodes) >= BucketSize || len(b.spares) == 0 {
		return
	}
	best := t.rand.IntN(len(b.spares))
	for i, s := range b.spares {
		if s.priority() > b.spares[best].priority() {
			best = i
		}
	}
	s := b.spares[best]
	b.spares = slices.Delete(b.spares, best, best+1)
	s.due = now // spares are not checked
	b.nodes = append(b.nodes, s)
	t.next = time.Time{}
}

// priority orders the spares for fill.
func (e *entry) priority() int {
	if e.inbound {
		return e.trust
	}
	return e.trust + maxTrust + 1
}

func (t *Table) uncount(e *entry) {
	if n := e.network; n != 0 {
		if t.networks[n]--; t.networks[n] == 0 {
			delete(t.networks, n)
		}
	}
}

// idleDelay is the result of Next for a table without nodes to check.
const idleDelay = 1000 * time.Hour

// Next returns when to call Due.
func (t *Table) Next(now time.Time) time.Time {
	if t.next.IsZero() {
		t.next = now.Add(idleDelay)
		for i := range t.buckets {
			for _, e := range t.buckets[i].nodes {
				if !e.checked && e.due.Before(t.next) {
					t.next = e.due
				}
			}
		}
	}
	return t.next
}

// Due returns the node whose check is most overdue, or false. Report the result of the check with
// MarkLive or MarkFailed.
func (t *Table) Due(now time.Time) (Contact, bool) {
	if t.Next(now).After(now) {
		return Contact{}, false
	}
	for i := range t.buckets {
		for _, e := range t.buckets[i].nodes {
			if !e.checked && e.due.Equal(t.next) {
				e.checked, t.next = true, time.Time{}
				return e.Contact, true
			}
		}
	}
	t.next = time.Time{}
	return Contact{}, false
}

const capacity = (256 - nearest + 1) * BucketSize

// A selection chooses the nodes that are nearest to a target.
type selection struct {
	all      [capacity]scored
	n        int
	networks [BucketSize]network // of the chosen nodes; after BucketSize nodes there is no limit any more
	picked   int
	inbound  bool // without a filter: whether to choose among the nodes that only contacted us
}

// A scored is an entry with the first 64 bits of its distance from the target.
type scored struct {
	distance uint64
	*entry
}

func (c *selection) take(b *bucket, target uint64, filter func(*Contact) bool) {
	for _, e := range b.nodes {
		if (filter == nil && c.inbound != e.reported) || (filter != nil && e.trust > 0 && filter(&e.Contact)) {
			c.all[c.n] = scored{binary.BigEndian.Uint64(e.ID[:]) ^ target, e}
			c.n++
		}
	}
}

// Closest appends up to n nodes to dst, the nearest to the target first. They are for other nodes,
// so it chooses only live nodes that filter accepts, and at most 2 of one network.
func (t *Table) Closest(dst []Contact, target node.ID, n int, filter func(*Contact) bool) []Contact {
	return t.closest(dst, target, n, filter, false)
}

// ClosestToAsk is like Closest, but for our own requests: it includes nodes that have not answered
// yet. With inbound set it returns only nodes that have contacted us and that no other node has
// reported: a last resort, because an attacker can create any number of them.
func (t *Table) ClosestToAsk(dst []Contact, target node.ID, n int, inbound bool) []Contact {
	return t.closest(dst, target, n, nil, inbound)
}

// closest searches the bucket at the distance of the target first, then the nearer buckets
// together, and then the farther ones in order. No node in a later step can be nearer to the target
// than one in an earlier step.
func (t *Table) closest(dst []Contact, target node.ID, n int, filter func(*Contact) bool, inbound bool) []Contact {
	c := selection{inbound: inbound}
	here := max(Distance(t.self, target)-nearest, 0)
	dst, n = c.pick(dst, target, n, filter, t.buckets[here:here+1])
	dst, n = c.pick(dst, target, n, filter, t.buckets[:here])
	for i := here + 1; i < len(t.buckets) && n > 0; i++ {
		dst, n = c.pick(dst, target, n, filter, t.buckets[i:i+1])
	}
	return dst
}

// pick appends the nearest nodes of some buckets and returns how many are still missing.
func (c *selection) pick(dst []Contact, target node.ID, n int, filter func(*Contact) bool, from []bucket) ([]Contact, int) {
	if n == 0 {
		return dst, 0
	}
	c.n = 0
	first := binary.BigEndian.Uint64(target[:])
	for i := range from {
		c.take(&from[i], first, filter)
	}
	found := c.all[:c.n]
	slices.SortFunc(found, func(a, b scored) int {
		switch {
		case a.distance < b.distance || (a.distance == b.distance && nearer(&target, &a.ID, &b.ID)):
			return -1
		}
		return 1
	})
	for _, e := range found {
		if n == 0 {
			break
		}
		if c.allowNetwork(e.network) {
			dst = append(dst, e.Contact)
			n--
		}
	}
	return dst, n
}

// allowNetwork reports whether another node of a network may be chosen, and counts it.
func (c *selection) allowNetwork(n network) bool {
	if n == 0 || c.picked == len(c.networks) {
		return true
	}
	count := 0
	for _, m := range c.networks[:c.picked] {
		if m == n {
			count++
		}
	}
	if count >= perBucket {
		return false
	}
	c.networks[c.picked] = n
	c.picked++
	return true
}

// At appends up to n live nodes at this distance to dst, in no particular order. The result is
// meant for other nodes, like that of Closest.
func (t *Table) At(dst []Contact, distance, n int, filter func(*Contact) bool) []Contact {
	if distance < 1 || distance > 256 {
		return dst
	}
	nodes := t.buckets[max(distance-nearest, 0)].nodes
	for i, from := 0, t.rand.IntN(len(nodes)+1); i < len(nodes) && n > 0; i++ {
		e := nodes[(from+i)%len(nodes)]
		if e.trust > 0 && Distance(t.self, e.ID) == distance && filter(&e.Contact) {
			dst = append(dst, e.Contact)
			n--
		}
	}
	return dst
}

// A State is a node in the table.
type State struct {
	Contact
	// Distance is the distance from our ID in bits.
	Distance int
	// Live means that the node has answered from its address, and Steady that it has done so
	// several times over some minutes.
	Live, Steady bool
	// Spare means that the node waits for a place in a bucket.
	Spare bool
}

// All returns all nodes, the nearest first.
func (t *Table) All() []State {
	var all []State
	for i := range t.buckets {
		b := &t.buckets[i]
		for j, e := range slices.Concat(b.nodes, b.spares) {
			all = append(all, State{e.Contact, Distance(t.self, e.ID), e.trust > 0, e.trust == maxTrust, j >= len(b.nodes)})
		}
	}
	return all
}

// Len returns the number of nodes in the buckets, and of those that have answered.
func (t *Table) Len() (nodes, live int) {
	for i := range t.buckets {
		for _, e := range t.buckets[i].nodes {
			nodes++
			if e.trust > 0 {
				live++
			}
		}
	}
	return nodes, live
}

// Sparsest returns the distance at which we have found the fewest nodes, among the four largest,
// which contain 15/16 of all nodes. enough is true if even that bucket is half full.
func (t *Table) Sparsest() (distance int, enough bool) {
	fewest := BucketSize + 1
	for d := 256; d > 252; d-- {
		n := 0
		for _, e := range t.buckets[d-nearest].nodes {
			if e.reported {
				n++
			}
		}
		if n < fewest {
			distance, fewest = d, n
		}
	}
	return distance, fewest >= BucketSize/2
}

// CountFound returns the number of live nodes in the buckets that other nodes have reported.
func (t *Table) CountFound() (n int) {
	for i := range t.buckets {
		for _, e := range t.buckets[i].nodes {
			if e.trust > 0 && e.reported {
				n++
			}
		}
	}
	return n
}
