package relay

import "slices"

// A roundRobin decides which circuit sends next on a session: the nodes that send through this one take
// turns, and so do the circuits of each. A node does not get more by opening more circuits. If the Relay limits
// addresses, the nodes of an address count as one.
type roundRobin struct{ sources []source }

// A source is a node, and its circuits that have something to send.
type source struct {
	link *link // nil for this node itself
	legs []*leg
}

func (s source) includes(l *link) bool {
	if s.link == nil || l == nil || l.address == nil {
		return s.link == l
	}
	return s.link.address == l.address
}

func (r *roundRobin) add(g *leg) {
	var from *link
	if g.next != nil {
		from = g.next.link
	}
	i := slices.IndexFunc(r.sources, func(s source) bool { return s.includes(from) })
	if i < 0 {
		i = len(r.sources)
		r.sources = append(r.sources, source{link: from})
	}
	r.sources[i].legs = append(r.sources[i].legs, g)
}

// first returns the circuit whose turn it is, or nil. It stays in place until next.
func (r *roundRobin) first() *leg {
	if len(r.sources) == 0 {
		return nil
	}
	return r.sources[0].legs[0]
}

// next finishes the turn of first. If it has more to send, it waits for its next turn.
func (r *roundRobin) next(more bool) {
	s := r.sources[0]
	g := s.legs[0]
	s.legs = slices.Delete(s.legs, 0, 1)
	if more {
		s.legs = append(s.legs, g)
	}
	r.sources = slices.Delete(r.sources, 0, 1)
	if len(s.legs) > 0 {
		r.sources = append(r.sources, s)
	}
}
