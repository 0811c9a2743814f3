package cluster

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"kith/gossip"
	"kith/internal/balance"
	"kith/node"
	"kith/port"
)

// A Provider is a port that a Service uses.
type Provider struct {
	Member node.Ref
	Name   string // of the member
	Port   uint16
	Calls  uint64 // that this node has made to it through the Service
}

// Providers returns the ports that offer the service now, sorted by the name of the member. Those of suspect
// members are listed only if no other member offers the service in their mode.
func (s *Service) Providers() []Provider {
	s.mu.Lock()
	defer s.unlock()
	s.refreshLocked()
	all := make([]Provider, 0, len(s.providers))
	for _, p := range s.providers {
		if p.state == gossip.Alive || (p.state == gossip.Suspect && !s.hasSubstituteLocked(p)) {
			all = append(all, p.describe())
		}
	}
	return all
}

func (s *Service) hasSubstituteLocked(p *provider) bool {
	return slices.ContainsFunc(s.providers, func(q *provider) bool { return q.state == gossip.Alive && q.port.Mode == p.port.Mode })
}

// A provider is a port of a member with the name of the service. Service.mu protects the fields that change.
type provider struct {
	providerID
	hash uint64                   // of member, see score
	pool *balance.Pool[*provider] // of its mode; contains backend while the member is alive

	backend balance.Backend[*provider]
	state   gossip.State // Left only for this node; Unknown once it is no longer a provider
	version uint64       // the last Service.version in which it was offered
	calls   uint64       // in total

	client     *port.Client // may be nil
	connecting *connecting  // may be nil
	used       time.Duration
	redialled  time.Duration

	addrOnce sync.Once // see Service.addrOf
	addr     net.Addr
}

type providerID struct {
	ref    node.Ref
	member string
	port   gossip.Port
}

// describe needs the lock of the Service.
func (p *provider) describe() Provider { return Provider{p.ref, p.member, p.port.Number, p.calls} }

func (p *provider) takes(mode port.Mode) bool { return port.Mode(p.port.Mode) == mode }

func (p *provider) living() bool { return p.state == gossip.Alive || p.state == gossip.Suspect }

func (p *provider) setState(state gossip.State) {
	switch {
	case state == p.state:
	case state == gossip.Alive:
		p.pool.Add(&p.backend, rand.Uint())
	case p.state == gossip.Alive:
		p.pool.Remove(&p.backend)
	}
	p.state = state
}

// runningLocked refreshes the providers, or returns why the node is not running. It avoids the lock of the Node,
// which the calls of all services would share.
func (s *Service) runningLocked() error {
	if s.core == nil || s.core.ctx.Err() != nil {
		if _, err := s.node.running(); err != nil {
			return err
		}
	}
	s.refreshLocked()
	return nil
}

// refreshLocked compares the providers with the members, if those or the rules have changed.
func (s *Service) refreshLocked() {
	rules := s.node.rules.Rules()
	if s.changed != nil && rules == s.rules && !hasFired(s.changed) {
		return
	}
	if s.core == nil {
		s.core = s.node.latest()
	}
	if c := s.core; c != nil {
		s.changed, s.joined = c.gossip.Changed(), c.gossip.Joined() // first, so that no change is missed
		offers := c.offers(s.name)
		admitted := slices.DeleteFunc(offers, func(o gossip.Offer) bool { return c.ignores(rules, s.name, o.Member.ID, o.Name) })
		s.rules = rules
		s.ignored = len(offers) - len(admitted)
		s.updateLocked(admitted)
	}
}

// updateLocked keeps the providers that are still there, with their clients and counters.
func (s *Service) updateLocked(offers []gossip.Offer) {
	clear(s.foundAs)
	s.deaths = nil
	s.version++
	changed := false
	for _, o := range offers {
		p := s.providerLocked(providerID{o.Member, o.Name, o.Port})
		changed = changed || p.state != o.State
		p.setState(o.State)
		p.version = s.version
	}
	for id, p := range s.byID {
		if p.version != s.version {
			changed = true
			delete(s.byID, id)
			p.setState(gossip.Unknown)
			s.releaseIfIdleLocked(p)
		}
	}
	if changed {
		s.listLocked()
	}
}

// providerLocked adds the provider if it is new.
func (s *Service) providerLocked(id providerID) *provider {
	p := s.byID[id]
	if p == nil {
		p = &provider{providerID: id, hash: hashText(id.member), pool: s.poolLocked(port.Mode(id.port.Mode)), state: gossip.Unknown}
		p.backend.Value = p
		s.byID[id] = p
		i, _ := slices.BinarySearchFunc(s.providers, p, compareProviders)
		s.providers = slices.Insert(s.providers, i, p)
	}
	return p
}

func compareProviders(p, q *provider) int {
	return cmp.Or(cmp.Compare(p.member, q.member), bytes.Compare(p.ref.ID[:], q.ref.ID[:]), cmp.Compare(p.port.Number, q.port.Number))
}

func (s *Service) poolLocked(mode port.Mode) *balance.Pool[*provider] {
	pool := s.pools[mode]
	if pool == nil {
		pool = &balance.Pool[*provider]{OneWay: mode == port.Send}
		s.pools[mode] = pool
	}
	return pool
}

// listLocked removes the former providers from the lists.
func (s *Service) listLocked() {
	s.providers = slices.DeleteFunc(s.providers, func(p *provider) bool { return p.state == gossip.Unknown })
	s.owners = s.owners[:0]
	for _, p := range s.providers {
		if p.living() && p.takes(port.Request) {
			s.owners = append(s.owners, owner{p.hash, p})
		}
	}
}

// isRetiring reports whether p is a port of this node during Shutdown or after Withdraw. It is no longer offered,
// but the handlers that are still running may need it.
func (s *Service) isRetiring(p *provider) bool {
	return p.state == gossip.Left && (s.core.draining.Load() || s.core.hasWithdrawn(p.port))
}

// lastResortLocked returns the provider for a call that no member in the state Alive can take, or nil. A port of this
// node comes before the suspects, because it certainly answers.
func (s *Service) lastResortLocked(c *call) (suspect *provider) {
	for _, p := range s.providers {
		switch {
		case !p.takes(c.mode) || c.Tried(&p.backend):
		case s.isRetiring(p):
			return p
		case p.state != gossip.Suspect || c.metBusy:
		case suspect == nil || compareLoad(p, suspect) < 0:
			suspect = p
		}
	}
	return suspect
}

// compareLoad spreads the calls during an outage of this node, in which all providers are suspect.
func compareLoad(p, q *provider) int {
	return cmp.Or(cmp.Compare(p.backend.Running(), q.backend.Running()), cmp.Compare(p.used, q.used))
}
