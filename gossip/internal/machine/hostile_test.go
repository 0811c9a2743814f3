package machine

import (
	"testing"
	"time"

	"kith/gossip/internal/phi"
	"kith/gossip/internal/simnet"
	"kith/gossip/internal/wire"
	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/node"
)

func FuzzReceive(f *testing.F) {
	s := newSim(f, 1, 8, fastConfig())
	s.BootAll()
	s.Run(3 * time.Second)
	j := s.Nodes[2].Machine.self
	f.Add(uint8(wire.KindHeartbeat), s.Nodes[1].Machine.heartbeat())
	f.Add(uint8(wire.KindNews), news(wire.EntryRecord, j.rec.Raw()))
	f.Add(uint8(wire.KindNews), news(wire.EntryVerdict, s.verdict(2, true, 3, 4)))
	f.Add(uint8(wire.KindNews), newMember(invented(f, 1, 0)))
	f.Add(uint8(wire.KindNews), wire.AppendEntries(nil, wire.Pack(append(chainAndRecord(invented(f, 2, 0)), chainAndRecord(invented(f, 3, 0))...))))
	f.Add(uint8(wire.KindNews), wire.AppendEntries(nil, fakeChains(s.Nodes[1].ID, j.rec.ID)))
	f.Add(uint8(wire.KindBuckets), s.Nodes[1].Machine.buckets.Append(nil))
	f.Add(uint8(wire.KindWant), (&wire.Want{Rows: []uint64{j.short()}, New: []uint64{7}}).Append(nil))
	f.Add(uint8(wire.KindJoin), s.Nodes[2].Machine.joinMessage(s.Now))
	f.Fuzz(func(t *testing.T, kind uint8, payload []byte) {
		m := s.Nodes[0].Machine
		from := node.Ref{ID: s.Nodes[1].ID, Generation: s.Nodes[1].Generation}
		s.Now += time.Millisecond
		_ = m.Receive(s.Now, from, wire.Kind(kind), payload)
		m.Tick(s.Now)
		out, _ := m.Take()
		for _, o := range out {
			if len(o.Payload) > wire.MaxMessage {
				t.Errorf("a %v of %d bytes", o.Kind, len(o.Payload))
			}
		}
	})
}

// Everything that a node remembers about others is limited.
func TestHostile_MemoryIsLimited(t *testing.T) {
	s := newCluster(t, 10)
	m := s.Nodes[1].Machine
	outsider := func(i int) peer {
		id := node.ID{byte(i >> 8), byte(i), 1}
		return peer{id: id, short: wire.Short(id)}
	}
	rowOf := func(i int) *row { return &row{rec: &wire.Record{ID: outsider(i).id}} }
	sub := &subject{row: s.row(1, 4), rhythm: m.cfg.Rhythm, win: phi.Open(s.Now), nonce: 1, rounds: 1}
	for _, c := range []struct {
		name string
		max  int
		do   func(i int)
		size func() int
	}{
		{"members with votes", maxVoteSets, func(i int) { m.votesOn(s.Now, rowOf(i)) }, func() int { return len(m.votes) }},
		{"votes about one member", wire.MaxVotes, func(i int) { m.votesOn(s.Now, rowOf(0)).add(receivedVote{voter: rowOf(i)}) }, func() int { return len(m.votesOn(s.Now, rowOf(0)).votes) }},
		{"repairs", maxRepairs, func(i int) { m.expect(s.Now, outsider(i), deltaStep) }, func() int { return len(m.repairs) }},
		{"pending verdicts", maxPendingVerdicts, func(i int) { m.accuse(s.Now, rowOf(i), &wire.Verdict{}, answerWait, 0, fromRepair) }, func() int { return len(m.accused) }},
		{"actions", maxActions, func(i int) { m.mayRepeat(s.Now, time.Second, action{to: uint64(i)}) }, func() int { return len(m.done) }},
		{"peers with invalid certificates", maxWastedPeers, func(i int) { _, _ = m.verifyChain(s.Now, outsider(i), node.ID{}, nil) }, func() int { return len(m.wasted) }},
		{"added seeds", maxAddedSeeds + 1, func(i int) { m.AddSeed(s.Now, string(rune('a'+i))) }, func() int { return len(m.seeds) }},
		{"relays of one subject", maxRelays, func(int) { m.probe(s.Now, sub) }, func() int { return len(sub.relays) }},
	} {
		most := 0
		for i := range 3 * c.max {
			c.do(i)
			most = max(most, c.size())
		}
		if m.Take(); most != c.max {
			t.Errorf("%s: %d, want at most %d", c.name, most, c.max)
		}
	}
}

func TestHostile_ChangedRecord(t *testing.T) {
	s := newCluster(t, 10)
	j := s.Nodes[4].Machine.self
	claim := wire.Claim{Short: j.short(), Generation: j.rec.Generation, Incarnation: j.inc + 1, Record: j.rec.Incarnation, Status: wire.Left}
	claim.Signature = simnet.Checksum(s.Nodes[5].ID[:], claim.Message(j.rec.ID))
	s.deliver(1, 5, wire.KindNews, news(wire.EntryClaim, claim.Append(nil)))
	if r := s.row(1, 4); r.status != wire.Alive || r.inc != j.inc {
		t.Error("a leave forged by n5 was accepted for n4")
	}
	raw := append([]byte(nil), j.rec.Raw()...)
	raw[1+64+1+32+8+3]++ // the incarnation
	from := node.Ref{ID: s.Nodes[5].ID, Generation: s.Nodes[5].Generation}
	if err := s.Nodes[1].Machine.Receive(s.Now, from, wire.KindNews, news(wire.EntryRecord, raw)); err == nil {
		t.Error("a record that was changed in transit was accepted")
	}
	if r := s.row(1, 4); r.inc != j.inc {
		t.Error("n5 changed the record of n4")
	}
}

// The higher generation wins, then the higher incarnation, so repeated old messages have no effect.
func TestHostile_ReplaysChangeNothing(t *testing.T) {
	s := newCluster(t, 10)
	const liar, reader, j = 5, 1, 4
	old := s.Nodes[j].Machine.self.rec.Raw()
	refutation := s.claimOf(j, j, s.Nodes[j].Machine.self.inc+1, wire.Alive)
	leave := s.claimOf(j, j, s.Nodes[j].Machine.self.inc, wire.Left)
	verdict := s.verdict(j, true, 2, 3)
	s.Nodes[j].Machine.Leave(s.Now)
	s.Settle(s.Nodes[j])
	s.Run(time.Second)
	s.Nodes[j].Up = false
	for name, words := range map[string][]byte{"a record": news(wire.EntryRecord, old), "the record, twice": append(news(wire.EntryRecord, old), news(wire.EntryRecord, old)...)} {
		s.deliver(reader, liar, wire.KindNews, words)
		if got := s.row(reader, j).status; got != wire.Left {
			t.Errorf("%s from before the leave made the member return: status %d", name, got)
		}
	}
	s.Boot(j)
	s.within(time.Second, "back", func() bool { return s.allHoldAlive(j) })
	for name, words := range map[string][]byte{
		"its record":     news(wire.EntryRecord, old),
		"its refutation": news(wire.EntryClaim, refutation),
		"its leave":      news(wire.EntryClaim, leave),
		"a verdict":      news(wire.EntryVerdict, verdict),
	} {
		s.deliver(reader, liar, wire.KindNews, words)
		if r := s.row(reader, j); r.status != wire.Alive || r.rec.Generation != s.Nodes[j].Generation {
			t.Errorf("%s of its previous run changed n%d: status %d, generation %d", name, j, r.status, r.rec.Generation)
		}
	}
}

// Records, refutations, leaves, acks and votes are signed: no member can speak for another.
func TestHostile_ForgedSignaturesAreRejected(t *testing.T) {
	s := newCluster(t, 10)
	const liar, reader, j = 5, 1, 4
	self := s.Nodes[j].Machine.self
	before := *s.row(reader, j)
	forged := *self.rec
	forged.Generation += 1 << 40 // far in the future
	sealed, err := forged.Seal(self.rec.PublicKey(), (&simnet.Notary{ID: s.Nodes[liar].ID}).Sign)
	if err != nil {
		t.Fatal(err)
	}
	ack := wire.Ack{Target: self.short(), Origin: wire.Short(s.Nodes[reader].ID), Generation: self.rec.Generation, Nonce: 7}
	ack.Signature = simnet.Checksum(s.Nodes[liar].ID[:], ack.Message(self.rec.ID))
	vote := wire.Vote{Subject: self.short(), Generation: self.rec.Generation, Incarnation: self.inc, Phi: 900, Hard: true}
	vote.Signature = simnet.Checksum(s.Nodes[liar].ID[:], vote.Message(self.rec.ID, s.Nodes[3].ID)) // as if n3 voted
	from := node.Ref{ID: s.Nodes[liar].ID, Generation: s.Nodes[liar].Generation}
	for _, c := range []struct {
		name      string
		kind      wire.Kind
		payload   []byte
		violation bool
	}{
		{"a record", wire.KindNews, news(wire.EntryRecord, sealed.Raw()), true},
		{"a refutation", wire.KindNews, news(wire.EntryClaim, s.claimOf(j, liar, self.inc+1, wire.Alive)), false},
		{"a leave", wire.KindNews, news(wire.EntryClaim, s.claimOf(j, liar, self.inc, wire.Left)), false},
		{"an ack", wire.KindAck, ack.Append(nil), false},
		{"a vote", wire.KindVote, vote.Append(nil), false},
		{"a join", wire.KindJoin, (&wire.Join{Entries: []wire.Entry{{Kind: wire.EntryRecord, Body: sealed.Raw()}}}).Append(nil), true},
	} {
		if err := s.Nodes[reader].Machine.Receive(s.Now, from, c.kind, c.payload); (err != nil) != c.violation {
			t.Errorf("%s in the name of n%d: Receive = %v, want an error: %v", c.name, j, err, c.violation)
		}
		r := s.row(reader, j)
		if r.rec != before.rec || r.inc != before.inc || r.status != before.status {
			t.Errorf("%s in the name of n%d was accepted", c.name, j)
		}
	}
	if b := s.Nodes[reader].Machine.votes[self.short()]; b != nil {
		for _, v := range b.votes {
			t.Errorf("a vote of %s is counted", v.voter.rec.Name)
		}
	}
}

// A member can choose any generation and incarnation: it affects only its own row, and its next generation
// continues from there.
func TestHostile_GenerationFarInTheFuture(t *testing.T) {
	s := newCluster(t, 10)
	s.Nodes[4].Up = false
	s.Nodes[4].Generation = 1<<62 - 1
	s.Boot(4)
	s.within(time.Second, "known", func() bool { return s.allHoldAlive(4) })
	s.Crash(4, true)
	s.Run(20 * time.Second)
	s.Boot(4)
	s.within(time.Second, "known again", func() bool { return s.allHoldAlive(4) })
	s.checkNoWrongDeaths(t)
}

// Votes of nodes without valid certificates do not count, even if two are next to the accused on
// the rings.
func TestHostile_VotesOfInventedMembers(t *testing.T) {
	s := newCluster(t, 50)
	const liar, reader, j = 7, 1, 20
	var voters []*wire.Record // two that are next to n20 on a ring
	target := s.row(reader, j)
	for i := 0; len(voters) < 2; i++ {
		rec := invented(t, i, 0)
		for k := range K {
			before, _ := s.Nodes[reader].Machine.rings.find(k, wire.Short(rec.ID))
			if at, _ := s.Nodes[reader].Machine.rings.find(k, target.short()); at == before {
				voters = append(voters, rec)
				break
			}
		}
	}
	verdict := func() []byte {
		self := s.Nodes[j].Machine.self
		v := wire.Verdict{Short: self.short(), Generation: self.rec.Generation, Incarnation: self.inc}
		for _, rec := range voters {
			b := wire.Ballot{Observer: wire.Short(rec.ID), Phi: 900, Hard: true}
			vote := v.Vote(&b)
			b.Signature = simnet.Checksum(rec.ID[:], vote.Message(self.rec.ID, rec.ID))
			v.Votes = append(v.Votes, b)
		}
		return v.Append(nil)
	}
	for i := range s.Nodes {
		if i == j {
			continue
		}
		for _, rec := range voters {
			s.deliver(i, liar, wire.KindNews, news(wire.EntryRecord, rec.Raw()))
			for _, lie := range fakeChains(s.Nodes[liar].ID, rec.ID) {
				s.deliver(i, liar, wire.KindNews, wire.AppendEntries(nil, []wire.Entry{lie, {Kind: wire.EntryRecord, Body: rec.Raw()}}))
			}
		}
		s.Settle(s.Nodes[i])
	}
	dead := func() int { n, _ := s.heldDead(j); return n }
	attack := func() (most int) {
		for i := range s.Nodes {
			if i != j && i != liar {
				s.deliver(i, liar, wire.KindNews, news(wire.EntryVerdict, verdict()))
				s.Settle(s.Nodes[i])
			}
		}
		s.Until(s.Now+3*time.Second, func() bool { most = max(most, dead()); return false })
		return most
	}
	if most := attack(); most > 0 {
		t.Errorf("considered dead by %d members, want 0", most)
	}
	for i := range s.Nodes {
		if n := len(s.Nodes[i].Machine.rows); n != len(s.Nodes) {
			t.Errorf("n%d has %d rows, want %d", i, n, len(s.Nodes))
		}
	}
}

// Joins, deaths and returns are known as fast as without the flood.
func TestHostile_FloodOfInventedMembers(t *testing.T) {
	n := shortOrLong(300, 3000)
	s := newCluster(t, 20)
	const liar = 7
	flood := func() {
		for i := range n {
			rec := invented(t, i, 0)
			at := 1 + i%5
			s.deliver(at, liar, wire.KindNews, news(wire.EntryRecord, rec.Raw()))
			s.deliver(at, liar, wire.KindNews, wire.AppendEntries(nil, []wire.Entry{fakeChains(s.Nodes[liar].ID, rec.ID)[i%3], {Kind: wire.EntryRecord, Body: rec.Raw()}}))
			s.Settle(s.Nodes[at])
		}
	}
	flood()
	s.Crash(5, true)
	flood()
	s.within(1500*time.Millisecond, "a killed process", func() bool { return s.allHoldDead(5) })
	flood()
	s.Boot(5)
	s.within(time.Second, "known after its return", func() bool { return s.allHoldAlive(5) })
	s.Run(5 * time.Second)
	if !s.allAgree() {
		t.Error("a member has a wrong view")
	}
	for _, x := range s.Nodes {
		if m := x.Machine; len(m.rows) != len(s.Nodes) || m.bytes != totalWeight(m) {
			t.Errorf("n%d has %d rows, want %d", x.Index, len(m.rows), len(s.Nodes))
		}
	}
}

// The last few members learn of a death by a repair.
func TestHostile_MembersThatForwardNothing(t *testing.T) {
	tier.Slow(t)
	seeded.Vary(t)
	const n, j = 200, 20
	for _, c := range []struct {
		percent int
		limit   time.Duration
	}{{10, answerWait + 500*time.Millisecond}, {20, 4 * time.Second}} {
		var sum, most time.Duration
		const seeds = 4
		for seed := range uint64(seeds) {
			s := newSim(t, seed+1, n, fastConfig())
			s.BootAll()
			s.Run(5 * time.Second)
			s.Mute = func(x *simNode) bool { return x.Index%100 < c.percent }
			s.Crash(j, true)
			unknowing := func() (n int) {
				for _, x := range s.Nodes {
					if x.Up && !s.Mute(x) && s.row(x.Index, j).status != wire.Dead {
						n++
					}
				}
				return n
			}
			all := unknowing()
			s.Until(s.Now+10*time.Second, func() bool { return unknowing() < all })
			start := s.Now
			s.Until(start+10*time.Second, func() bool { return unknowing() == 0 })
			sum, most = sum+s.Now-start, max(most, s.Now-start)
		}
		t.Logf("%d %% forward nothing: the last member knows %v after the first, at most %v", c.percent, sum/seeds, most)
		if most > c.limit {
			t.Errorf("%d %% forward nothing: the last member knows %v after the first, want at most %v", c.percent, most, c.limit)
		}
	}
}

// Eight members that have been dead for days must not suggest a partition. Otherwise a lying member
// could make all others refute its notices, which doubles the time to detect a death.
func TestHostile_NoticesToAllMembers(t *testing.T) {
	for _, lost := range []bool{false, true} {
		const n, gone, liar, dead = 30, 8, 3, 7
		s := newSim(t, 5, n, fastConfig())
		s.BootAll()
		s.Run(20 * time.Second)
		for j := n - gone; j < n; j++ {
			s.Crash(j, true)
		}
		s.Run(15 * time.Second)
		for _, x := range s.Nodes {
			if x.Up {
				for _, r := range x.Machine.dead {
					r.at -= 5 * rememberFor
				}
				if !lost { // as if a few were not kept
					for _, r := range append([]*row(nil), x.Machine.dead...) {
						x.Machine.drop(r.short(), r)
					}
				}
				x.Machine.collect(s.Now)
			}
		}
		s.Run(30 * time.Second)
		refuted := uint64(0)
		for end := s.Now + 90*time.Second; s.Now < end; s.Run(time.Second) {
			for i, x := range s.Nodes {
				if x.Up && i != liar {
					self := x.Machine.self
					s.deliver(i, liar, wire.KindNotice, (&wire.Notice{Generation: self.rec.Generation, Incarnation: self.inc}).Append(nil))
					s.Settle(x)
				}
			}
		}
		for _, x := range s.Nodes {
			refuted += x.Machine.stats.Refutations
		}
		s.Crash(dead, false)
		took := s.within(time.Minute, "known", func() bool { return s.allHoldDead(dead) })
		t.Logf("long dead members kept %v: %d refutations, a crash takes %v", lost, refuted, took)
		if took > 9*time.Second {
			t.Error("too slow")
		}
	}
}
