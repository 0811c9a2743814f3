package topic

import (
	"time"

	"kith/internal/access"
)

// An identity is what access control knows about a node.
type identity struct {
	name     string // from its certificate, or its ID in an open network
	admitted bool   // false if Cluster.Admits excludes it from topics without a list
}

func (id identity) member() access.Member {
	return access.Member{Name: id.name, NoDefault: !id.admitted}
}

// admits does not ask a Cluster whose table has the default, so that the default changes together with the lists.
func (h *Hub) admits(name string) bool {
	_, shared := h.Cluster.(access.TopicSource)
	return shared || h.Cluster.Admits(name)
}

// configureRulesLocked reads Allow.
func (h *Hub) configureRulesLocked() {
	own := access.Rules{Topics: access.Topics(h.Allow)}.Clone()
	shared, ok := h.Cluster.(access.TopicSource)
	if !ok {
		h.m.rules = own
		for _, m := range own.Mistakes() {
			h.loops.Go(func() { h.log.Warn("an access rule has a mistake", "rule", m.Key, "err", m.Err) }) // not under the lock
		}
		return
	}
	table := shared.AccessTable(own.Topics)
	table.Watch("topic", func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.m.setRules(table.Rules(), h.now())
	})
	h.m.rules = *table.Rules()
}

func (m *machine) setRules(rules *access.Rules, now time.Duration) {
	if rules.SameForTopics(&m.rules) {
		return
	}
	m.rules = *rules
	for _, s := range m.own {
		s.checkedAs = ""
	}
	for _, l := range m.links {
		m.enforceRules(l, now)
	}
}
