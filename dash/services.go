package dash

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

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
	// Providers are at most 20 of the Total, the worst first. Available is the number of those
	// with the state Alive.
	Providers []Provider `json:"providers"`
	Total     int        `json:"total"`
	Available int        `json:"available"`
	// Untried is the number of the available providers that are not known to work.
	Untried int `json:"untried,omitempty"`
	// Level is OK if nothing is wrong and a provider is known to work. Summary is for people: "2 of 3", "not yet tried".
	Level   Level  `json:"level"`
	Summary string `json:"summary"`
	// LostSince and LastProvider are set if the service has had a provider in the last 24 hours, and Total is now 0.
	LostSince    time.Time `json:"lost_since,omitzero"`
	LastProvider string    `json:"last_provider,omitempty"`
}

// ServiceCalls are the calls of this node to a service, as in cluster.ServiceStats.
type ServiceCalls struct {
	Service string `json:"service"`
	// Results counts the calls by their result, such as "ok", "failed" or "no_provider".
	Results map[string]uint64 `json:"results"`
	// P50 and P99 are as in a Port, but cover all requests.
	P50 float64 `json:"p50,omitempty"`
	P99 float64 `json:"p99,omitempty"`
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
	// Health is that of the port. It is missing unless State is Alive.
	Health cluster.PortHealth `json:"health,omitempty"`
}

// serviceList returns the services in the order of their names, and the number of those beyond the limit. It includes
// those that have lost their providers, and those for which the calls of this node find none.
func (v *view) serviceList() (list []Service, more int) {
	services := make(map[gossip.Port]Service)
	for _, l := range v.lost {
		services[gossip.Port{Name: l.Name}] = Service{Level: Info, LostSince: millis(l.Since), LastProvider: l.Member}
	}
	for key, providers := range v.providers() {
		services[key] = newService(providers)
	}
	for i := range v.called {
		key := gossip.Port{Name: v.called[i].Name}
		if s := services[key]; s.Available > 0 && isAlwaysRejected(v.called[i].Calls) {
			s.Level, s.Summary = Warning, "calls rejected"
			services[key] = s
		}
	}
	for _, p := range v.problems {
		if key := (gossip.Port{Name: p.Service}); p.Service != "" {
			services[key] = withProblem(services[key])
		}
	}
	keys := slices.SortedFunc(maps.Keys(services), func(a, b gossip.Port) int {
		return cmp.Or(cmp.Compare(a.Number, b.Number), cmp.Compare(a.Name, b.Name))
	})
	list = []Service{}
	for _, key := range keys[:min(len(keys), maxServices)] {
		s := services[key]
		s.Name, s.Port = safetext.Line(key.Name, maxName), key.Number
		if s.Total == 0 {
			s.Providers, s.Summary = []Provider{}, "no provider"
		}
		list = append(list, s)
	}
	return list, len(keys) - len(list)
}

// isAlwaysRejected also finds a burst of calls, which is too brief for a problem.
func isAlwaysRejected(results map[string]uint64) bool {
	const many = 5
	return results["rejected"] >= many && results["ok"]+results["declined"]+results["failed"] == 0
}

// withProblem marks a service that this node misses or cannot call, however healthy its providers are.
func withProblem(s Service) Service {
	if s.Level != Failure {
		s.Level, s.Summary = Warning, "calls fail"
	}
	return s
}

// providers returns those of each service, by its name or else by its number.
func (v *view) providers() map[gossip.Port][]Provider {
	ignored := make(map[node.ID][]gossip.Port)
	for _, o := range v.ignored {
		ignored[o.Member.ID] = append(ignored[o.Member.ID], o.Port)
	}
	providers := make(map[gossip.Port][]Provider)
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
	return providers
}

func (v *view) provider(m *gossip.Member, offered gossip.Port, ignored []gossip.Port) Provider {
	p := Provider{Member: nameOf(m), Port: offered.Number, State: v.state(m)}
	switch health := v.portHealth(m, offered.Number); {
	case slices.Contains(ignored, offered):
		p.State = "ignored"
	case p.State != Alive:
	case health == cluster.PortFailing:
		p.State = "failing"
	default:
		p.Health, p.Untried = health, health == cluster.PortUntried || health == cluster.PortNoListener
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

// newService counts the providers, of which there is at least one, and judges them.
func newService(providers []Provider) Service {
	by := make(map[cluster.PortHealth][]Provider) // those that are not available have no health
	for _, p := range providers {
		by[p.Health] = append(by[p.Health], p)
	}
	unavailable, degraded, unseen, untried := by[""], by[cluster.PortDegraded], by[cluster.PortNoListener], by[cluster.PortUntried]
	s := Service{
		Total: len(providers), Available: len(providers) - len(unavailable), Untried: len(unseen) + len(untried),
		Providers: slices.Concat(unavailable, degraded, unseen, untried, by[cluster.PortOK])[:min(len(providers), maxProviders)],
	}
	s.Level, s.Summary = OK, fmt.Sprintf("%d of %d", s.Available, s.Total)
	switch {
	case s.Available == 0:
		s.Level = Failure
	case len(degraded) == s.Total:
		s.Level, s.Summary = Warning, "degraded"
	case len(unseen) == s.Total:
		s.Level, s.Summary = Warning, "no listener seen"
	case len(unavailable)+len(degraded)+len(unseen) > 0:
		s.Level = Warning
	case len(untried) == s.Total:
		s.Level, s.Summary = Info, "not yet tried"
	}
	return s
}

func (v *view) serviceCalls() []ServiceCalls {
	out := []ServiceCalls{}
	for i := range v.called {
		s := &v.called[i]
		one := ServiceCalls{Service: safetext.Line(s.Name, maxName), Results: s.Calls}
		one.P50, one.P99 = quantiles(&s.Latency)
		out = append(out, one)
	}
	return out
}
