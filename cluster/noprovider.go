package cluster

import (
	"fmt"
	"slices"
	"strings"

	"kith/gossip"
	"kith/internal/timetext"
	"kith/port"
)

// ErrNoProvider means that no living member offers the service with the right mode, or only suspect ones that cannot
// be reached. If providers have died in the last 24 hours, the error that wraps it says which, and when.
var ErrNoProvider = fmt.Errorf("no member offers it: %w", port.ErrNoPort)

// noProvider returns ErrNoProvider with the most likely reason. unreached is the error of an attempt at a suspect
// provider, or nil.
func (s *Service) noProvider(mode port.Mode, unreached error) error {
	s.mu.Lock()
	defer s.unlock()
	if unreached != nil && slices.ContainsFunc(s.providers, func(p *provider) bool { return p.living() && p.takes(mode) }) {
		return fmt.Errorf("%w; a suspect provider does not answer: %v", ErrNoProvider, unreached)
	}
	err := ErrNoProvider
	if i := slices.IndexFunc(s.providers, func(p *provider) bool { return !p.takes(mode) }); i >= 0 {
		p := s.providers[i]
		err = fmt.Errorf("%w of mode %v; port %d of %q has mode %v", err, mode, p.port.Number, p.member, port.Mode(p.port.Mode))
	} else if s.ignored > 0 {
		err = fmt.Errorf("%w; the key providers excludes the members that do", err)
	} else if why := s.node.JoinErr(); why != nil {
		err = fmt.Errorf("%w; this node has not joined: %v", err, why)
	}
	if deaths := s.deathsLocked(mode); deaths != "" {
		return fmt.Errorf("%w; %s", err, deaths)
	}
	return err
}

// deathsLocked describes the dead providers of a mode. It keeps the text, because callers repeat failed calls quickly,
// and the search copies all members.
func (s *Service) deathsLocked(mode port.Mode) string {
	if text, known := s.deaths[mode]; known {
		return text
	}
	offers := func(p gossip.Port) bool { return p.Name == s.name && port.Mode(p.Mode) == mode }
	dead := slices.DeleteFunc(s.core.deadMembers(), func(m gossip.Member) bool {
		return !slices.ContainsFunc(m.Ports, offers) || s.core.ignores(s.rules, s.name, m.ID, m.Name)
	})
	if s.deaths == nil {
		s.deaths = make(map[port.Mode]string)
	}
	s.deaths[mode] = describeDeaths(dead)
	return s.deaths[mode]
}

// deadMembers returns those that have died in the last 24 hours, the latest first.
func (c *core) deadMembers() []gossip.Member {
	all := slices.Concat(c.gossip.Members(), c.gossip.Past())
	dead := slices.DeleteFunc(all, func(m gossip.Member) bool { return m.State != gossip.Dead })
	slices.SortStableFunc(dead, func(a, b gossip.Member) int { return b.Since.Compare(a.Since) })
	return dead
}

// describeDeaths returns "" for no members.
func describeDeaths(dead []gossip.Member) string {
	const listed = 3
	var parts []string
	for _, m := range dead[:min(len(dead), listed)] {
		parts = append(parts, fmt.Sprintf("%q has been dead since %s", m.Name, timetext.Date(m.Since)))
	}
	if len(dead) > listed {
		parts = append(parts, fmt.Sprintf("and %d more died earlier", len(dead)-listed))
	}
	return strings.Join(parts, ", ")
}
