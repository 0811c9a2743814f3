package problem

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"kith/gossip"
	"kith/internal/evict"
	"kith/internal/safetext"
	"kith/node"
)

// A LostService is a cluster.LostService.
type LostService struct {
	Name   string
	Since  time.Time
	Member string
}

// A ServiceEvent is a cluster.ServiceEvent.
type ServiceEvent struct {
	Time         time.Time
	Name, Member string
	Lost         bool
}

const (
	// A service without a provider is remembered for as long as gossip remembers a dead member.
	lostFor = 24 * time.Hour
	// maxLost is needed because a member can announce new names without end.
	maxLost = 200
)

// A provision is one provider of a service, or the last one.
type provision struct {
	gossip.Offer
	since  time.Time // when the service has got a provider, or has lost the last one
	failed bool      // the member has died or restarted without leaving
}

func (p *provision) member() string {
	return safetext.Line(cmp.Or(p.Name, p.Member.ID.Short()), maxName)
}

// UpdateServices takes the named ports of all members, and returns which services have lost their last provider or have
// one again.
func (t *Tracker) UpdateServices(v *View, offers []gossip.Offer) (events []ServiceEvent) {
	before := t.offered
	t.offered = currentProvisions(v.Now, offers, before)
	if t.lost == nil {
		t.lost = make(map[string]provision)
	}
	t.updateDevices(offers, before)
	for name, p := range before {
		switch _, isOffered := t.offered[name]; {
		case isOffered:
		case p.Light: // devices come and go
		case isDeadHereOnly(v, p.Member): // this node may be cut off, so it does not know
			t.offered[name] = p
		default:
			p.since = v.Now
			t.lost[name] = p
			events = append(events, ServiceEvent{v.Now, name, p.member(), true})
		}
	}
	for name := range t.lost {
		if p, isOffered := t.offered[name]; isOffered {
			delete(t.lost, name)
			events = append(events, ServiceEvent{v.Now, name, p.member(), false})
		}
	}
	t.limitLost()
	slices.SortFunc(events, func(a, b ServiceEvent) int { return cmp.Compare(a.Name, b.Name) })
	return events
}

// updateDevices finds the services without a provider whose last one was a light member. A node that has never seen
// that member online knows only its offers.
func (t *Tracker) updateDevices(offers []gossip.Offer, before map[string]provision) {
	if t.devices == nil {
		t.devices = make(map[string]bool)
	}
	for name, p := range before {
		t.addDevice(name, p.Light)
	}
	for _, o := range offers {
		t.addDevice(o.Port.Name, o.Light)
	}
	maps.DeleteFunc(t.devices, func(name string, _ bool) bool {
		_, isOffered := t.offered[name]
		_, isLost := t.lost[name]
		last, wasOffered := before[name]
		return isOffered || isLost || (wasOffered && !last.Light)
	})
}

func (t *Tracker) addDevice(service string, isLight bool) {
	if isLight && !t.devices[service] {
		evict.MakeRoom(t.devices, maxMisses, func(string, bool) bool { return false })
		t.devices[service] = true
	}
}

// currentProvisions chooses a living provider of each service, a full member if there is one.
func currentProvisions(now time.Time, offers []gossip.Offer, before map[string]provision) map[string]provision {
	all := make(map[string]provision, len(before))
	for _, o := range offers {
		if other, ok := all[o.Port.Name]; !isLiving(o.State) || (ok && !other.Light) {
			continue
		}
		p := provision{Offer: o, since: now}
		if earlier, ok := before[o.Port.Name]; ok {
			p.since = earlier.since
		}
		all[o.Port.Name] = p
	}
	return all
}

func isLiving(s gossip.State) bool { return s == gossip.Alive || s == gossip.Suspect }

func isDeadHereOnly(v *View, ref node.Ref) bool {
	m := v.Member(ref.ID)
	return m.Ref() == ref && m.State == gossip.Dead && m.Local
}

// limitLost forgets the oldest services.
func (t *Tracker) limitLost() {
	if len(t.lost) <= maxLost {
		return
	}
	names := slices.SortedFunc(maps.Keys(t.lost), func(a, b string) int { return t.lost[b].since.Compare(t.lost[a].since) })
	for _, name := range names[maxLost:] {
		delete(t.lost, name)
	}
}

// noteFailure takes the event that a member has died or restarted, which may arrive after the change of the offers.
func (t *Tracker) noteFailure(e *gossip.Event) {
	ref := node.Ref{ID: e.ID, Generation: e.Generation}
	for name, p := range t.offered {
		if p.Member == ref {
			p.failed = true
			t.offered[name] = p
		}
	}
	for name, p := range t.lost {
		if p.Member == ref && !e.Time.After(p.since) { // otherwise the port had been closed before
			p.failed = true
			t.lost[name] = p
		}
	}
}

// LostServices returns the services that have lost their last provider, sorted by name.
func (t *Tracker) LostServices() (all []LostService) {
	for _, name := range slices.Sorted(maps.Keys(t.lost)) {
		p := t.lost[name]
		all = append(all, LostService{name, p.since, p.member()})
	}
	return all
}

// services reports the calls that keep failing, and the services that a crash has ended. An orderly end alone is no problem.
func (t *Tracker) services(v *View) []*Problem {
	maps.DeleteFunc(t.lost, func(_ string, p provision) bool { return v.Now.Sub(p.since) >= lostFor })
	found := make(map[string]*Problem)
	calls := t.failingCalls(v)
	for name, p := range t.lost {
		// While the member is dead, that is the problem.
		if m := v.Member(p.Member.ID); p.failed && isLiving(m.State) && m.Ref() != p.Member {
			found[name] = aboutService(name, fmt.Sprintf("Its last provider, %s, has failed and is back without it. "+
				"Start the program that offers it.", nameOf(&m)))
		}
	}
	for _, p := range calls {
		if p.Kind == Service { // it says more about the same
			delete(found, p.Service)
		}
	}
	return append(calls, slices.Collect(maps.Values(found))...)
}

func aboutService(name, why string) *Problem {
	p := warning(Service, "@"+safetext.Quote(name), "@"+safetext.Line(name, maxName)+" has no provider", why,
		Action{Command: "kith ports"}, Action{Command: "kith members --past"})
	p.Service = name
	p.works = func(v *View) bool { return v.Misses[Target{Service: name}].answered }
	return p
}
