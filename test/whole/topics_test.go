//go:build !nosecp256k1

package whole

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"kith/internal/tier"
	"kith/node"
	"kith/topic"
)

// A topicWorkload publishes on the topics of one root. Its receiver subscribes, and so do some other members.
type topicWorkload struct {
	workloadEnds
	root   string
	topics int

	mu        sync.Mutex // protects the fields below, and the readers
	published map[topicStream][]*topicPost
	refs      map[*process]node.Ref // of the publishers, as far as they are known
	readers   []*topicReader        // that stay until the end
}

type topicStream struct {
	publisher *process
	topic     string
}

// A topicPost is the record of a publication.
type topicPost struct {
	topicStream
	id    uint64
	index int // in its stream
	size  int
	at    time.Duration
}

func newTopicWorkload(e workloadEnds, topics int) *topicWorkload {
	return &topicWorkload{
		workloadEnds: e, root: fmt.Sprint("t", e.lastID.Add(1)), topics: topics,
		published: make(map[topicStream][]*topicPost), refs: make(map[*process]node.Ref),
	}
}

func (l *topicWorkload) run(p *process, r *rand.Rand) {
	if !l.plan.reaches(l.from.index, p.member.index) {
		return
	}
	subscribes := p.member == l.to || r.IntN(3) == 0
	if subscribes && r.IntN(4) > 0 {
		go l.subscribe(p, notYet)
	}
	if subscribes && r.IntN(2) == 0 {
		go l.comeAndGo(p, forkRand(r))
	}
	for p.member == l.from && p.pace(r) {
		for range drawOne(r, 1, 1, 1, 8) {
			l.publish(p, r.IntN(l.topics), min(drawSize(r), 100<<10))
		}
		if r.IntN(8) == 0 {
			l.flush(p)
		}
	}
}

func (l *topicWorkload) comeAndGo(p *process, r *rand.Rand) {
	for p.pace(r) {
		l.subscribe(p, drawMillis(r, 10, 100, 2000))
	}
}

// A newcomerWorkload subscribes in the middle of a quick series of messages that has no other reader.
type newcomerWorkload struct{ *topicWorkload }

func (l newcomerWorkload) run(p *process, r *rand.Rand) {
	const period, messages, interval = 2 * time.Second, 8, 4 * time.Millisecond
	if p.member == l.to {
		// A second topic of the root keeps the publisher in contact, so that it learns of subscriptions at once.
		if other, err := p.program.Topics().Subscribe(l.root + ".other"); err == nil {
			defer other.Close()
		}
	}
	for p.pause(period - l.now()%period) {
		if p.member == l.to {
			time.AfterFunc(drawBelow(r, messages*interval), func() { l.subscribe(p, period/2) })
		}
		for i := 0; p.member == l.from && i < messages && p.pause(interval); i++ {
			l.publish(p, 0, 10)
		}
	}
}

const publishTimeout = 3 * time.Second

func (l *topicWorkload) publish(p *process, number, size int) {
	s := topicStream{p, fmt.Sprint(l.root, ".", number)}
	l.mu.Lock()
	post := &topicPost{topicStream: s, id: l.lastID.Add(1), index: len(l.published[s]), size: size, at: l.now()}
	l.mu.Unlock()
	l.operations.Store(post.id, post)
	data := payloadOf(post.id, size)
	err := l.within(publishTimeout, "Publish", func(ctx context.Context) error {
		return p.program.Topics().Publish(ctx, s.topic, data)
	})
	clear(data)
	l.trace("%v publishes message %d of %s: %v", p, post.index, s.topic, err)
	if p.isHealthy() {
		l.require("Publish", err)
	}
	if err == nil {
		l.record(post)
	}
}

func (l *topicWorkload) record(post *topicPost) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.published[post.topicStream] = append(l.published[post.topicStream], post)
	if p := post.publisher; p.node != nil && p.isHealthy() {
		l.refs[p] = p.node.ID()
	}
}

func (l *topicWorkload) flush(p *process) {
	began := l.now()
	err := l.within(publishTimeout, "Flush", p.program.Topics().Flush)
	if l.faultless() && began > joinTime && l.plan.isCluster() { // in an open network, it fails without a subscriber
		l.require("Flush", err)
	}
}

// A topicReader checks what one subscription yields.
type topicReader struct {
	*topicWorkload
	process     *process
	since       time.Duration
	positions   map[positionKey]readPosition
	unknownGaps map[node.Ref]int // by publisher, because such a gap may stand for several topics
}

type positionKey struct {
	publisher node.Ref
	topic     string
}

type readPosition struct {
	next        int // the index after the last message; 0 before the first
	missed      int // what gaps have reported since then
	unknownGaps int // the publisher's count at the last message
}

// subscribe reads for a time, or with notYet until the process stops.
func (l *topicWorkload) subscribe(p *process, lasts time.Duration) {
	pattern := l.root + ".0"
	if l.topics > 1 {
		pattern = l.root + ".*"
	}
	sub, err := p.program.Topics().Subscribe(pattern)
	if err != nil {
		if p.isHealthy() {
			l.require("Subscribe", err)
		}
		return
	}
	defer sub.Close()
	r := &topicReader{l, p, l.now(), make(map[positionKey]readPosition), make(map[node.Ref]int)}
	if lasts == notYet {
		l.mu.Lock()
		l.readers = append(l.readers, r)
		l.mu.Unlock()
	}
	ctx, cancel := context.WithTimeout(context.Background(), lasts)
	defer cancel()
	for m, err := range sub.Messages(ctx) {
		if gap, ok := errors.AsType[*topic.GapError](err); ok {
			r.onGap(gap)
		} else if err == nil {
			r.onMessage(m.From, m.Topic, m.Data)
		}
		p.suffer(ctx, slowsReaders)
	}
}

func (r *topicReader) String() string {
	return fmt.Sprintf("subscriber at %v since %v", r.process, r.since)
}

func (r *topicReader) onGap(gap *topic.GapError) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.trace("%v: %v", r, gap)
	if r.faultless() {
		r.violation("gap without a fault", "%v: %v", r, gap)
	}
	if gap.Count == 0 {
		r.unknownGaps[gap.From]++
	}
	key := positionKey{gap.From, gap.Topic}
	position := r.positions[key]
	position.missed += int(gap.Count)
	r.positions[key] = position
}

func (r *topicReader) onMessage(from node.Ref, name string, data []byte) {
	post := operationOf[*topicPost](r.world, data)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.trace("%v receives message %d of %s from %v", r, post.index, name, post.publisher)
	r.refs[post.publisher] = from
	key := positionKey{from, name}
	switch position := r.positions[key]; {
	case name != post.topic || !bytes.Equal(data, payloadOf(post.id, post.size)):
		r.violation("wrong publication", "%v: message %d of %s", r, post.index, name)
	case position.next > 0 && post.index < position.next+position.missed:
		r.violation("publication is repeated or was reported as lost", "%v: message %d of %s at %+v", r, post.index, name, position)
	default:
		r.checkUpTo(post.topicStream, post.index)
	}
	r.positions[key] = readPosition{next: post.index + 1, unknownGaps: r.unknownGaps[from]}
}

// checkUpTo verifies that each message before an index was delivered, was reported, or is older than the subscription.
func (r *topicReader) checkUpTo(s topicStream, index int) {
	from := r.refs[s.publisher]
	position, lost := r.positions[positionKey{from, s.topic}], 0
	for _, post := range r.published[s][min(position.next, index):index] {
		if post.at > r.since && !r.ignoredGap(post) {
			lost++
		}
	}
	if lost > position.missed && r.unknownGaps[from] == position.unknownGaps {
		r.violation("publications are lost silently", "%v: %d before message %d of %s from %v", r, lost, index, s.topic, s.publisher)
	}
}

// ignoredGap reports whether the reader's own access rule has excluded the publisher after a message had left the log.
// A node accepts no gaps from such a publisher either.
func (r *topicReader) ignoredGap(post *topicPost) bool {
	expired := post.at + time.Minute
	return expired < r.now() && r.happened(expired, r.now(), func(e *worldEvent) bool {
		return e.has(denies) && e.target == r.process && e.other.member != post.publisher.member
	})
}

func (l *topicWorkload) check() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.readers {
		for s, posts := range l.published {
			switch {
			case !r.process.isHealthy() || !r.mustReachEnd(s):
			case tier.ProcessKeys(l.t) != "" && !l.faultless() && !s.publisher.isHealthy():
				l.lateChecks.Go(func() { r.checkAfterVerdict(s) })
			default:
				r.checkUpTo(s, len(posts))
			}
		}
	}
}

// checkAfterVerdict checks a stream whose publisher has returned with another ID. Its gap comes a minute after the
// verdict, which can take 45 s.
func (r *topicReader) checkAfterVerdict(s topicStream) {
	time.Sleep(time.Minute) // more than 45 s have passed since the last fault
	r.mu.Lock()
	defer r.mu.Unlock()
	r.checkUpTo(s, len(r.published[s]))
}

// mustReachEnd reports whether the reader must know of the last messages of a stream. After a fault, a publisher may
// have stopped before it had reached the reader, and only a cluster reports that a publisher has failed.
func (r *topicReader) mustReachEnd(s topicStream) bool {
	reached := r.positions[positionKey{r.refs[s.publisher], s.topic}].next > 0
	return (r.faultless() && (reached || !r.stopsUnaware(s.publisher))) || s.publisher.isHealthy() || (reached && r.plan.isCluster())
}

// stopsUnaware reports whether a publisher was told to stop before it must have learned of the subscription.
func (r *topicReader) stopsUnaware(publisher *process) bool {
	return r.happened(0, r.since+joinTime, func(e *worldEvent) bool { return e.has(restarts) && e.target == publisher })
}
