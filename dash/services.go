package dash

import (
	"cmp"
	"maps"
	"slices"

	"kith/gossip"
	"kith/internal/safetext"
	"kith/node"
)

// These limit an Overview.
const (
	maxServices  = 500
	maxProviders = 20
)

// A Service has the ports of all members with one name. Ports without a name are grouped by their number.
type Service struct {
	Name string `json:"name,omitempty"`
	Port uint16 `json:"port,omitempty"` // only without a name
	// Providers are at most 20 of the Total, those that are not available first. Available is the number of those
	// with the state Alive.
	Providers []Provider `json:"providers"`
	Total     int        `json:"total"`
	Available int        `json:"available"`
}

// A Provider is a member that offers a Service.
type Provider struct {
	Member string `json:"member"` // its name
	Port   uint16 `json:"port"`
	// State is that of the member, "failing" if it reports a failure of the port, or "ignored" if the rules of this
	// node exclude it.
	State string `json:"state"`
}

// serviceList returns the services in the order of their names, and the number of those beyond the limit.
func (v *view) serviceList() (list []Service, more int) {
	ignored := make(map[node.ID][]gossip.Port)
	for _, o := range v.ignored {
		ignored[o.Member.ID] = append(ignored[o.Member.ID], o.Port)
	}
	providers := make(map[gossip.Port][]Provider) // by name or by number
	for i := range v.members {
		m := &v.members[i]
		if m.State == gossip.Left || m.State == gossip.Dead && m.Ephemeral { // they are not expected to return
			continue
		}
		for _, p := range m.Ports {
			key := gossip.Port{Name: p.Name}
			if p.Name == "" {
				key.Number = p.Number
			}
			providers[key] = append(providers[key], Provider{nameOf(m), p.Number, v.providerState(m, p, ignored[m.ID])})
		}
	}
	keys := slices.SortedFunc(maps.Keys(providers), func(a, b gossip.Port) int {
		return cmp.Or(cmp.Compare(a.Number, b.Number), cmp.Compare(a.Name, b.Name))
	})
	list = []Service{}
	for _, key := range keys[:min(len(keys), maxServices)] {
		list = append(list, newService(key, providers[key]))
	}
	return list, len(keys) - len(list)
}

func (v *view) providerState(m *gossip.Member, offered gossip.Port, ignored []gossip.Port) string {
	if slices.Contains(ignored, offered) {
		return "ignored"
	}
	state := v.state(m)
	if state == Alive && slices.ContainsFunc(m.Problems, func(p gossip.Problem) bool { return p.Failure && p.Port == offered.Number }) {
		return "failing"
	}
	return state
}

func newService(key gossip.Port, providers []Provider) Service {
	var available, others []Provider
	for _, p := range providers {
		if p.State == Alive {
			available = append(available, p)
		} else {
			others = append(others, p)
		}
	}
	return Service{
		Name: safetext.Line(key.Name, maxName), Port: key.Number, Total: len(providers), Available: len(available),
		Providers: append(others, available...)[:min(len(providers), maxProviders)],
	}
}
