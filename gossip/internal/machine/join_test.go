package machine

import (
	"errors"
	"slices"
	"testing"
	"time"

	"kith/gossip/internal/wire"
	"kith/internal/seeded"
	"kith/node"
)

// A joining node asks its seeds every second until one answers, and more slowly if it is rejected.
// Then it announces itself.
func TestJoin_RetriesUntilAnswered(t *testing.T) {
	s := newCluster(t, 10)
	s.Cut = func(a, b *simNode) bool { return true }
	x := s.Boot(9)
	m := x.Machine
	asks := func() (n int) {
		out, _ := m.Take()
		for _, o := range out {
			if o.Kind == wire.KindJoin && o.Host != "" {
				n++
			}
		}
		return n
	}
	for k := range 3 {
		s.Now = m.joinAt
		if m.Tick(s.Now); asks() != 1 || m.joinAt != s.Now+joinEvery {
			t.Errorf("it does not try a %d. time", k+2)
		}
	}
	if m.Denied(s.Now); m.joinAt != s.Now+deniedBackoff {
		t.Errorf("after a refusal it retries in %v, want %v", m.joinAt-s.Now, deniedBackoff)
	}
	m.Answered(m.seeds[0].host, s.Nodes[0].ID)
	s.Nodes[0].Machine.sendTable(s.Now, peer{id: x.ID}, s.Nodes[0].Machine.living)
	for _, o := range s.sent(0, wire.KindTable) {
		s.deliver(9, 0, o.Kind, o.Payload)
	}
	if n := len(s.sent(9, wire.KindNews)); !m.Joined() || n < K-1 {
		t.Errorf("joined %v, and sent its record to %d nodes", m.Joined(), n)
	}
}

func TestJoin_OwnAddressAsSeed(t *testing.T) {
	s := newCluster(t, 3)
	s.Cut = func(a, b *simNode) bool { return true }
	m := s.Boot(2).Machine
	if m.Answered(m.seeds[0].host, s.Nodes[0].ID); m.Joined() {
		t.Error("joined, although another node answered")
	}
	if m.Answered(m.seeds[0].host, s.Nodes[2].ID); !m.Joined() {
		t.Error("not joined, although it is the only node")
	}
}

// A seed forwards the record of a joining node. It sends its table once a second at most to one
// run, and an empty one to a node that has most of it already.
func TestJoin_SeedSendsTable(t *testing.T) {
	s := newCluster(t, 50)
	m := s.Nodes[0].Machine
	rec := invented(t, 1, 0)
	ask := func(gen uint64, count int) (tables, news int) {
		m.Take()
		j := wire.Join{Count: uint32(count), Entries: chainAndRecord(rec)}
		if err := m.Receive(s.Now, node.Ref{ID: rec.ID, Generation: gen}, wire.KindJoin, j.Append(nil)); err != nil {
			t.Error(err)
		}
		out, _ := m.Take()
		for _, o := range out {
			switch o.Kind {
			case wire.KindNews:
				news++
			case wire.KindTable:
				if v, err := wire.ParseTable(o.Payload); err != nil || !v.Last || len(v.Entries) > 0 != (count < 25) {
					t.Errorf("a node that knows %d members gets %d entries, %v", count, len(v.Entries), err)
				}
				tables++
			}
		}
		return tables, news
	}
	if tables, news := ask(5, 1); tables != 1 || news < K-1 {
		t.Errorf("a joining node gets %d tables, and its record is sent to %d", tables, news)
	}
	if tables, _ := ask(5, 1); tables != 0 {
		t.Error("it gets another table immediately")
	}
	if tables, _ := ask(6, 30); tables != 1 {
		t.Error("its next run gets no answer")
	}
}

// The node can then refute that.
func TestJoin_DeadOrLeftNodeIsNotified(t *testing.T) {
	for _, c := range []struct {
		status wire.Status
		want   wire.Kind
	}{{wire.Dead, wire.KindNotice}, {wire.Left, wire.KindNews}} {
		s := newCluster(t, 10)
		m, r := s.Nodes[0].Machine, s.row(0, 4)
		proof := keep(wire.EntryClaim, s.claimOf(4, 4, r.inc, wire.Left))
		if c.status == wire.Dead {
			proof = keep(wire.EntryVerdict, s.verdict(4, true, 2, 3))
		}
		m.set(r, r.rec, r.inc, c.status, proof, s.Now)
		m.Take()
		s.deliver(0, 4, wire.KindJoin, s.Nodes[4].Machine.joinMessage(s.Now))
		out, _ := m.Take()
		if !slices.ContainsFunc(out, func(o wire.Send) bool { return o.Kind == c.want && o.To == s.Nodes[4].ID }) {
			t.Errorf("with status %d it gets no %v", c.status, c.want)
		}
	}
}

// Such a member is notified as soon as the table arrives.
func TestJoin_MemberThatPreviousRunConsideredDead(t *testing.T) {
	s := newCluster(t, 10)
	m, r := s.Nodes[1].Machine, s.row(1, 4)
	m.set(r, r.rec, r.inc, wire.Dead, keep(wire.EntryVerdict, s.verdict(4, true, 2, 3)), s.Now)
	m.Take()
	table := wire.Table{Entries: chainAndRecord(r.rec)}
	s.deliver(1, 0, wire.KindTable, table.Append(nil))
	if out := s.sent(1, wire.KindNotice); len(out) != 1 || out[0].To != s.Nodes[4].ID || r.status != wire.Dead {
		t.Errorf("%d notices, status %d; want one to n4, which stays dead until it answers", len(out), r.status)
	}
}

func TestJoin_IncompatibleVersionIsRefused(t *testing.T) {
	s := newCluster(t, 3)
	other := append([]byte(nil), recordOf(t, 7, nil).Raw()...)
	other[1+64] = 2
	for want, list := range map[string][]wire.Entry{
		"gossip: record of version 2, only version 1 is read here":     {{Kind: wire.EntryRecord, Body: other}},
		"gossip: version 1.2.3 cannot join a cluster of version 0.1.0": chainAndRecord(recordOf(t, 8, func(r *wire.Record) { r.Version = [3]uint16{1, 2, 3} })),
	} {
		join := wire.Join{Entries: list}
		err := s.Nodes[0].Machine.Receive(s.Now, node.Ref{ID: node.ID{7, 1, 2, 3}, Generation: 5}, wire.KindJoin, join.Append(nil))
		var refused *RefusedError
		if !errors.As(err, &refused) || refused.Full || err.Error() != want {
			t.Errorf("Receive = %v, want a RefusedError: %s", err, want)
		}
	}
}

func TestJoin_LargeTable(t *testing.T) {
	members := shortOrLong(100, 640) // of 16 KB each
	s := newSim(t, 1, 3, fastConfig())
	s.BootAll()
	for i := range members {
		if err := s.Nodes[0].Machine.learnAll(s.Now, chainAndRecord(large(t, i))); err != nil {
			t.Fatal(err)
		}
	}
	s.Nodes[0].Machine.Take()
	s.Nodes[2].Up = false
	s.Nodes[2].Machine = nil
	x := s.Boot(2)
	start := s.Now
	s.within(5*time.Second, "joined", func() bool { return x.Machine.joined && len(x.Machine.rows) >= members })
	t.Logf("%.1f MB in %v", float64(x.Machine.bytes)/2e6, s.Now-start)
}

// The test counts the hellos to random members, to seeds and to dead members in 10,000 rounds. With 1,000, chance
// alone exceeded the tolerance for about one seed in 200.
func TestHello_Frequency(t *testing.T) {
	seeded.Vary(t)
	const rounds, n = 10_000, 50
	for _, c := range []struct {
		name                string
		dead                int
		alone, repaired     bool
		members, seed, gone int // approximate counts
	}{
		{name: "stable"},
		{name: "after a repair", repaired: true, members: rounds / 10, seed: 1600},
		{name: "some are dead", dead: 10, gone: 2440},
		{name: "half are dead", dead: 25, members: rounds / 10, seed: rounds * 16 / 25, gone: rounds * 25 / 26},
		{name: "most are dead", dead: 40, members: rounds / 10, seed: rounds, gone: rounds},
		{name: "isolated", alone: true, members: rounds / 10, seed: rounds},
	} {
		s := newCluster(t, n)
		m := s.Nodes[1].Machine
		for i := range c.dead {
			r := s.row(1, n-1-i)
			m.set(r, r.rec, r.inc, wire.Dead, nil, s.Now)
		}
		m.refresh(s.Now)
		if c.alone {
			s.Now += 5 * time.Second
		}
		if c.repaired {
			m.lastRepair = s.Now
		}
		m.Take()
		members, seed, gone := 0, 0, 0
		for range rounds {
			m.sendHellos(s.Now, m.heartbeat())
		}
		for _, o := range s.sent(1, wire.KindHello) {
			switch i := s.ByID[o.To].Index; {
			case i == 0:
				seed++
			case i >= n-c.dead:
				gone++
			default:
				members++
			}
		}
		for what, v := range map[string][2]int{"members": {members, c.members}, "the seed": {seed, c.seed}, "dead members": {gone, c.gone}} {
			if v[0] < v[1]*7/10 || v[0] > v[1]*13/10 {
				t.Errorf("%s: %s got %d hellos, want about %d", c.name, what, v[0], v[1])
			}
		}
	}
}

// The members that have heard of a joining node send it heartbeats. So it can get the table from them if the seed's
// answer is held up, but it has not joined until that arrives.
func TestJoin_TableOfSeedIsLate(t *testing.T) {
	s := newCluster(t, 50)
	seed, x := s.Nodes[0], s.Nodes[9]
	s.Cut = func(from, to *simNode) bool { return from == seed && to == x }
	s.Run(s.Max) // until its earlier messages have arrived
	m := s.Boot(x.Index).Machine
	s.within(2*time.Second, "it knows another member", func() bool { return len(m.living) > 1 })
	oneRepair := 4 * s.Max
	s.within(oneRepair, "it knows all members", func() bool { return len(m.living) == len(s.Nodes) })
	if m.Joined() {
		t.Error("joined, although no seed has sent its table")
	}
	s.Cut = nil
	s.within(joinEvery+2*s.Max, "it joins when the seed's table arrives", m.Joined)
}

func TestSendSeedHello_AddedSeed(t *testing.T) {
	const at, j, host = 0, 4, "added:1"
	ephemeral := func(r *row) {
		chain := *r.chain // all nodes share it
		chain.Ephemeral = true
		r.chain = &chain
	}
	replaced := func(r *row) { r.excused = true }
	for _, c := range []struct {
		name        string
		relays      int
		change      func(*row)
		deadFor     time.Duration
		unsettled   bool
		kept, asked bool
	}{
		{name: "permanent", deadFor: fadedAfter, kept: true, asked: true},
		{name: "ephemeral", change: ephemeral, deadFor: fadedAfter},
		{name: "replaced", change: replaced, deadFor: fadedAfter},
		{name: "ephemeral, but only just dead", change: ephemeral, deadFor: fadedAfter - time.Second, kept: true, asked: true},
		{name: "absent", relays: 2, kept: true},
		{name: "absent, while this node is unsettled", relays: 2, unsettled: true, kept: true, asked: true},
	} {
		s := newRouted(t, 10, c.relays)
		m, r := s.Nodes[at].Machine, s.row(at, j)
		m.cfg.Seeds, m.seeds = nil, nil
		m.AddSeed(s.Now, host)
		m.Answered(host, r.rec.ID)
		m.set(r, r.rec, r.inc, wire.Dead, nil, m.lastTick-c.deadFor)
		if c.change != nil {
			c.change(r)
		}
		m.Take()
		m.sendSeedHello(m.heartbeat(), c.unsettled)
		if asked := len(s.sent(at, wire.KindJoin)) > 0; m.HasSeed(host) != c.kept || asked != c.asked {
			t.Errorf("%s: kept = %v and asked = %v, want %v and %v", c.name, m.HasSeed(host), asked, c.kept, c.asked)
		}
	}
}
