package dash

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
	"time"

	"kith/gossip"
	"kith/node"
)

// A Fleet counts the light members, which are too many for Overview.Members.
type Fleet struct {
	Online  int `json:"online"`
	Offline int `json:"offline"`
	// Hosts has those that are online, by the name of their host.
	Hosts map[string]int `json:"hosts,omitempty"`
}

// A device is a light member in the answer of /api/v1/light.
type device struct {
	ID       string    `json:"id"`
	Name     string    `json:"name"`
	SPIFFEID string    `json:"spiffe_id,omitempty"`
	Host     string    `json:"host"` // the last one if it is offline
	Offline  time.Time `json:"offline_since,omitzero"`
	Revoked  bool      `json:"revoked,omitempty"`
	Health   Level     `json:"health,omitempty"`
	Services string    `json:"services,omitempty"`
}

// foundDevices has the first of Total matches.
type foundDevices struct {
	Total   int      `json:"total"`
	Members []device `json:"members"`
}

// maxDevices limits the result of a search.
const maxDevices = 20

// separate divides a list into the light members, except this node, and the rest.
func separate(all []gossip.Member) (devices, rest []gossip.Member) {
	for i := range all {
		if all[i].Light && !all[i].Self {
			devices = append(devices, all[i])
		} else {
			rest = append(rest, all[i])
		}
	}
	return devices, rest
}

func (v *view) hostName(id node.ID) string {
	if i := slices.IndexFunc(v.members, func(m gossip.Member) bool { return m.ID == id }); i >= 0 {
		return nameOf(&v.members[i])
	}
	return id.Short()
}

func (v *view) fleetCounts() *Fleet {
	f := &Fleet{Offline: v.fleet.Offline, Hosts: make(map[string]int)}
	for id, n := range v.fleet.Hosts {
		f.Online += n
		f.Hosts[v.hostName(id)] += n
	}
	return f
}

// offering returns the members whose ports the page shows. A light member that is offline is no missing provider.
func (v *view) offering() (all []*gossip.Member) {
	for i := range v.members {
		all = append(all, &v.members[i])
	}
	for i := range v.devices {
		if v.devices[i].State == gossip.Alive {
			all = append(all, &v.devices[i])
		}
	}
	return all
}

// serveDevices lists the light members whose name contains the parameter find, or whose id begins with it.
func (s *Server) serveDevices(w http.ResponseWriter, r *http.Request) {
	writeJSON(w, s.shared.latest(s).view.findDevices(r.URL.Query().Get("find")))
}

// findDevices puts short names first, so that dev-1 is found among thousands that begin with it. Without a text, it
// begins with the members that went offline last.
func (v *view) findDevices(text string) foundDevices {
	text = strings.ToLower(strings.TrimSpace(text))
	var matches []*gossip.Member
	for i := range v.devices {
		if m := &v.devices[i]; strings.Contains(strings.ToLower(m.Name+"\n"+m.SPIFFEID), text) || hasID(m, text) {
			matches = append(matches, m)
		}
	}
	slices.SortStableFunc(matches, func(a, b *gossip.Member) int {
		if text == "" {
			return offlineSince(b).Compare(offlineSince(a))
		}
		return cmp.Compare(len(a.Name), len(b.Name))
	})
	found := foundDevices{Total: len(matches), Members: []device{}}
	for _, m := range matches[:min(len(matches), maxDevices)] {
		found.Members = append(found.Members, device{
			ID: m.ID.String(), Name: nameOf(m), SPIFFEID: m.SPIFFEID, Host: v.hostName(m.Host), Offline: offlineSince(m), Revoked: m.Revoked,
			Health: healthOf(m), Services: servicesOf(m),
		})
	}
	return found
}

// minIDPrefix is the length below which the beginning of a name would match ids by chance.
const minIDPrefix = 4

func hasID(m *gossip.Member, prefix string) bool {
	return len(prefix) >= minIDPrefix && strings.HasPrefix(strings.ToLower(m.ID.String()), prefix)
}

func offlineSince(m *gossip.Member) time.Time {
	if m.State == gossip.Alive {
		return time.Time{}
	}
	return millis(m.Since)
}
