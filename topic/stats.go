package topic

import (
	"cmp"
	"container/list"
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
	// Root is one of the first 64 roots that the node has seen, or "*" for all later ones.
	Root string
	Counters
	// Buffered is the memory of the logs in bytes.
	Buffered int64
}

// A Summary describes a node that may have very many topics.
type Summary struct {
	// Topics are sorted by name, and MoreTopics is the number of those that were left out.
	Topics     []Stats
	MoreTopics int
	// Streams is the number of streams. From StreamLimit on, the node declines those of other nodes.
	Streams, StreamLimit int
}

// Stats returns the topics of this node, sorted by name. It omits those that have no subscription here and
// no message in the last ten minutes, and most of those whose streams have been closed.
func (h *Hub) Stats() []Stats { return h.Summary(math.MaxInt).Topics }

// Summary is like Stats, but its cost does not depend on the number of topics. It has the n topics that were used
// last, and besides them up to 100 with a loss in the last five minutes. Use it for periodic monitoring.
func (h *Hub) Summary(n int) Summary {
	h.lock()
	s := h.m.summary(n, h.now())
	h.mu.Unlock()
	slices.SortFunc(s.Topics, func(a, b Stats) int { return cmp.Compare(a.Topic, b.Topic) })
	return s
}

// TopicStats is like Stats for one topic. It reports whether the node knows the topic.
func (h *Hub) TopicStats(topic string) (Stats, bool) {
	h.lock()
	defer h.mu.Unlock()
	if t := h.m.topics[topic]; t != nil {
		return h.m.describe(t, h.now()), true
	}
	return Stats{}, false
}

// Totals returns the sums for each root, sorted by name. They suit metrics, because their number is
// limited and they never decrease.
func (h *Hub) Totals() []Total {
	h.lock()
	defer h.mu.Unlock()
	var all []Total
	for _, total := range h.m.totals {
		all = append(all, *total)
	}
	slices.SortFunc(all, func(a, b Total) int { return cmp.Compare(a.Root, b.Root) })
	return all
}

const (
	maxSpare   = 64
	maxLossy   = 100
	lossMemory = 5 * time.Minute
	rateWindow = 10 * time.Second
	rateStep   = rateWindow / 100 // the rate is at most 1 % too low, and most messages need no math.Exp
)

type statistics struct {
	topics map[string]*topicState
	totals map[string]*Total // by root
	recent list.List         // of *topicState, the last used first

	// These keep topics that have no stream.
	spare []*topicState // the latest that have lost their last stream
	lossy []*topicState // those with a recent loss
}

// A topicState has the streams and the counters of a topic.
type topicState struct {
	Counters
	name         string
	total        *Total
	streams      map[*stream]struct{}
	element      *list.Element // in recent
	spare, lossy bool          // whether it is in these lists
	rate         float64       // at usedAt
	usedAt       time.Duration // of the last message, to within rateStep
	loser        *peer
	lossReason   Reason
	lossAt       time.Duration
}

// topic returns the state of a topic. The caller must add a stream or a loss.
func (m *machine) topic(name string, now time.Duration) *topicState {
	if t := m.topics[name]; t != nil {
		return t
	}
	root := rootOf(name)
	if isWildcard(root) || (m.totals[root] == nil && len(m.totals) >= maxRoots) {
		root = "*"
	}
	if m.totals[root] == nil {
		m.totals[root] = &Total{Root: root}
	}
	t := &topicState{name: name, total: m.totals[root], streams: map[*stream]struct{}{}, usedAt: now}
	t.element = m.recent.PushFront(t)
	m.topics[name] = t
	return t
}

func (m *machine) forgetIfUnused(t *topicState) {
	if len(t.streams) == 0 && !t.spare && !t.lossy {
		m.recent.Remove(t.element)
		delete(m.topics, t.name)
	}
}

// keepSpare keeps the counters of a topic for a while after its last stream.
func (m *machine) keepSpare(t *topicState) {
	if len(t.streams) > 0 || t.spare {
		return
	}
	if len(m.spare) == maxSpare {
		m.dropSpare()
	}
	t.spare = true
	m.spare = append(m.spare, t)
}

func (m *machine) dropSpare() {
	t := m.spare[0]
	m.spare = slices.Delete(m.spare, 0, 1)
	t.spare = false
	m.forgetIfUnused(t)
}

// count applies a change to the counters of the topic and to those of its root.
func (t *topicState) count(change func(*Counters)) {
	change(&t.Counters)
	change(&t.total.Counters)
}

func (m *machine) noteUse(t *topicState, messages uint64, now time.Duration) {
	if now-t.usedAt >= rateStep {
		t.rate, t.usedAt = t.rateAt(now), now
		m.recent.MoveToFront(t.element)
	}
	t.rate += float64(messages) / rateWindow.Seconds()
}

func (t *topicState) rateAt(now time.Duration) float64 {
	return t.rate * math.Exp(-float64(now-t.usedAt)/float64(rateWindow))
}

// noteLoss replaces only the newest of too many losses, so that a report about the others stays the same.
func (m *machine) noteLoss(t *topicState, reader *peer, why Reason, now time.Duration) {
	if reader.light { // it may be offline, and reports its gap itself
		return
	}
	t.loser, t.lossReason, t.lossAt = reader, why, now
	if t.lossy {
		return
	}
	if len(m.lossy) == maxLossy {
		m.dropLossy(maxLossy - 1)
	}
	t.lossy = true
	m.lossy = append(m.lossy, t)
}

func (m *machine) dropLossy(i int) {
	t := m.lossy[i]
	m.lossy = slices.Delete(m.lossy, i, i+1)
	t.lossy = false
	m.forgetIfUnused(t)
}

func (m *machine) readerOf(c *cursor) *peer {
	if c.sub != nil {
		return &m.self
	}
	return c.sendStream.link.peer
}

func (m *machine) sweepTopics(now time.Duration) {
	for len(m.spare) > 0 && (len(m.spare[0].streams) > 0 || now-m.spare[0].usedAt > restAfter) {
		m.dropSpare()
	}
	for i, v := range slices.Backward(m.lossy) {
		if now-v.lossAt > lossMemory {
			m.dropLossy(i)
		}
	}
}

func (m *machine) summary(n int, now time.Duration) Summary {
	chosen := slices.Clone(m.lossy)
	for e := m.recent.Front(); e != nil && len(chosen)-len(m.lossy) < n; e = e.Next() {
		if t := e.Value.(*topicState); !t.lossy {
			chosen = append(chosen, t)
		}
	}
	s := Summary{MoreTopics: len(m.topics) - len(chosen), Streams: len(m.numbered), StreamLimit: maxWithOthers}
	shown := map[string]bool{}
	for _, t := range chosen {
		for subs := range m.subs.matching(t.name) {
			shown[subs[0].pattern] = true
		}
		if st := m.describe(t, now); st.Subscriptions > 0 || now-t.usedAt <= restAfter {
			s.Topics = append(s.Topics, st)
		}
	}
	if s.MoreTopics > 0 { // the other patterns may match those
		return s
	}
	s.MoreTopics = len(m.subs.values) - len(shown)
	for pattern, subs := range m.subs.values {
		if len(s.Topics) >= n {
			break
		}
		if !shown[pattern] {
			s.Topics = append(s.Topics, Stats{Topic: pattern, Subscriptions: len(subs)})
			s.MoreTopics--
		}
	}
	return s
}

func (m *machine) describe(t *topicState, now time.Duration) Stats {
	st := Stats{Topic: t.name, Counters: t.Counters, Rate: t.rateAt(now)}
	if isWildcard(t.name) { // it has the gaps of tombstones
		st.Subscriptions = len(m.subs.values[t.name])
	} else {
		for subs := range m.subs.matching(t.name) {
			st.Subscriptions += len(subs)
		}
	}
	if t.loser != nil {
		st.LastLoss = Loss{m.born.Add(t.lossAt), t.loser.name, t.loser == &m.self, t.lossReason}
	}
	m.describeStreams(t, &st, now)
	return st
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
