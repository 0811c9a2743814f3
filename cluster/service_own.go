package cluster

import (
	"context"
	"hash/maphash"
	"slices"

	"kith/gossip"
	"kith/port"
)

// OwnService returns a Service for the one-way messages of one of the programs that share a node. It has clients of its
// own, so it reports the losses of that program and of no other. The node's Service of that name counts its calls.
// It continues the order of an earlier one with the same seed.
func (*nodeInternals) OwnService(n *Node, name string, seed maphash.Seed) (s *Service, release func()) {
	s = newService(n, name)
	s.seed = seed
	s.shared = n.Service(name)
	s.counters = s.shared.counters
	s.losses.Own = true
	return s, s.closeClients
}

// IsEmptyService reports whether s has neither a client nor a loss to report. No call may be in progress.
func (*nodeInternals) IsEmptyService(s *Service) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	hasClient := slices.ContainsFunc(s.providers, func(p *provider) bool { return p.client != nil })
	return !hasClient && len(s.parked) == 0 && s.losses.Empty()
}

// closeClients does not wait for unconfirmed messages, which are still delivered. A session allows only 1,024 clients,
// so those of short programs cannot wait for the sweep.
func (s *Service) closeClients() {
	s.mu.Lock()
	defer s.unlock()
	for _, p := range s.providers {
		if p.client != nil {
			s.discardLocked(p.providerID, p.client)
			p.client = nil
		}
	}
}

func (s *Service) countCall(to providerID) {
	s.mu.Lock()
	defer s.unlock()
	s.refreshLocked()
	if p := s.byID[to]; p != nil {
		p.calls++
	}
}

// AwaitsProvider reports whether the latest former provider of one-way messages has failed, left or restarted, so that it
// may offer the service again. It returns false if that member is still running, and has only closed its port.
func (*nodeInternals) AwaitsProvider(s *Service) bool {
	s.mu.Lock()
	c, gone := s.core, s.lastGone
	s.mu.Unlock()
	if gone.ID.IsZero() {
		return false
	}
	m, known := c.gossip.LastKnown(gone.ID)
	return !known || m.State != gossip.Alive || m.Generation != gone.Generation
}

// RepeatSendAll sends the message of a failed SendAll to the members that lack it, also if they have restarted. A member
// that is no provider at the moment keeps its error.
func (*nodeInternals) RepeatSendAll(ctx context.Context, s *Service, data []byte, earlier *SendAllError) error {
	e := SendAllError{Sent: earlier.Sent}
	for _, r := range earlier.Failed {
		err := r.Err
		if a, ok := s.chooseAgain(r.Provider); ok {
			err = s.run(ctx, &call{mode: port.Send, data: data}, a)
		}
		if err == nil {
			e.Sent++
		} else {
			e.Failed = append(e.Failed, &Reply{Provider: r.Provider, Err: err})
		}
	}
	if e.Failed == nil {
		return nil
	}
	return s.failed(&e)
}

// chooseAgain begins a one-way call to the port of a provider, in any generation of its member.
func (s *Service) chooseAgain(to Provider) (attempt, bool) {
	now := s.now()
	s.mu.Lock()
	defer s.unlock()
	s.refreshLocked()
	for _, p := range s.providers {
		if p.ref.ID == to.Member.ID && p.port.Number == to.Port && p.living() && p.takes(port.Send) {
			return p.beginLocked(true, now), true
		}
	}
	return attempt{}, false
}
