//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
)

// A position is what a subscriber has received of the stream of one publisher.
type position struct {
	next    uint64 // the first message that is neither delivered nor covered by a gap
	exact   bool   // a message has arrived. The first one may be from before the subscription
	unknown bool   // a gap of unknown size has followed the last message
}

func (p *position) message(seq uint64) error {
	switch {
	case seq < p.next && p.exact:
		return violation("message %d is duplicated or out of order, want %d", seq, p.next)
	case seq > p.next && !p.unknown:
		return violation("messages %d to %d are missing without a gap", p.next, seq-1)
	}
	*p = position{next: seq + 1, exact: true}
	return nil
}

// gap records the loss of count messages, or of an unknown number if count is 0.
func (p *position) gap(count uint64) {
	p.next += count
	p.unknown = p.unknown || count == 0
}

// covers reports whether all messages up to last are delivered or reported as lost.
func (p *position) covers(last uint64) bool { return p.next > last || p.unknown }

// An inbox has the positions of one subscription.
type inbox struct {
	mu        sync.Mutex
	positions map[*generation]*position
}

// at returns the position in the stream of a publisher. The caller holds mu.
func (in *inbox) at(publisher *generation) *position {
	if in.positions[publisher] == nil {
		in.positions[publisher] = &position{next: 1} // it has started after the subscription
	}
	return in.positions[publisher]
}

// publish publishes on the topic of the member. The stream of the records is the number of the generation.
func (s *soak) publish(g *generation) {
	for seq := uint64(1); rest(g.sending, publishPause); seq++ {
		if _, err := g.do("POST", "publish?topic=soak."+g.member.name, s.newRecord(g.number, seq, false).encoded); err != nil {
			if !g.retired.Load() {
				s.fail("%v cannot publish: %v", g, err)
			}
			return
		}
		g.published.Store(seq)
	}
}

// subscribe subscribes to the topics of all members, and checks their messages until the node exits.
func (s *soak) subscribe(g *generation) error {
	body, err := g.open(context.Background(), "GET", "subscribe?topic=soak.*", nil, nil)
	if err != nil {
		return err
	}
	g.inbox.positions = map[*generation]*position{}
	for _, m := range s.members {
		if p := m.current; p != nil && p.published.Load() > 0 { // one more may be on its way to the log
			g.inbox.positions[p] = &position{next: p.published.Load() + 2}
		}
	}
	go s.follow(g, body, s.receive)
	return nil
}

// A receiver checks a message or a gap that has arrived at g.
type receiver func(g, publisher *generation, p publication) error

func (s *soak) follow(g *generation, body io.ReadCloser, receive receiver) {
	defer body.Close()
	if err := s.readPublications(g, body, receive); errors.Is(err, errViolation) || !g.retired.Load() {
		s.fail("subscription of %v: %v", g, err)
	}
}

// A publication is a line of "kith sub -o json". The checksum makes Text rare, but not impossible.
type publication struct {
	Topic, From, Text string
	Seq               uint64
	Base64            []byte
	Gap               *struct {
		Count  uint64
		Reason string
	}
	Error *nodeError
}

func (s *soak) readPublications(g *generation, body io.Reader, receive receiver) error {
	for lines := json.NewDecoder(body); ; {
		var p publication
		if err := lines.Decode(&p); err != nil {
			return err
		}
		if p.Error != nil {
			return p.Error
		}
		s.mu.Lock()
		all := s.generations
		i := slices.IndexFunc(all, func(g *generation) bool { return g.ref == p.From })
		s.mu.Unlock()
		if i < 0 {
			return violation("%s does not publish on %s", p.From, p.Topic)
		}
		if err := receive(g, all[i], p); err != nil {
			return fmt.Errorf("stream of %v: %w", all[i], err)
		}
	}
}

func (s *soak) receive(g, publisher *generation, p publication) error {
	if p.Topic != "soak."+publisher.member.name {
		return violation("it does not publish on %s: %+v", p.Topic, p.Gap)
	}
	g.inbox.mu.Lock()
	defer g.inbox.mu.Unlock()
	at := g.inbox.at(publisher)
	if p.Gap != nil {
		s.journal.Printf("  gap at %v in the stream of %v, from message %d: %+v", g, publisher, at.next, *p.Gap)
		s.count("topics: gaps with the reason "+p.Gap.Reason, 1)
		s.count("topics: messages in gaps of known size", int(p.Gap.Count))
		at.gap(p.Gap.Count)
		return nil
	}
	r, err := parseRecord(append(p.Base64, p.Text...))
	if err != nil {
		return err
	}
	if r.Stream != publisher.number || r.Seq != p.Seq {
		return violation("message %d contains %+v", p.Seq, r.header)
	}
	s.verified(flow{topics, publisher.member.name, g.member.name}, r)
	return at.message(r.Seq)
}

// missingMessages returns an error for each stream whose end a running subscriber has neither received nor seen
// in a gap. That includes the streams of publishers that were killed or revoked.
func (s *soak) missingMessages() (err error) {
	for _, m := range s.members {
		in := &m.current.inbox
		in.mu.Lock()
		for publisher, at := range in.positions {
			if last := publisher.published.Load(); !at.covers(last) {
				err = errors.Join(err, fmt.Errorf("%v lacks messages %d to %d of %v", m.current, at.next, last, publisher))
			}
		}
		in.mu.Unlock()
	}
	return err
}
