package cluster

import (
	"hash/maphash"
	"slices"

	"kith/gossip"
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
