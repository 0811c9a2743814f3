package roster

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"kith/gossip"
	"kith/internal/hostname"
	"kith/node"
	"kith/port"
)

// A table is a History in memory that counts the members that it returns.
type table struct {
	rows    map[node.ID]row
	journal []node.ID
	copied  int
}

type row struct {
	gossip.Member
	past bool
}

func idOf(i int) node.ID { return sha256.Sum256(fmt.Append(nil, i)) }

func (t *table) set(r row) {
	r.Since = time.Unix(int64(len(t.journal)), 0)
	t.rows[r.ID] = r
	t.journal = append(t.journal, r.ID)
}

func (t *table) filter(keep func(row) bool) (all []gossip.Member) {
	for _, r := range t.rows {
		if keep(r) {
			all = append(all, r.Member)
		}
	}
	t.copied += len(all)
	return all
}

func (t *table) Past() []gossip.Member { return t.filter(func(r row) bool { return r.past }) }

func (t *table) LastKnown(id node.ID) (gossip.Member, bool) {
	t.copied++
	r, ok := t.rows[id]
	return r.Member, ok
}

func (t *table) Delta(from uint64) gossip.Delta {
	d := gossip.Delta{Next: uint64(len(t.journal))}
	if from == 0 || d.Next-from > 5 {
		d.Whole = true
		d.Members = t.filter(func(r row) bool { return !r.past })
		return d
	}
	for _, id := range t.journal[from:] {
		r, ok := t.rows[id]
		if !ok || r.past {
			r.Member = gossip.Member{ID: id, State: gossip.Unknown}
		}
		d.Members = append(d.Members, r.Member)
	}
	return d
}

var spellings = []string{"web", "Web", "WEB", "k", "K", "\u212a", "Self", "db"}

func (t *table) change(random *rand.Rand) {
	r := row{ID: idOf(random.IntN(8)), Name: spellings[random.IntN(len(spellings))]}
	if t.rows[r.ID].past && random.IntN(2) == 0 {
		delete(t.rows, r.ID) // silently, as after 24 hours
		return
	}
	r.State = []gossip.State{gossip.Alive, gossip.Suspect, gossip.Dead, gossip.Left}[random.IntN(4)]
	r.past = !r.isLiving() && random.IntN(2) == 0
	for range random.IntN(3) {
		mode := []port.Mode{port.Stream, port.Request}[random.IntN(2)]
		r.Ports = append(r.Ports, gossip.Port{Name: spellings[random.IntN(len(spellings))], Mode: uint8(mode)})
	}
	t.set(r)
}

func (r row) isLiving() bool { return r.State == gossip.Alive || r.State == gossip.Suspect }

func isAdmitted(spelling string) bool { return spelling != "Web" }

// searchService is ResolveService without an index.
func (t *table) searchService(name string, scope Scope) []string {
	var offered, admitted, lost []string
	for _, r := range t.rows {
		for _, p := range r.Ports {
			counts := strings.EqualFold(p.Name, name) && (scope == AllPorts || p.Mode == uint8(port.Stream))
			if counts && r.State == gossip.Dead {
				lost = append(lost, p.Name)
			}
			if !counts || r.past || (scope == OpenStreams && !r.isLiving()) {
				continue
			}
			offered = append(offered, p.Name)
			if isAdmitted(p.Name) {
				admitted = append(admitted, p.Name)
			}
		}
	}
	if admitted == nil {
		admitted = offered
	}
	if found := hostname.Match(name, admitted); found != nil {
		return found
	}
	found := hostname.Match(name, lost)
	return found[:min(len(found), 1)]
}

func idsOf(members []gossip.Member) (ids []string) {
	for _, m := range members {
		ids = append(ids, m.ID.Short())
	}
	slices.Sort(ids)
	return ids
}

func TestIndex_AgreesWithSearchOfAllMembers(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	all := &table{rows: map[node.ID]row{}}
	x := NewIndex(all)
	for step := range 1000 {
		for range random.IntN(7) {
			all.change(random)
		}
		name, id := []string{"web", "Web", "wEb", "k", "SELF", "none"}[step%6], idOf(step%8)
		check := func(method string, got, want []string) {
			if !slices.Equal(got, want) {
				t.Fatalf("step %d: %s(%q) = %q, want %q", step, method, name, got, want)
			}
		}
		search := func(keep func(row) bool) []string { return idsOf(all.filter(keep)) }
		names := []string{"self"}
		for _, r := range all.rows {
			names = append(names, r.Name)
		}
		check("ResolveMember", x.ResolveMember(name), hostname.Match(name, names))
		for _, scope := range []Scope{AllPorts, OpenStreams} {
			check("ResolveService", x.ResolveService(name, scope, isAdmitted), all.searchService(name, scope))
		}
		check("Named", idsOf(x.Named(name)), search(func(r row) bool { return !r.past && strings.EqualFold(r.Name, name) }))
		check("FormerlyNamed", idsOf(x.FormerlyNamed(name)), search(func(r row) bool { return r.past && strings.EqualFold(r.Name, name) }))
		check("WithPrefix", idsOf(x.WithPrefix(strings.ToLower(id.String()))), search(func(r row) bool { return r.ID == id }))
		p := gossip.Port{Name: name, Mode: uint8(port.Stream)}
		check("DeadProviders", idsOf(x.DeadProviders(name, p.Mode)), search(func(r row) bool { return r.State == gossip.Dead && slices.Contains(r.Ports, p) }))
	}
}

func TestIndex_CostIsIndependentOfSize(t *testing.T) {
	cost := func(size int) int {
		all := &table{rows: map[node.ID]row{}}
		for i := range 2 * size {
			state := []gossip.State{gossip.Alive, gossip.Dead}[i%2]
			ports := []gossip.Port{{Name: "web", Mode: uint8(port.Stream)}}
			all.set(row{gossip.Member{ID: idOf(i), Name: fmt.Sprint("n", i), State: state, Ports: ports}, state == gossip.Dead})
		}
		x := NewIndex(all)
		x.Named("")
		all.copied = 0
		for _, name := range []string{"n0", "N1", "web", "unknown", idOf(1).String()} {
			all.set(all.rows[idOf(2)])
			x.Named(name)
			x.FormerlyNamed(name)
			x.WithPrefix(name)
			x.ResolveMember(name)
			x.ResolveService(name, OpenStreams, isAdmitted)
		}
		return all.copied
	}
	if small, large := cost(10), cost(1000); small != large {
		t.Errorf("the lookups copy %d of 10 members and %d of 1,000, want the same number", small, large)
	}
}

func TestIndex_ForgetsLapsedMembers(t *testing.T) {
	all := &table{rows: map[node.ID]row{}}
	x := NewIndex(all)
	for i := range 2 * maxLapses {
		clear(all.rows)
		all.set(row{gossip.Member{ID: idOf(i), State: gossip.Left, Lapsed: true}, true})
		x.Named("a")
	}
	if len(x.entries) > maxLapses+2 {
		t.Errorf("the index has %d entries for one member", len(x.entries))
	}
}
