package table

import (
	"encoding/binary"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"kith/crypto"
	"kith/internal/seeded"
	"kith/node"
)

var begin = time.Unix(1766000000, 0)

// A testTable has a source of contacts without keys.
type testTable struct {
	*Table
	now  time.Time
	rand *rand.Rand
}

func newTestTable(t testing.TB, seed uint64) *testTable {
	r := rand.New(rand.NewPCG(seeded.Scenario(t, seed), 0))
	return &testTable{New(randomID(r), r), begin, r}
}

func randomID(r *rand.Rand) (id node.ID) {
	for i := range len(id) / 8 {
		binary.LittleEndian.PutUint64(id[8*i:], r.Uint64())
	}
	return id
}

func (r *testTable) at(distance int) node.ID {
	id, self := randomID(r.rand), r.self
	for bit := range 256 {
		mask := byte(0x80) >> (bit % 8)
		same := id[bit/8]&mask == self[bit/8]&mask
		if bit < 256-distance && !same || bit == 256-distance && same {
			id[bit/8] ^= mask
		}
	}
	return id
}

// newContact returns a random contact. Two are hardly ever in the same /24.
func (r *testTable) newContact() Contact { return r.newContactAt(randomID(r.rand)) }

func (r *testTable) newContactAt(id node.ID) Contact {
	ip := netip.AddrFrom4([4]byte{byte(20 + r.rand.IntN(100)), byte(r.rand.Uint32()), byte(r.rand.Uint32()), 1})
	return Contact{ID: id, Key: new(crypto.PublicKey), Addr: netip.AddrPortFrom(ip, 30303)}
}

func from(id node.ID, addr string) Contact {
	return Contact{ID: id, Key: new(crypto.PublicKey), Addr: netip.MustParseAddrPort(addr)}
}

func always(*Contact) bool { return true }

func TestDistance(t *testing.T) {
	r := newTestTable(t, 1)
	for d := range 257 {
		if got := Distance(r.self, r.at(d)); d > 0 && got != d {
			t.Errorf("Distance = %d, want %d", got, d)
		}
	}
	if got := Distance(r.self, r.self); got != 0 {
		t.Errorf("Distance to the same ID = %d", got)
	}
}

// Closest searches the buckets in a special order. The result must equal that of sorting all nodes.
func TestClosest_EqualsSorting(t *testing.T) {
	seeded.Vary(t)
	r := newTestTable(t, 2)
	for i := range 600 {
		c := r.newContactAt(r.at(256 - i%20))
		r.AddFound(r.now, c)
		if i%3 > 0 {
			r.MarkLive(r.now, c)
		}
	}
	var live, all []node.ID
	for _, s := range r.All() {
		if s.Spare {
			continue
		}
		all = append(all, s.ID)
		if s.Live {
			live = append(live, s.ID)
		}
	}
	for i := range 500 {
		target := randomID(r.rand)
		if i%2 == 0 {
			target = r.at(230 + i%27)
		}
		n := r.rand.IntN(40)
		compareNearest(t, target, n, r.Closest(nil, target, n, always), live)
		compareNearest(t, target, n, r.ClosestToAsk(nil, target, n, false), all)
	}
}

func compareNearest(t *testing.T, target node.ID, n int, got []Contact, of []node.ID) {
	t.Helper()
	want := slices.Clone(of)
	slices.SortFunc(want, func(a, b node.ID) int {
		for i := range target {
			if d := int(a[i]^target[i]) - int(b[i]^target[i]); d != 0 {
				return d
			}
		}
		return 0
	})
	want = want[:min(n, len(want))]
	if !slices.EqualFunc(got, want, func(c Contact, id node.ID) bool { return c.ID == id }) {
		t.Fatalf("the nearest %d nodes are wrong: got %d nodes, want %d", n, len(got), len(want))
	}
}

func TestAt(t *testing.T) {
	seeded.Vary(t)
	r := newTestTable(t, 3)
	count := make(map[int]int)
	for i := range 200 {
		d := 256 - i%30
		c := r.newContactAt(r.at(d))
		r.AddFound(r.now, c)
		r.MarkLive(r.now, c)
		if _, ok := r.Get(c.ID); ok {
			count[d]++
		}
	}
	for d := -1; d < 258; d++ {
		got := r.At(nil, d, 100, always)
		for _, c := range got {
			if Distance(r.self, c.ID) != d {
				t.Errorf("At(%d) returned a node at distance %d", d, Distance(r.self, c.ID))
			}
		}
		if want := min(count[d], BucketSize); len(got) != want && d > nearest {
			t.Errorf("At(%d) returned %d nodes, want %d", d, len(got), want)
		}
		if got := r.At(nil, d, 1, always); len(got) > 1 {
			t.Errorf("At(%d) returned %d nodes, want at most 1", d, len(got))
		}
	}
}

func TestClosest_OnlyLiveNodes(t *testing.T) {
	r := newTestTable(t, 4)
	c := r.newContact()
	r.AddFound(r.now, c)
	if got := r.Closest(nil, c.ID, 1, always); len(got) != 0 {
		t.Errorf("Closest returned a node that has not answered: %v", got)
	}
	if got := r.ClosestToAsk(nil, c.ID, 1, false); len(got) != 1 {
		t.Errorf("ClosestToAsk returned %d nodes, want the reported one", len(got))
	}
	r.now = r.Next(r.now)
	if r.now.Sub(begin) > soonCheck {
		t.Errorf("Next = %v later, want at most %v", r.now.Sub(begin), soonCheck)
	}
	if got, ok := r.Due(r.now); !ok || got.ID != c.ID {
		t.Fatalf("Due = %v, %v, want the new node", got, ok)
	}
	if _, ok := r.Due(r.now.Add(time.Hour)); ok {
		t.Error("Due returned a node during its check")
	}
	r.MarkLive(r.now, c)
	if got := r.Closest(nil, c.ID, 1, always); len(got) != 1 {
		t.Error("Closest did not return a node that has answered")
	}
	if got := r.Closest(nil, c.ID, 1, func(*Contact) bool { return false }); len(got) != 0 {
		t.Error("Closest returned a node that the filter rejects")
	}
}

// checks performs the checks for a while. alive reports whether a node answers.
func (r *testTable) checks(d time.Duration, alive func(Contact) bool) (asked int) {
	for end := r.now.Add(d); ; asked++ {
		if next := r.Next(r.now); next.After(end) {
			r.now = end
			return asked
		} else if next.After(r.now) {
			r.now = next
		}
		c, ok := r.Due(r.now)
		switch {
		case !ok:
			asked--
		case alive(c):
			r.MarkLive(r.now, c)
		default:
			r.MarkFailed(r.now, c.ID)
		}
	}
}

func TestTable_RemovesFailedNodes(t *testing.T) {
	r := newTestTable(t, 5)
	failed := make(map[node.ID]bool)
	for i := range 150 { // about 66 fit into the buckets
		c := r.newContact()
		r.AddFound(r.now, c)
		r.MarkLive(r.now, c)
		failed[c.ID] = i%2 == 0
	}
	asked := r.checks(time.Hour, func(Contact) bool { return true })
	nodes, live := r.Len()
	if nodes != live || nodes < 50 {
		t.Fatalf("%d nodes, %d of them live, want at least 50, all live", nodes, live)
	}
	if most := nodes * (6 + 8); asked > most { // first with doubling intervals, then every ten minutes
		t.Errorf("%d checks of %d nodes in an hour, want at most %d", asked, nodes, most)
	}
	r.checks(lastCheck*5/4+time.Minute, func(c Contact) bool { return !failed[c.ID] })
	for _, s := range r.All() {
		if failed[s.ID] && !s.Spare {
			t.Errorf("a node that failed %v ago is still in the table", lastCheck*5/4+time.Minute)
		}
	}
}

func TestMarkFailed_MissesForgiven(t *testing.T) {
	for answers, want := range []int{1, 2, 3, 4, 5, 5, 5} {
		r := newTestTable(t, 6)
		c := r.newContact()
		r.AddFound(r.now, c)
		for range answers {
			r.MarkLive(r.now, c)
		}
		misses := 0
		for ; misses < 10; misses++ {
			if _, ok := r.Get(c.ID); !ok {
				break
			}
			r.MarkFailed(r.now, c.ID)
		}
		if misses != want {
			t.Errorf("after %d answers the node was removed with %d misses, want %d", answers, misses, want)
		}
	}
}

func TestTable_Spares(t *testing.T) {
	r := newTestTable(t, 7)
	var all []Contact
	for range BucketSize + spares {
		all = append(all, r.newContactAt(r.at(256)))
		r.AddFound(r.now, all[len(all)-1])
	}
	answered := all[BucketSize+3]
	r.MarkLive(r.now, answered)
	r.MarkFailed(r.now, all[0].ID)
	for _, s := range r.All() {
		if s.ID == answered.ID && s.Spare {
			t.Error("the spare that has answered did not get the free place")
		}
	}
	if nodes, _ := r.Len(); nodes != BucketSize {
		t.Errorf("%d nodes, want %d", nodes, BucketSize)
	}
	late := r.newContactAt(r.at(256))
	r.AddFound(r.now, late) // takes the free place among the spares
	r.AddFound(r.now, r.newContactAt(r.at(256)))
	if got := len(r.All()); got != BucketSize+spares {
		t.Errorf("%d nodes and spares, want %d", got, BucketSize+spares)
	}
	last := r.newContactAt(r.at(256))
	r.AddFound(r.now.Add(spareTime), last)
	if _, ok := r.Get(last.ID); !ok {
		t.Error("the oldest spare was not replaced after spareTime")
	}
}

// Ten thousand IDs in one network get 2 places in a bucket and 10 in the table.
func TestTable_OneNetworkIsLimited(t *testing.T) {
	for name, addr := range map[string]func(i int) netip.Addr{
		"a /24": func(i int) netip.Addr { return netip.AddrFrom4([4]byte{93, 184, 216, byte(i)}) },
		"a /48": func(i int) netip.Addr {
			return netip.AddrFrom16([16]byte{0x26, 0x06, 0x28, 0, 2, 0x20, byte(i), byte(i >> 8), 15: byte(i)})
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newTestTable(t, 8)
			attackers := make(map[node.ID]bool)
			flood := func(n int) {
				for i := range n {
					c := Contact{ID: r.at(240 + i%17), Key: new(crypto.PublicKey), Addr: netip.AddrPortFrom(addr(i), uint16(2000+i))}
					attackers[c.ID] = true
					if i%2 == 0 {
						r.AddFound(r.now, c)
					}
					r.MarkLive(r.now, c)
				}
			}
			flood(5000)
			for range 1000 {
				r.MarkLive(r.now, r.newContact())
			}
			flood(5000)
			r.checks(time.Hour, func(Contact) bool { return true })
			r.checkShare(t, attackers)
		})
	}
}

func (r *testTable) checkShare(t *testing.T, attackers map[node.ID]bool) {
	t.Helper()
	buckets, total := make(map[int]int), 0
	for _, s := range r.All() {
		if attackers[s.ID] {
			buckets[max(s.Distance, nearest)]++
			total++
		}
	}
	for d, n := range buckets {
		if n > perBucket {
			t.Errorf("%d nodes of one network at distance %d, want at most %d", n, d, perBucket)
		}
	}
	if total > perTable || total == 0 {
		t.Errorf("%d nodes of one network in the table, want 1 to %d", total, perTable)
	}
	bad, all := 0, 0
	for id := range attackers { // with their own IDs as targets, they are as near as possible
		for _, c := range r.Closest(nil, id, BucketSize, always) {
			all++
			if attackers[c.ID] {
				bad++
			}
		}
	}
	if bad*5 > all {
		t.Errorf("%d of %d nodes returned belong to one network, want at most a fifth", bad, all)
	}
}

func TestTable_LocalNetworksAreNotLimited(t *testing.T) {
	r := newTestTable(t, 9)
	for i := range 12 {
		r.MarkLive(r.now, from(r.at(256), netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), uint16(2000+i)).String()))
	}
	if nodes, _ := r.Len(); nodes != 12 {
		t.Errorf("%d nodes of this machine, want 12", nodes)
	}
}

// A new address is accepted only from the node itself, and its old network is no longer counted.
func TestMarkLive_NewAddress(t *testing.T) {
	r := newTestTable(t, 10)
	id := r.at(256)
	r.MarkLive(r.now, from(id, "93.184.216.1:2000"))
	r.AddFound(r.now, from(id, "1.1.1.1:2000"))
	if c, _ := r.Get(id); c.Addr.String() != "93.184.216.1:2000" {
		t.Errorf("another node has changed the address to %v", c.Addr)
	}
	r.MarkLive(r.now, from(id, "8.8.8.8:2000"))
	if c, _ := r.Get(id); c.Addr.String() != "8.8.8.8:2000" {
		t.Errorf("the address is %v, want that of the last answer", c.Addr)
	}
	if len(r.networks) != 1 {
		t.Errorf("%d networks counted, want 1", len(r.networks))
	}
	for !r.removed(id) {
		r.MarkFailed(r.now, id)
	}
	if len(r.networks) != 0 {
		t.Errorf("%d networks counted in an empty table", len(r.networks))
	}
}

func (r *testTable) removed(id node.ID) bool {
	_, ok := r.Get(id)
	return !ok
}

func TestTable_InboundNodesMakeRoom(t *testing.T) {
	r := newTestTable(t, 13)
	var inbound, found []Contact
	for range 40 {
		inbound, found = append(inbound, r.newContactAt(r.at(256))), append(found, r.newContactAt(r.at(256)))
	}
	count := func(of []Contact) (n int) {
		for _, s := range r.All() {
			if !s.Spare && slices.ContainsFunc(of, func(c Contact) bool { return c.ID == s.ID }) {
				n++
			}
		}
		return n
	}
	for _, c := range inbound {
		r.MarkLive(r.now, c)
	}
	if got := count(inbound); got != BucketSize {
		t.Errorf("%d inbound nodes in the bucket without others, want %d", got, BucketSize)
	}
	for _, c := range found {
		r.AddFound(r.now, c)
	}
	if got := count(inbound); got != maxInbound {
		t.Errorf("%d inbound nodes in the bucket with others, want %d", got, maxInbound)
	}
	for _, c := range found {
		for !r.removed(c.ID) {
			r.MarkFailed(r.now, c.ID)
		}
	}
	if got := count(inbound); got != maxInbound+spares {
		t.Errorf("%d inbound nodes in the bucket after the others failed, want %d", got, maxInbound+spares)
	}
}

func TestCheckSoon(t *testing.T) {
	r := newTestTable(t, 11)
	c := r.newContact()
	r.MarkLive(r.now, c)
	if _, ok := r.Due(r.now); ok {
		t.Fatal("Due returned a node that has just answered")
	}
	r.CheckSoon(r.now, c.ID)
	if got, ok := r.Due(r.now); !ok || got.ID != c.ID {
		t.Errorf("Due = %v, %v, want the node", got, ok)
	}
}

func BenchmarkTable(b *testing.B) {
	r := newTestTable(b, 12)
	for range 2000 {
		r.MarkLive(r.now, r.newContact())
	}
	var got []Contact
	b.Run("closest", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			got = r.Closest(got[:0], randomID(r.rand), BucketSize, always)
		}
	})
	all := r.All()
	b.Run("get", func(b *testing.B) {
		b.ReportAllocs()
		for i := 0; b.Loop(); i++ {
			r.Get(all[i%len(all)].ID)
		}
	})
	b.Run("hear", func(b *testing.B) {
		b.ReportAllocs()
		for i := 0; b.Loop(); i++ {
			r.AddFound(r.now, all[i%len(all)].Contact)
		}
	})
	b.Run("meet", func(b *testing.B) {
		b.ReportAllocs()
		for i := 0; b.Loop(); i++ {
			r.MarkLive(r.now, all[i%len(all)].Contact)
		}
	})
}
