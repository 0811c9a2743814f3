package machine

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"kith/gossip/internal/simnet"
	"kith/gossip/internal/wire"
	"kith/node"
)

func TestTable_Hash(t *testing.T) {
	s := newSim(t, 5, 30, fastConfig())
	s.Loss = 0.2
	s.BootAll()
	for i := range 20 {
		j := 1 + i%29
		s.Crash(j, i%2 == 0)
		s.Run(3 * time.Second)
		s.Boot(j)
		s.Run(2 * time.Second)
	}
	for _, x := range s.Nodes {
		var root uint64
		var buckets wire.Buckets
		for _, r := range x.Machine.rows {
			if r.status == wire.Alive {
				root ^= r.hash()
				buckets[bucketOf(r.short())] ^= r.hash()
			}
		}
		if root != x.Machine.root || buckets != x.Machine.buckets {
			t.Errorf("n%d: the hash does not match the rows", x.Index)
		}
	}
}

// Dead members are listed for a while and remembered for a day. A few are kept for longer, and get
// occasional hellos, in case they are across a partition.
func TestCollect(t *testing.T) {
	const dead = minLongDead + 3
	s := newCluster(t, 30)
	m := s.Nodes[0].Machine
	for j := 1; j <= dead+1; j++ {
		r := s.row(0, j)
		status := wire.Dead
		if j > dead {
			status = wire.Left
		}
		m.set(r, r.rec, r.inc, status, nil, s.Now)
	}
	m.collect(s.Now + time.Minute)
	if listed, past := len(m.Members(s.Now)), len(m.Past(s.Now)); listed != 30-dead-1 || past != dead+1 || len(m.rows) != 30 {
		t.Errorf("a minute later %d are listed, %d past, of %d rows", listed, past, len(m.rows))
	}
	later := s.Now + rememberFor + time.Second
	m.collect(later)
	if past := len(m.Past(later)); past != 0 || len(m.dead) != minLongDead || len(m.left) != 0 {
		t.Errorf("a day later %d are past, %d dead and %d left members are kept; want 0, %d and 0", past, len(m.dead), len(m.left), minLongDead)
	}
	for k := range K {
		if got := len(m.rings.order[k]); got != len(m.living) {
			t.Errorf("ring %d has %d rows, want %d", k, got, len(m.living))
		}
	}
	hellos := 0
	for range 1000 {
		m.Take()
		m.sendHellos(later, m.heartbeat())
		hellos += len(slices.DeleteFunc(s.sent(0, wire.KindHello), func(o wire.Send) bool { return s.row(0, s.ByID[o.To].Index).status != wire.Dead }))
	}
	if hellos < 10 || hellos > 100 { // 8 of 19 rounds have one to a dead member, a tenth of them to one dead for so long
		t.Errorf("%d of 1000 rounds send one of them a hello, want about 42", hellos)
	}
}

func totalWeight(m *Machine) (sum int) {
	for _, r := range m.rows {
		sum += r.weight()
	}
	return sum
}

func (s *sim) flood(at, from, first, n, size int) {
	for i := first; i < first+n; i++ {
		s.deliver(at, from, wire.KindNews, newMember(invented(s.t, i, size)))
	}
}

func TestMakeRoom_FullTable(t *testing.T) {
	cfg := fastConfig()
	cfg.MaxTable = 1 << 20
	s := newSim(t, 3, 5, cfg)
	s.BootAll()
	s.Run(10 * time.Second)
	m := s.Nodes[1].Machine
	s.flood(1, 2, 0, 200, 7000)
	if m.bytes != totalWeight(m) || m.bytes > cfg.MaxTable || m.bytes < cfg.MaxTable*9/10 {
		t.Errorf("%d bytes counted, %d used; want the same, and at most %d", m.bytes, totalWeight(m), cfg.MaxTable)
	}
	refused := m.Stats().Full
	if want := uint64(5 + 200 - len(m.rows)); refused != want {
		t.Errorf("Full = %d, want %d", refused, want)
	}
	late := invented(t, 1000, 7000)
	join := wire.Join{Entries: chainAndRecord(late)}
	err := m.Receive(s.Now, node.Ref{ID: late.ID, Generation: 5}, wire.KindJoin, join.Append(nil))
	var full *RefusedError
	if want := fmt.Sprintf("gossip: no room for another member: %d of 65536 members, %d of 1048576 bytes (MaxTable in Go)", len(m.rows), m.bytes); !errors.As(err, &full) || !full.Full || err.Error() != want {
		t.Errorf("Receive of a join = %v, want %s", err, want)
	}
	// A longer record of a member is rejected too, and the previous one is kept.
	r := s.row(1, 3)
	old := r.rec
	if err := s.Nodes[3].Machine.Update(s.Now, func(r *wire.Record) {
		r.Meta = map[string][]byte{"a": make([]byte, 1000), "b": make([]byte, 1000), "c": make([]byte, 1000), "d": make([]byte, 1000)}
	}); err != nil {
		t.Fatal(err)
	}
	s.flood(1, 2, 2000, 10, 0) // fill the last gap
	s.deliver(1, 2, wire.KindNews, news(wire.EntryRecord, s.Nodes[3].Machine.self.rec.Raw()))
	if r.rec != old || m.bytes > cfg.MaxTable {
		t.Errorf("a longer record was accepted into a full table of %d bytes", m.bytes)
	}
}

func TestMakeRoom_EvictsDeadMembers(t *testing.T) {
	cfg := fastConfig()
	cfg.MaxTable = 256 << 10
	s := newSim(t, 3, 10, cfg)
	s.BootAll()
	s.Run(10 * time.Second)
	m := s.Nodes[1].Machine
	for _, i := range []int{7, 8} {
		s.Crash(i, false)
		s.Run(20 * time.Second)
	}
	s.flood(1, 2, 0, 300, 300)
	if s.row(1, 7) != nil {
		t.Error("the member that was dead for longest is not evicted")
	}
	if m.bytes != totalWeight(m) || m.bytes > cfg.MaxTable {
		t.Errorf("%d bytes counted, %d used; want the same, and at most %d", m.bytes, totalWeight(m), cfg.MaxTable)
	}
	for k := range K {
		m.rings.sortNew()
		if got := len(m.rings.order[k]); got != len(m.living) {
			t.Errorf("ring %d has %d rows, want %d", k, got, len(m.living))
		}
	}
}

// A verdict is accepted even if the table is full. Its space is freed afterwards.
func TestMakeRoom_CountsProofs(t *testing.T) {
	s := newCluster(t, 10)
	m := s.Nodes[1].Machine
	s.Crash(7, false)
	s.Run(20 * time.Second)
	m.cfg.MaxTable = m.bytes - 1
	m.Tick(s.Now)
	if s.row(1, 7) != nil || m.bytes != totalWeight(m) {
		t.Errorf("the dead member is not evicted: %d bytes of %d", m.bytes, totalWeight(m))
	}
}

func TestTable_Memory(t *testing.T) {
	const n, limit = 10_000, 40 << 20
	heap := func() uint64 {
		var st runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&st)
		return st.HeapAlloc
	}
	s := newSim(t, 1, 1, fastConfig())
	s.Boot(0)
	m := s.Nodes[0].Machine
	m.notary = trustingNotary{}
	before := heap()
	for i := range n {
		if err := m.learnAll(s.Now, chainAndRecord(invented(t, i, 0))); err != nil {
			t.Fatal(err)
		}
	}
	m.Take()
	m.refresh(s.Now)
	m.events = nil
	took := heap() - before
	t.Logf("a view of %d: %.1f MB, counted as %.1f MB", n, float64(took)/1e6, float64(m.bytes)/1e6)
	if took > limit || len(m.rows) != n+1 {
		t.Errorf("%d rows take %d bytes, want at most %d", len(m.rows), took, limit)
	}
	runtime.KeepAlive(m)
}

// After a search without success, the next one waits for a second.
func TestMakeRoom_LongestDeadFirst(t *testing.T) {
	s := newCluster(t, 40)
	m := s.Nodes[1].Machine
	for i := 10; i < 40; i++ {
		r := s.row(1, i)
		m.set(r, r.rec, r.inc, wire.Dead, nil, s.Now-time.Duration(i)*time.Second)
	}
	m.cfg.MaxTable = m.bytes
	if m.evictionFailed = s.Now; m.makeRoom(s.Now, 1, 1000) {
		t.Error("searched for space again immediately")
	}
	s.Now += time.Second
	if !m.makeRoom(s.Now, 1, 1000) || len(m.dead) == 0 {
		t.Fatalf("no space, or no dead member is left")
	}
	for i := 10; i < 40; i++ {
		if gone := s.row(1, i) == nil; gone != (i >= 10+len(m.dead)) {
			t.Errorf("n%d, dead for %d s, evicted: %v, and %d are left", i, i, gone, len(m.dead))
		}
	}
	if m.cfg.MaxTable = 1 << 30; m.exceedsLimits(MaxRows-len(m.rows), 0) || !m.exceedsLimits(MaxRows-len(m.rows)+1, 0) {
		t.Errorf("there is no space for %d rows", MaxRows)
	}
}

// The marks of the previous generation prevent old records from bringing back dead members and those that
// left. Only a newer generation or a refutation does.
func TestMarks_KeepOldRecordsOut(t *testing.T) {
	const reader, liar, left, dead = 1, 5, 4, 6
	for _, with := range []bool{true, false} {
		s := newCluster(t, 10)
		words := map[int][]byte{}
		for _, j := range []int{left, dead} {
			words[j] = newMember(s.Nodes[j].Machine.self.rec)
		}
		s.Nodes[left].Machine.Leave(s.Now)
		s.Settle(s.Nodes[left])
		s.Run(time.Second)
		s.Crash(left, false)
		s.Crash(dead, false)
		s.within(10*time.Second, "dead", func() bool { return s.allHoldDead(dead) })
		s.Run(time.Minute)
		marks := s.Nodes[reader].Machine.Marks(s.Now, 1<<20)
		if len(marks) != 2 || marks[0].At < marks[1].At {
			t.Fatalf("marks %v, want the later one first", marks)
		}
		if few := s.Nodes[reader].Machine.Marks(s.Now, len(marks[0].Words)); len(few) != 1 {
			t.Errorf("%d marks where one fits", len(few))
		}
		if !with {
			marks = nil
		}
		s.restart(reader, marks)
		s.within(5*time.Second, "joined", func() bool { return s.allHoldAlive(reader) && s.Nodes[reader].Machine.Count() == 8 })
		if n := len(s.Nodes[reader].Machine.Members(s.Now)); n != 8 {
			t.Errorf("%d members are listed, want 8", n)
		}
		for j, record := range words {
			s.deliver(reader, liar, wire.KindNews, record)
			r := s.row(reader, j)
			if back := r != nil && r.status == wire.Alive; back == with {
				t.Errorf("marks %v: an old record made n%d return: %v", with, j, back)
			}
		}
		if with {
			s.Boot(dead)
			s.within(2*time.Second, "its next run is known", func() bool { return s.allHoldAlive(dead) })
		}
	}
}

// A mark may be wrong, because the verdict was refuted meanwhile or never reached other members.
// The member itself then refutes it.
func TestMarks_WrongMarkIsRefuted(t *testing.T) {
	s := newCluster(t, 10)
	const reader, j = 1, 4
	r := s.row(reader, j)
	rec, verdict := r.rec, s.verdict(j, true, 2, 3)
	mark := Mark{At: s.Now - time.Minute, Words: append(news(wire.EntryRecord, rec.Raw()), news(wire.EntryVerdict, verdict)...)}
	s.restart(reader, []Mark{mark})
	if s.row(reader, j).status != wire.Dead {
		t.Fatal("the mark was rejected")
	}
	s.within(2*time.Second, "all agree", s.allAgree)
	s.checkNoWrongDeaths(t)
}

func TestRecall_VerifiesMarks(t *testing.T) {
	s := newCluster(t, 10)
	const reader, j = 1, 4
	if err := s.Nodes[j].Machine.Update(s.Now, func(*wire.Record) {}); err != nil { // so that there is an earlier record
		t.Fatal(err)
	}
	self := s.Nodes[j].Machine.self
	record := slices.Clip(news(wire.EntryRecord, self.rec.Raw())) // clipped so that each append copies it
	forged := append([]byte{}, record...)
	forged[len(forged)-1] ^= 1
	leave := s.claimOf(j, j, self.inc, wire.Left)
	fresh := func() *Machine {
		m, err := New(s.cfg, *s.Nodes[reader].Machine.self.rec, s.Nodes[reader].Key(), s.Nodes[reader].Notary, rand.New(rand.NewPCG(1, 1)), s.Now)
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	leaveWith := func(change func(*wire.Claim)) []byte {
		c := wire.Claim{Short: self.short(), Generation: self.rec.Generation, Incarnation: self.inc, Record: self.inc, Status: wire.Left}
		change(&c)
		c.Signature = simnet.Checksum(self.rec.ID[:], c.Message(self.rec.ID))
		return append(record, news(wire.EntryClaim, c.Append(nil))...)
	}
	verdictWith := func(change func(*wire.Verdict)) []byte {
		v := wire.Verdict{Short: self.short(), Generation: self.rec.Generation, Incarnation: self.inc}
		change(&v)
		return append(record, news(wire.EntryVerdict, v.Append(nil))...)
	}
	verdict := s.verdict(j, true, 2, 3)
	for _, c := range []struct {
		name  string
		ago   time.Duration
		words []byte
		taken bool
	}{
		{"a leave", time.Hour, append(record, news(wire.EntryClaim, leave)...), true},
		{"too old", 25 * time.Hour, append(record, news(wire.EntryClaim, leave)...), false},
		{"a leave signed by another node", 0, append(record, news(wire.EntryClaim, s.claimOf(j, 5, self.inc, wire.Left))...), false},
		{"a refutation", 0, append(record, news(wire.EntryClaim, s.claimOf(j, j, self.inc+1, wire.Alive))...), false},
		{"a changed record", 0, append(forged, news(wire.EntryClaim, leave)...), false},
		{"the leave of another generation", 0, leaveWith(func(c *wire.Claim) { c.Generation-- }), false},
		{"the leave of another record", 0, leaveWith(func(c *wire.Claim) { c.Record-- }), false},
		{"a leave that precedes its record", 0, leaveWith(func(c *wire.Claim) { c.Incarnation-- }), false},
		{"a verdict", 0, append(record, news(wire.EntryVerdict, verdict)...), true},
		{"a damaged verdict", 0, append(record, news(wire.EntryVerdict, verdict[:len(verdict)-1])...), false},
		{"a verdict of another kind", 0, append(record, news(wire.EntryRenewal, verdict)...), false},
		{"a record of another kind", 0, append(news(wire.EntryRenewal, self.rec.Raw()), news(wire.EntryClaim, leave)...), false},
		{"a verdict on another member", 0, verdictWith(func(v *wire.Verdict) { v.Short++ }), false},
		{"a verdict on another generation", 0, verdictWith(func(v *wire.Verdict) { v.Generation-- }), false},
		{"a refuted verdict", 0, verdictWith(func(v *wire.Verdict) { v.Incarnation-- }), false},
		{"a very high incarnation", 0, verdictWith(func(v *wire.Verdict) { v.Incarnation += maxUnseenRecords + 1 }), false},
		{"only a record", 0, record, false},
		{"nothing", 0, nil, false},
		{"garbage", 0, []byte("garbage"), false},
	} {
		m := fresh()
		m.Recall(s.Now, Mark{s.Now - c.ago, c.words})
		if r := m.rows[self.short()]; (r != nil) != c.taken || r != nil && (r.status == wire.Alive || m.Count() != 1) {
			t.Errorf("%s: accepted %v, want %v", c.name, r != nil, c.taken)
		}
		if m.Recall(s.Now, Mark{s.Now, append(news(wire.EntryRecord, m.self.rec.Raw()), news(wire.EntryClaim, leave)...)}); m.self.status != wire.Alive {
			t.Errorf("%s: a mark ended this node itself", c.name)
		}
	}
}

func TestMarks_OnlyRecentAndProved(t *testing.T) {
	const at, proved, unproved = 0, 1, 2
	s := newCluster(t, 5)
	m := s.Nodes[at].Machine
	for j, proof := range map[int]*wire.Entry{proved: keep(wire.EntryVerdict, s.verdict(proved, true, 3, 4)), unproved: nil} {
		r := s.row(at, j)
		m.set(r, r.rec, r.inc, wire.Dead, proof, s.Now)
	}
	for age, want := range map[time.Duration]int{rememberFor: 1, rememberFor + time.Second: 0} {
		if got := len(m.Marks(s.Now+age, 1<<20)); got != want {
			t.Errorf("%d marks after %v, want %d", got, age, want)
		}
	}
}

// An id that begins like that of a member does not stand for that member.
func TestRowOf_WholeID(t *testing.T) {
	s := newRouted(t, 5, 1)
	m, member := s.Nodes[1].Machine, s.Nodes[2].ID
	similar := member
	similar[len(similar)-1]++
	for _, id := range []node.ID{similar, member} {
		m.cfg.Peers = func() []node.ID { return []node.ID{id} }
		m.RequestDial(s.Now, id)
		for name, found := range map[string]bool{
			"RequestDial":  len(s.sent(1, wire.KindDial)) > 0,
			"IsFullMember": m.IsFullMember(id),
			"Inquire":      m.Inquire(s.Now, id) != nil,
			"peers":        len(m.peers()) > 0,
		} {
			if found != (id == member) {
				t.Errorf("%s finds a member: %v, want %v", name, found, id == member)
			}
		}
	}
}
