package topic

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"
)

// Flush waits until the messages published before the call have been acknowledged: in a cluster by the
// nodes of all known living subscribers, in an open network by one neighbour. It waits for the node to
// join its cluster. If ctx is cancelled or the Hub is closed first, the error is a *FlushError. After Close it is
// ErrClosed.
func (h *Hub) Flush(ctx context.Context) error { return h.flush(ctx, "*") }

// FlushTopic is like Flush for one topic.
func (h *Hub) FlushTopic(ctx context.Context, topic string) error {
	if err := CheckTopic(topic); err != nil {
		return fmt.Errorf("topic: flush: %w", err)
	}
	return h.flush(ctx, topic)
}

func (h *Hub) flush(ctx context.Context, pattern string) error {
	h.lock()
	targets, closed := h.m.flushTargets(pattern), h.ctx.Err() != nil
	h.mu.Unlock()
	if closed {
		return ErrClosed
	}
	return h.await(ctx, targets)
}

// await waits until all targets are confirmed.
func (h *Hub) await(ctx context.Context, targets []flushTarget) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	for h.ctx.Err() == nil {
		for len(targets) > 0 && h.m.isConfirmed(targets[0]) {
			targets = targets[1:]
		}
		if len(targets) == 0 || ctx.Err() != nil {
			return h.m.flushError(targets, ctx.Err())
		}
		h.waitLocked(ctx, nil)
	}
	// The streams have been removed, but Close has waited for them too.
	if failed, ok := errors.AsType[*FlushError](h.closeErr); ok {
		return &FlushError{failed.Subscribers, ErrClosed}
	}
	return nil
}

// A flushTarget is a position of a stream of this node, and when it was reached.
type flushTarget struct {
	stream   *stream
	position uint64
	at       time.Duration
}

func (s *stream) flushTarget() flushTarget { return flushTarget{s, s.next, s.last} }

// flushTargets asks for the acknowledgement of the streams that match a pattern. In an open network it omits
// those whose messages have expired, because no neighbour can get them any more.
func (m *machine) flushTargets(pattern string) (targets []flushTarget) {
	for _, s := range m.streamsOf(pattern) {
		if s.own && (!m.open || len(s.entries) > 0) {
			s.probe()
			targets = append(targets, s.flushTarget())
		}
	}
	return targets
}

// finalTarget counts the end of a stream as one more position, which only a stop confirms.
func (m *machine) finalTarget(s *stream) flushTarget {
	if m.ended != 0 {
		return flushTarget{s, s.next + 1, m.ended}
	}
	return s.flushTarget()
}

// end closes the streams of this node in a cluster.
func (m *machine) end(now time.Duration) (targets []flushTarget) {
	m.ended = now
	m.planAgain(now)
	for _, s := range m.own {
		s.scheduleSendStreams()
		targets = append(targets, m.finalTarget(s))
	}
	return targets
}

// probe asks for acknowledgements. They are not sent for each batch, which would double the frames.
func (s *stream) probe() {
	if s.flushTo < s.next {
		s.flushTo = s.next
		s.scheduleSendStreams()
	}
}

func (m *machine) isConfirmed(target flushTarget) bool {
	if m.open {
		return target.stream.acked >= target.position
	}
	return m.joined && isEmpty(m.unconfirmed(target))
}

func (m *machine) unconfirmed(target flushTarget) iter.Seq[*peer] {
	return m.lacking(target.stream, target.at, func(o *sendStream) bool { return o.hasConfirmed(target.position) })
}

// lacking yields the living members that may subscribe to a stream and have no sendStream for which ok is true.
// One without a session counts unless it has confirmed everything after the given time.
func (m *machine) lacking(s *stream, since time.Duration, ok func(*sendStream) bool) iter.Seq[*peer] {
	return func(yield func(*peer) bool) {
		root := rootOf(s.name)
		for _, p := range m.peers {
			lacks := p.alive && p.confirmedAt <= since && p.hasRoot(root)
			for _, l := range p.links {
				o := l.sendStream(s)
				if o == nil && l.isSynced() || o != nil && ok(o) {
					lacks = false
					break
				}
				lacks = lacks || o != nil && (p.alive || !p.listed) // a session can precede the record
			}
			if lacks && !yield(p) {
				return
			}
		}
	}
}

func isEmpty[T any](seq iter.Seq[T]) bool {
	for range seq {
		return false
	}
	return true
}

// flushError returns nil if all targets are confirmed.
func (m *machine) flushError(targets []flushTarget, cause error) error {
	names, failed := map[string]bool{}, false
	for _, target := range targets {
		failed = failed || !m.isConfirmed(target)
		for p := range m.unconfirmed(target) {
			names[p.name] = true
		}
	}
	if !failed {
		return nil
	}
	return &FlushError{slices.Sorted(maps.Keys(names)), cause}
}
