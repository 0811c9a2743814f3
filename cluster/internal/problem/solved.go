package problem

import (
	"slices"

	"kith/gossip"
	"kith/internal/parts"
	"kith/node"
)

// IsSolved reports whether something has worked, for a problem that v no longer has. A problem also ends when its
// subject goes away or restarts, or when the calls stop, and none of these shows a repair.
func (p *Problem) IsSolved(v *View) bool {
	switch {
	case p.remote:
		return false // a member does not announce why its problem has ended
	case p.works != nil:
		return p.works(v)
	}
	return p.Kind.declaration().endsWithSuccess
}

// answersAgain is the proof for members that were silent.
func answersAgain(members []node.Ref) func(*View) bool {
	return func(v *View) bool {
		return slices.ContainsFunc(members, func(ref node.Ref) bool {
			m := v.Member(ref.ID)
			return m.Ref() == ref && m.State == gossip.Alive
		})
	}
}

// partWorks is the proof for a service, directory, program or forward. That of a port may have a new address.
func partWorks(p parts.Part) func(*View) bool {
	return func(v *View) bool {
		return slices.ContainsFunc(v.Parts, func(s parts.State) bool {
			isSame := s.Kind == p.Kind && s.Port == p.Port && (p.Port != 0 || (s.Address == p.Address && s.To == p.To))
			return isSame && s.Reached && s.Err == nil
		})
	}
}

// callsWork is the proof for a symptom of the calls of a port.
func callsWork(number uint16, isCured func(*PortCount) bool) func(*View) bool {
	return func(v *View) bool {
		return slices.ContainsFunc(v.Ports, func(c PortCount) bool { return c.Number == number && isCured(&c) })
	}
}
