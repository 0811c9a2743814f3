package cluster

import (
	"cmp"
	"slices"
	"sync"
	"time"
	"weak"

	"kith/internal/deadline"
)

// Service returns the service with this name. It is the same one for each call, so that all callers share its view
// of the members. It stays valid for as long as the program refers to it. The node releases the others about two
// minutes after the last call of Service, unless a member offers them.
func (n *Node) Service(name string) *Service {
	r := &n.services
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.recent[name]; s != nil {
		return s
	}
	if r.all == nil {
		r.all = make(map[string]weak.Pointer[Service])
		r.recent = make(map[string]*Service)
	}
	s := r.all[name].Value()
	if s == nil {
		s = newService(n, name)
		r.all[name] = weak.Make(s)
	}
	r.recent[name] = s
	return s
}

// Services returns the services that this node has used and not released, sorted by name.
func (n *Node) Services() []*Service {
	n.services.mu.Lock()
	defer n.services.mu.Unlock()
	var all []*Service
	for _, pointer := range n.services.all {
		if s := pointer.Value(); s != nil {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b *Service) int { return cmp.Compare(a.name, b.name) })
	return all
}

// A registry has the Services of a node. Each takes about 1 KB, and names may come from clients of the local
// socket. Only the garbage collector knows whether the program still holds one, so the registry keeps alive just
// those that are in use or have counters to lose. The zero registry is empty.
type registry struct {
	misses missTable

	mu      sync.Mutex // protects the fields below; no other lock is taken while it is held
	all     map[string]weak.Pointer[Service]
	recent  map[string]*Service // requested since the last call of age, or offered then
	earlier map[string]*Service // what was recent before that
}

// known returns the Service with this name and keeps it, or returns nil instead of creating one.
func (r *registry) known(name string) *Service {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.all[name].Value()
	if s != nil {
		r.recent[name] = s
	}
	return s
}

// age begins the next period. It builds new maps, because a map keeps its size after deletions.
func (r *registry) age(offered map[string]bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	known := r.all
	r.earlier = r.recent
	r.all = make(map[string]weak.Pointer[Service])
	r.recent = make(map[string]*Service)
	for name, pointer := range known {
		s := pointer.Value()
		if s == nil {
			continue
		}
		r.all[name] = pointer
		if offered[name] {
			r.recent[name] = s
		}
	}
}

// releaseServices runs until the node stops.
func (c *core) releaseServices() {
	for deadline.Sleep(c.ctx, deadline.Align(time.Minute)) {
		offered := make(map[string]bool)
		for _, o := range c.offersOf(func(string) bool { return true }) {
			offered[o.Port.Name] = true
		}
		c.node.services.age(offered)
	}
}
