package relay

import "slices"

// turns decides which circuit sends next on a session: the nodes that send through this one take
// turns, and so do the circuits of each. A node does not get more by opening more circuits.
type turns struct{ sources []source }

// A source is a node, and its circuits that have something to send.
type source struct {
	link *link // nil for this node itself
	legs []*leg
}

func (t *turns) add(g *leg) {
	var from *link
	if g.next != nil {
		from = g.next.link
	}
	i := slices.IndexFunc(t.sources, func(s source) bool { return s.link == from })
	if i < 0 {
		i = len(t.sources)
		t.sources = append(t.sources, source{link: from})
	}
	t.sources[i].legs = append(t.sources[i].legs, g)
}

// first returns the circuit whose turn it is, or nil. It stays in place until next.
func (t *turns) first() *leg {
	if len(t.sources) == 0 {
		return nil
	}
	return t.sources[0].legs[0]
}

// next finishes the turn of first. If it has more to send, it waits for its next turn.
func (t *turns) next(more bool) {
	s := t.sources[0]
	g := s.legs[0]
	s.legs = slices.Delete(s.legs, 0, 1)
	if more {
		s.legs = append(s.legs, g)
	}
	t.sources = slices.Delete(t.sources, 0, 1)
	if len(s.legs) > 0 {
		t.sources = append(t.sources, s)
	}
}
