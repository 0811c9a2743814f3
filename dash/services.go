package dash

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"kith/cluster"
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
	// Untried is the number of the available providers that are not known to work.
	Untried int `json:"untried,omitempty"`
}

// A Provider is a member that offers a Service.
type Provider struct {
	Member string `json:"member"` // its name
	Port   uint16 `json:"port"`
	// State is that of the member, "failing" if it reports a failure of the port, or "ignored" if the rules of this
	// node exclude it.
	State string `json:"state"`
	// Untried reports that the member is alive, but has not yet connected to the service that it exposes.
	Untried bool `json:"untried,omitempty"`
}

// serviceList returns the services in the order of their names, and the number of those beyond the limit.
func (v *view) serviceList() (list []Service, more int) {
	ignored := make(map[node.ID][]gossip.Port)
	for _, o := range v.ignored {
		ignored[o.Member.ID] = append(ignored[o.Member.ID], o.Port)
	}
	providers := make(map[gossip.Port][]Provider) // by name or by number
	for _, m := range v.offering() {
		if m.State == gossip.Left || m.Replaced || (m.State == gossip.Dead && m.Ephemeral) { // they are not expected to return
			continue
		}
		for _, p := range m.Ports {
			key := gossip.Port{Name: p.Name}
			if p.Name == "" {
				key.Number = p.Number
			}
			providers[key] = append(providers[key], v.provider(m, p, ignored[m.ID]))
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

func (v *view) provider(m *gossip.Member, offered gossip.Port, ignored []gossip.Port) Provider {
	p := Provider{Member: nameOf(m), Port: offered.Number, State: v.state(m)}
	switch health := v.portHealth(m, offered.Number); {
	case slices.Contains(ignored, offered):
		p.State = "ignored"
	case p.State != Alive:
	case health == cluster.PortFailing:
		p.State = "failing"
	case health == cluster.PortUntried:
		p.Untried = true
	}
	return p
}

// servicesOf names the services of a member as the page does.
func servicesOf(m *gossip.Member) string {
	var names []string
	for _, p := range m.Ports {
		if p.Name == "" {
			names = append(names, fmt.Sprint("port ", p.Number))
		} else {
			names = append(names, "@"+safetext.Line(p.Name, maxName))
		}
	}
	return strings.Join(names, ", ")
}

func newService(key gossip.Port, providers []Provider) Service {
	var unavailable, untried, working []Provider
	for _, p := range providers {
		switch {
		case p.State != Alive:
			unavailable = append(unavailable, p)
		case p.Untried:
			untried = append(untried, p)
		default:
			working = append(working, p)
		}
	}
	return Service{
		Name: safetext.Line(key.Name, maxName), Port: key.Number,
		Total: len(providers), Available: len(untried) + len(working), Untried: len(untried),
		Providers: slices.Concat(unavailable, untried, working)[:min(len(providers), maxProviders)],
	}
}
