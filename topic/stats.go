package topic

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// A Volume is a number of messages and the size of their data.
type Volume struct{ Messages, Bytes uint64 }

func (v Volume) plus(w Volume) Volume { return Volume{v.Messages + w.Messages, v.Bytes + w.Bytes} }

func (v *Volume) add(messages uint64, bytes int) { *v = v.plus(Volume{messages, uint64(bytes)}) }

// Counters only increase.
type Counters struct {
	// Published counts the calls of Publish, and Received the messages from other nodes that have
	// entered a log. Sent counts one copy for each node to which a message was sent.
	Published, Received, Sent Volume
	// Duplicates is the number of received messages that the node had already.
	Duplicates uint64
	// Gaps is the number of gaps that the subscriptions of this node have reported. Lost is the sum of
	// their Count, indexed by Reason.
	Gaps uint64
	Lost [NotAllowed + 1]uint64
	// Waited is the time that Publish has waited for slow readers.
	Waited time.Duration
}

func (c *Counters) add(d *Counters) {
	c.Published, c.Received, c.Sent = c.Published.plus(d.Published), c.Received.plus(d.Received), c.Sent.plus(d.Sent)
	for why, n := range d.Lost {
		c.Lost[why] += n
	}
	c.Duplicates += d.Duplicates
	c.Gaps += d.Gaps
	c.Waited += d.Waited
}

// Stats describe a topic on this node.
type Stats struct {
	// Topic is the name of the topic, or the pattern of subscriptions that match no known topic.
	Topic string
	// Counters begin when the node sees the topic. The node forgets a topic that is no longer used.
	Counters
	// Rate is the number of published and received messages per second, averaged over about 10 seconds.
	Rate float64
	// Publishers is the number of streams, with that of this node.
	Publishers int
	// Subscriptions is the number of those on this node, and Subscribers the number of other nodes that
	// follow this one.
	Subscriptions, Subscribers int
	// Buffered is the memory of the logs in bytes.
	Buffered int64
	// Slowest is the name of the node whose reader is furthest behind, which may be this node, and
	// Behind the number of messages that it has not read or acknowledged. They are zero if none is behind.
	Slowest string
	Behind  uint64
	// LastLoss is the most recent loss, or zero.
	LastLoss Loss
}

// A Loss records that a reader has lost messages: a subscription of this node, or a node that
// follows this one too slowly.
type Loss struct {
	Time time.Time
	// Subscriber is the name of the reader's node, and Local reports whether that is this node.
	Subscriber string
	Local      bool
	Reason     Reason
}

// A Total is the sum of all topics with one root, including those that the node has forgotten.
type Total struct {
	// Root is one of the first MaxRoots roots that the node has seen, or "*" for all later ones.
	Root string
	Counters
	// Buffered is the memory of the logs in bytes.
	Buffered int64
}

// Stats returns the topics of this node, sorted by name. It omits those that have no subscription here and
// no message in the last ten minutes.
func (h *Hub) Stats() []Stats {
	h.lock()
	list := h.m.stats(h.now())
	h.mu.Unlock()
	slices.SortFunc(list, func(a, b Stats) int { return cmp.Compare(a.Topic, b.Topic) })
	return list
}

// Totals returns the sums for each root, sorted by name. They suit metrics, because their number is
// limited and they never decrease.
func (h *Hub) Totals() []Total {
	h.lock()
	defer h.mu.Unlock()
	var list []Total
	for root, c := range h.m.totals {
		list = append(list, Total{Root: root, Counters: *c})
	}
	slices.SortFunc(list, func(a, b Total) int { return cmp.Compare(a.Root, b.Root) })
	for _, t := range h.m.topics {
		i, _ := slices.BinarySearchFunc(list, t.root, func(a Total, root string) int { return cmp.Compare(a.Root, root) })
		list[i].add(&t.Counters)
		for s := range t.streams {
			list[i].Buffered += s.bytes
		}
	}
	return list
}

// A topicState has the streams and the counters of a topic.
type topicState struct {
	Counters
	name, root string // root is the key in machine.totals
	streams    map[*stream]struct{}
	rate       float64
	counted    uint64        // the messages that rate includes
	usedAt     time.Duration // when counted has last changed
	loser      *peer
	lossReason Reason
	lossAt     time.Duration
}

func (m *machine) topic(name string, now time.Duration) *topicState {
	if m.topics[name] == nil {
		root := rootOf(name)
		if m.totals[root] == nil && len(m.totals) >= MaxRoots {
			root = "*"
		}
		m.totals[root] = cmp.Or(m.totals[root], new(Counters))
		m.topics[name] = &topicState{name: name, root: root, streams: map[*stream]struct{}{}, usedAt: now}
	}
	return m.topics[name]
}

func (m *machine) forgetTopic(t *topicState) {
	m.totals[t.root].add(&t.Counters)
	delete(m.topics, t.name)
}

func (t *topicState) noteLoss(reader *peer, why Reason, now time.Duration) {
	t.loser, t.lossReason, t.lossAt = reader, why, now
}

func (t *topicState) messages() uint64 { return t.Published.Messages + t.Received.Messages }

func (t *topicState) isUnused(now time.Duration) bool {
	return now-t.usedAt > restAfter && t.counted == t.messages()
}

func (m *machine) readerOf(c *cursor) *peer {
	if c.sub != nil {
		return &m.self
	}
	return c.sendStream.link.peer
}

func (m *machine) sweepTopics(now time.Duration) {
	elapsed := (now - m.sweptAt).Seconds()
	weight := 1 - math.Exp(-elapsed/10)
	for _, t := range m.topics {
		t.rate += weight * (float64(t.messages()-t.counted)/elapsed - t.rate)
		if t.counted != t.messages() {
			t.counted, t.usedAt = t.messages(), now
		}
		if len(t.streams) == 0 && t.isUnused(now) {
			m.forgetTopic(t)
		}
	}
}

func (m *machine) stats(now time.Duration) (list []Stats) {
	shown := map[string]bool{}
	for _, t := range m.topics {
		st := Stats{Topic: t.name, Counters: t.Counters, Rate: t.rate}
		for subs := range m.subs.matching(t.name) {
			st.Subscriptions += len(subs)
			shown[subs[0].pattern] = true
		}
		if t.loser != nil {
			st.LastLoss = Loss{m.born.Add(t.lossAt), t.loser.name, t.loser == &m.self, t.lossReason}
		}
		if st.Subscriptions > 0 || !t.isUnused(now) {
			m.describeStreams(t, &st, now)
			list = append(list, st)
		}
	}
	for pattern, subs := range m.subs.values {
		if !shown[pattern] {
			list = append(list, Stats{Topic: pattern, Subscriptions: len(subs)})
		}
	}
	return list
}

func (m *machine) describeStreams(t *topicState, st *Stats, now time.Duration) {
	followers := map[*peer]bool{}
	for s := range t.streams {
		if s.next != 0 && !s.finished {
			st.Publishers++
		}
		st.Buffered += s.bytes
		for _, c := range s.readers {
			position := c.next
			if o := c.sendStream; o != nil {
				followers[o.link.peer] = true
				if o.acked < o.probed && now-o.probedAt >= hold { // what was sent has not arrived
					position = max(o.acked, o.began)
				}
			}
			if position < s.next && s.next-position > st.Behind {
				st.Slowest, st.Behind = m.readerOf(c).name, s.next-position
			}
		}
	}
	st.Subscribers = len(followers)
}
