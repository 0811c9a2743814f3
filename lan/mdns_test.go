package lan

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"
	"time"

	"kith/crypto"
	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/node"
)

// A network is an in-memory link with its own clock. It encodes and parses all messages. Its random
// seed is fixed, so every run is the same.
type network struct {
	t        testing.TB
	now      time.Time
	loss     float64
	rng      *rand.Rand
	hosts    []*host
	messages int
	bytes    int
}

type host struct {
	mdns      *mdns
	self      *node.Local
	addr      netip.Addr
	left      bool
	announced int // number of announcements sent
}

func newNetwork(t testing.TB, hosts int, loss float64) *network {
	t.Helper()
	return newNetworkWith(t, hosts, loss, rand.New(rand.NewPCG(seeded.Scenario(t, uint64(hosts)), 0)))
}

func newNetworkWith(t testing.TB, hosts int, loss float64, rng *rand.Rand) *network {
	t.Helper()
	w := &network{t: t, now: time.Unix(1_700_000_000, 0), loss: loss, rng: rng}
	for range hosts {
		w.join()
	}
	return w
}

func (w *network) join() *host {
	w.t.Helper()
	n := len(w.hosts)
	key, err := crypto.ParseKeyHex(fmt.Sprintf("%064x", n+1))
	if err != nil {
		w.t.Fatal(err)
	}
	h := &host{self: node.NewLocalV4(key), addr: netip.AddrFrom4([4]byte{10, 0, byte(n / 250), byte(n%250 + 1)})}
	h.self.SetListen(netip.AddrPortFrom(h.addr, 30303))
	h.mdns = newMDNS(h.self.ID(), openNode, w.rng)
	h.mdns.restart(w.now)
	w.hosts = append(w.hosts, h)
	return h
}

// run advances the clock and sends all due messages.
func (w *network) run(span time.Duration) {
	w.t.Helper()
	for end := w.now.Add(span); ; {
		next := end
		for _, h := range w.hosts {
			if at := h.mdns.next(); !h.left && at.Before(next) {
				next = at
			}
		}
		if w.now = next; !next.Before(end) {
			return
		}
		for _, h := range w.hosts {
			if !h.left {
				w.sendDue(h)
			}
		}
	}
}

func (w *network) sendDue(h *host) {
	query, announce := h.mdns.due(w.now)
	if query {
		b, err := packQuery(h.mdns.known(w.now))
		w.send(h.addr, b, err)
	}
	if announce {
		h.announced++
		w.send(h.addr, h.announcement(), nil)
	}
}

func (h *host) announcement() []byte {
	a := announcement{label: labelOf(h.self.ID()), key: enrKey, text: h.self.Node().Record.String(), port: 30303, addrs: []netip.Addr{h.addr}, goodbye: h.left}
	b, err := a.pack(nil)
	if err != nil {
		panic(err)
	}
	return b
}

// send also delivers to the sender.
func (w *network) send(from netip.Addr, b []byte, err error) {
	w.t.Helper()
	if err != nil || len(b) > 1400 {
		w.t.Fatalf("message of %d bytes, %v; want at most 1400", len(b), err)
	}
	w.messages++
	w.bytes += len(b)
	for _, h := range w.hosts {
		if h.left || w.rng.Float64() < w.loss {
			continue
		}
		m, err := parse(b, labelOf(h.self.ID()))
		if err != nil {
			w.t.Fatal(err)
		}
		h.mdns.receive(m, from, w.now)
	}
}

// missing counts the pairs of hosts that have not found each other.
func (w *network) missing() (n int) {
	for _, h := range w.hosts {
		for _, other := range w.hosts {
			if h != other && !h.left && !other.left && h.mdns.neighbours[other.self.ID()] == nil {
				n++
			}
		}
	}
	return n
}

func TestMDNS_NodesFindEachOther(t *testing.T) {
	for _, c := range []struct {
		hosts int
		loss  float64
		after time.Duration
	}{
		{2, 0, 200 * time.Millisecond},
		{2, 0.3, 15 * time.Second},
		{15, 0, 200 * time.Millisecond},
		{15, 0.2, 30 * time.Second},
	} {
		rng := seeded.Rand(t, uint64(c.hosts))
		if c.loss > 0 { // no deadline holds for every pattern of losses: see TestMDNS_RandomLoss
			rng = rand.New(rand.NewPCG(uint64(c.hosts), 0))
		}
		w := newNetworkWith(t, c.hosts, c.loss, rng)
		w.run(c.after)
		if n := w.missing(); n > 0 {
			t.Errorf("%d nodes, loss %v: %d pairs have not found each other after %v", c.hosts, c.loss, n, c.after)
		}
		joined := w.join()
		w.run(announceInterval + c.after) // a node that has just been announced waits
		if n := w.missing(); n > 0 {
			t.Errorf("%d nodes, loss %v: %d pairs have not found each other %v after a node has joined", c.hosts, c.loss, n, c.after)
		}
		for _, n := range joined.mdns.neighbours {
			if want := netip.AddrPortFrom(n.addrs[0].addr.Addr(), 30303); n.addrs[0].addr != want {
				t.Errorf("found at %v, want %v", n.addrs[0].addr, want)
			}
		}
	}
}

// At 30 % loss, a query or its response is lost with a probability of 0.51. A new node sends five queries in 16 s, so
// it misses a silent neighbour in up to 3.5 % of the networks. Three queries would allow 13 %.
func TestMDNS_RandomLoss(t *testing.T) {
	tier.Slow(t)
	const networks, limit = 500, 40
	rng, missing := seeded.Rand(t, 1), 0
	for range networks {
		w := newNetworkWith(t, 1, 0.3, rng)
		w.run(time.Minute)
		w.join()
		w.run(16 * time.Second)
		missing += min(w.missing(), 1)
	}
	t.Logf("a node was missing in %d of %d networks", missing, networks)
	if missing > limit {
		t.Errorf("want at most %d", limit)
	}
}

// A stable network has only a few messages per hour and forgets no node.
func TestMDNS_FewMessages(t *testing.T) {
	w := newNetwork(t, 15, 0)
	w.run(time.Minute)
	messages, bytes := w.messages, w.bytes
	w.run(12 * time.Hour)
	if w.missing() > 0 {
		t.Errorf("%d pairs have lost each other", w.missing())
	}
	if perHour := float64(w.messages-messages) / 15 / 12; perHour > 6 {
		t.Errorf("each of 15 nodes sends %.1f messages per hour, want at most 6", perHour)
	}
	t.Logf("%d messages and %d bytes in the first minute, %d and %d in the next 12 hours", messages, bytes, w.messages-messages, w.bytes-bytes)
}

func TestMDNS_Goodbye(t *testing.T) {
	w := newNetwork(t, 3, 0)
	w.run(time.Second)
	leaving := w.hosts[0]
	leaving.left = true
	w.send(leaving.addr, leaving.announcement(), nil)
	for _, h := range w.hosts[1:] {
		h.mdns.expire(w.now)
		if len(h.mdns.neighbours) != 1 {
			t.Errorf("%d neighbours after one of two has left, want 1", len(h.mdns.neighbours))
		}
	}
	// A node that fails without a goodbye expires.
	w.hosts[1].left = true
	w.run(longTTL + time.Hour)
	w.hosts[2].mdns.expire(w.now)
	if n := len(w.hosts[2].mdns.neighbours); n != 0 {
		t.Errorf("%d neighbours an hour after the last one has expired, want none", n)
	}
}

func TestMDNS_QueryFlood(t *testing.T) {
	w := newNetwork(t, 2, 0)
	w.run(time.Minute)
	query, err := packQuery(nil)
	if err != nil {
		t.Fatal(err)
	}
	before := w.hosts[0].announced
	for range 10_000 { // in ten seconds
		w.send(netip.MustParseAddr("10.9.9.9"), query, nil)
		w.run(time.Millisecond)
	}
	if n := w.hosts[0].announced - before; n < 9 || n > 11 {
		t.Errorf("%d responses to 10000 queries in 10s, want 10", n)
	}
}

// An attacker with many keys can neither use unlimited memory or CPU time nor keep other nodes out
// for long.
func TestMDNS_NodeFlood(t *testing.T) {
	w := newNetwork(t, 2, 0)
	victim := w.hosts[0].mdns
	evil := netip.MustParseAddr("10.9.9.9")
	for i := range 600 {
		key, err := crypto.ParseKeyHex(fmt.Sprintf("%064x", 1000+i))
		if err != nil {
			t.Fatal(err)
		}
		a := announcement{label: "x", key: enrKey, text: node.NewLocalV4(key).Node().Record.String(), port: 1, addrs: []netip.Addr{evil}}
		victim.receive(message{announcements: []announcement{a}}, evil, w.now)
		if i%maxChecks == maxChecks-1 {
			w.run(time.Second)
		}
	}
	if n := len(victim.neighbours); n != maxNeighbours {
		t.Errorf("%d neighbours, want %d", n, maxNeighbours)
	}
	w.run(time.Second)
	w.send(w.hosts[1].addr, w.hosts[1].announcement(), nil)
	if w.missing() > 0 {
		t.Error("an honest node is not found after the flood")
	}
	victim.checksSince = w.now.Add(-time.Second)
	for range 1000 {
		victim.receive(message{announcements: []announcement{{label: "x", key: enrKey, text: "enr:" + strings.Repeat("A", 200), port: 1, addrs: []netip.Addr{evil}}}}, evil, w.now)
	}
	if victim.allowCheck(evil, w.now) {
		t.Error("the number of records verified for one address is not limited")
	}
	if !victim.allowCheck(w.hosts[1].addr, w.now) {
		t.Error("one address uses up the limit for all others")
	}
	for ip := evil.Next(); victim.allowCheck(ip, w.now); ip = ip.Next() {
	}
	if victim.allowCheck(w.hosts[1].addr, w.now) || !victim.allowCheck(evil, w.now.Add(time.Second)) {
		t.Error("the total number of records verified per second is not limited")
	}
}

func TestMDNS_ForgedAnnouncements(t *testing.T) {
	w := newNetwork(t, 2, 0)
	w.run(time.Second)
	a, b := w.hosts[0], w.hosts[1]
	evil := netip.MustParseAddr("10.9.9.9")
	receive := func(from netip.Addr, all ...announcement) {
		for i := range all {
			all[i].addrs = []netip.Addr{from}
		}
		a.mdns.receive(message{announcements: all}, from, w.now)
	}
	record := b.self.Node().Record.String()
	damaged := strings.Replace(record, record[20:24], "AAAA", 1)
	receive(evil, announcement{label: "x", key: enrKey, text: damaged, port: 1})
	if len(a.mdns.neighbours) != 1 {
		t.Error("a record with an invalid signature was accepted")
	}
	// A valid record from a false address adds an address to dial, but keeps the true one.
	receive(evil, announcement{label: "x", key: enrKey, text: record, port: 1}, announcement{label: "x", key: enrKey, text: record, port: 2})
	receive(netip.MustParseAddr("10.9.9.8"), announcement{label: "x", key: enrKey, text: record, port: 1, goodbye: true})
	n, _ := a.mdns.take(w.now.Add(gatherDelay))
	if n == nil || n.ID != b.self.ID() || fmt.Sprint(n.Hosts) != "[10.9.9.9:2 10.0.0.2:30303]" {
		t.Errorf("take = %v, want the node at the false and the true address", n)
	}
	// An older record does not replace the current one.
	b.self.SetListen(netip.AddrPortFrom(b.addr, 30304))
	w.run(time.Second)
	w.send(b.addr, b.announcement(), nil)
	receive(evil, announcement{label: "x", key: enrKey, text: record, port: 1})
	if got := a.mdns.neighbours[b.self.ID()].node.Record; !got.Equal(b.self.Node().Record) {
		t.Errorf("the record has seq %d after an old one was received, want %d", got.Seq(), b.self.Node().Record.Seq())
	}
}

// Routers can repeat multicast DNS in other networks. The source of the messages is then the
// router.
func TestMDNS_RepeatedAnnouncements(t *testing.T) {
	w := newNetwork(t, 2, 0)
	m, record := w.hosts[0].mdns, w.hosts[1].self.Node().Record.String()
	router := netip.MustParseAddr("10.0.0.254")
	for _, c := range []struct {
		name    string
		from    netip.Addr
		goodbye bool
		addrs   string
		want    string
	}{
		{"no address", router, false, "", "[]"},
		{"only addresses of other links and the Internet", router, false, "203.0.113.7 127.0.0.1 169.254.1.1 fe80::7 2001:db8::7 224.0.0.1", "[]"},
		{"private addresses", router, false, "10.2.0.7 fd00::7 203.0.113.7", "[[fd00::7]:7 10.2.0.7:7]"},
		{"directly, with a source that the router has kept", netip.MustParseAddr("10.2.0.7"), false, "10.2.0.7 10.2.0.8", "[10.2.0.7:7 [fd00::7]:7]"},
		{"directly on the link", netip.MustParseAddr("fe80::7%eth0"), false, "fe80::7", "[10.2.0.7:7 [fd00::7]:7 [fe80::7%eth0]:7]"},
		{"many others cannot replace the direct ones", router, false, "10.9.0.1 10.9.0.2 10.9.0.3 10.9.0.4", "[10.2.0.7:7 10.9.0.4:7 10.9.0.3:7 [fe80::7%eth0]:7]"},
		{"a repeated goodbye affects only repeated addresses", router, true, "10.2.0.7 10.9.0.4", "[10.2.0.7:7 10.9.0.3:7 [fe80::7%eth0]:7]"},
	} {
		a := announcement{label: "x", key: enrKey, text: record, port: 7, goodbye: c.goodbye}
		for addr := range strings.FieldsSeq(c.addrs) {
			a.addrs = append(a.addrs, netip.MustParseAddr(addr))
		}
		m.receive(message{announcements: []announcement{a}}, c.from, w.now)
		w.now = w.now.Add(nodeInterval)
		got := "[]"
		if n, _ := m.take(w.now); n != nil {
			got = fmt.Sprint(n.Hosts)
		}
		if got != c.want {
			t.Errorf("%s: the node is dialled at %s, want %s", c.name, got, c.want)
		}
	}
}

// A node that cannot receive announcements finds new nodes by its queries.
func TestMDNS_Polling(t *testing.T) {
	m := newNetwork(t, 1, 0).hosts[0].mdns
	m.polling = true
	queries := make(map[int]int) // by hour
	for start := m.next(); m.next().Sub(start) < 3*time.Hour; {
		now := m.next()
		if query, _ := m.due(now); query {
			queries[int(now.Sub(start)/time.Hour)]++
		}
	}
	if queries[1] != 60 || queries[2] != 60 {
		t.Errorf("queries by hour = %v, want 60 after the first hour", queries)
	}
}

func TestMDNS_Take(t *testing.T) {
	w := newNetwork(t, 3, 0)
	w.run(time.Second)
	m := w.hosts[0].mdns
	returned := 0
	for end := w.now.Add(10*time.Minute - time.Second); w.now.Before(end); {
		n, due := m.take(w.now)
		if n == nil {
			w.run(due.Sub(w.now))
			continue
		}
		returned++
	}
	if returned != 20 {
		t.Errorf("two nodes were returned %d times in ten minutes, want 20", returned)
	}
	m.neighbours = map[node.ID]*neighbour{}
	if n, due := m.take(w.now); n != nil || !due.IsZero() {
		t.Errorf("take without neighbours = %v, %v; want nil and the zero time", n, due)
	}
}
