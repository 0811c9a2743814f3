package machine

import (
	"slices"
	"testing"
	"time"

	"kith/gossip/internal/event"
	"kith/gossip/internal/wire"
	"kith/node"
)

func TestUpdate_ErrorNamesLimit(t *testing.T) {
	s := newCluster(t, 2)
	m := s.Nodes[0].Machine
	before := m.self.rec
	err := m.Update(s.Now, func(r *wire.Record) { r.Meta = map[string][]byte{"k": make([]byte, wire.MaxMetaValue+1)} })
	if want := `gossip: size of metadata "k" is 1025, the limit is 1024`; err == nil || err.Error() != want {
		t.Errorf("Update = %v, want %s", err, want)
	}
	if m.self.rec != before {
		t.Error("a rejected update changed the record")
	}
}

// A leave goes with the record to all members with a standing session. After that the node sends
// nothing, whatever it receives.
func TestLeave_SendsNothingMore(t *testing.T) {
	s := newCluster(t, 10)
	m := s.Nodes[4].Machine
	m.seeds = nil // a seed would get the leave even without a session
	partners := len(m.Partners(s.Now))
	m.Take()
	m.Leave(s.Now)
	out, events := m.Take()
	if len(out) != partners || len(events) != 1 || events[0].Kind != event.Departed {
		t.Errorf("%d messages, %d events; want one for each of %d sessions, and one event", len(out), len(events), partners)
	}
	for _, o := range out {
		if list, err := wire.ParseEntries(o.Payload); err != nil || len(list) != 3 {
			t.Errorf("sent %v, %v; want the certificates, the record and the leave", list, err)
		}
	}
	s.deliver(4, 1, wire.KindHello, s.Nodes[1].Machine.heartbeat())
	s.Now += time.Minute
	m.Tick(s.Now)
	if out, _ := m.Take(); len(out) > 0 || m.Next() != unset {
		t.Errorf("it still sends %v", out)
	}
}

// If other members have a record of this generation that it does not remember, it issues a newer one. The
// record of a later generation supersedes it.
func TestLearnMyself_ForgottenRecord(t *testing.T) {
	s := newCluster(t, 10)
	m := s.Nodes[4].Machine
	for _, later := range []uint32{5, 9} {
		rec := *m.self.rec
		rec.Incarnation = m.self.inc + later
		sealed, err := rec.Seal(rec.PublicKey(), s.Nodes[4].Notary.Sign)
		if err != nil {
			t.Fatal(err)
		}
		if s.deliver(4, 1, wire.KindNews, news(wire.EntryRecord, sealed.Raw())); m.self.inc != sealed.Incarnation+1 {
			t.Errorf("incarnation %d, want one above %d", m.self.inc, sealed.Incarnation)
		}
	}
	n := wire.Notice{Generation: m.self.rec.Generation + 1}
	m.Take()
	if s.deliver(4, 1, wire.KindNotice, n.Append(nil)); len(s.sent(4, wire.KindWant)) == 0 {
		t.Error("the record of a later run is not requested")
	}
}

func TestReceive_SameShortID(t *testing.T) {
	s, j, observers := clusterWithObservers(t)
	m, r := s.Nodes[observers[0]].Machine, s.row(observers[0], j)
	twin := node.Ref{ID: r.rec.ID, Generation: r.rec.Generation}
	twin.ID[31]++
	s.Now += time.Second
	silence := r.subject.win.Silence(s.Now)
	if err := m.Receive(s.Now, twin, wire.KindHeartbeat, s.Nodes[j].Machine.heartbeat()); err != nil || r.subject.win.Silence(s.Now) != silence {
		t.Errorf("a heartbeat of the second id counts for the first, %v", err)
	}
}

func TestRefute_OnceASecond(t *testing.T) {
	s, j, observers := clusterWithObservers(t)
	m := s.Nodes[j].Machine
	for k, want := range []uint64{1, 1, 2} {
		if k == 2 {
			s.Now += repeatAfter
		}
		s.deliver(j, observers[0], wire.KindNews, news(wire.EntryVerdict, s.verdict(j, true, observers[:2]...)))
		if got := m.Stats().Refutations; got != want || m.self.status != wire.Alive {
			t.Errorf("after %d verdicts: %d refutations, want %d", k+1, got, want)
		}
	}
}

func TestGiveWay_NewerRunContinues(t *testing.T) {
	s := newCluster(t, 5)
	old := s.Nodes[3].Machine
	s.Nodes[3].Generation += 10 * 365 * 24 * 3600 * 1000 // a clock ten years ahead is no reason to reject it
	x := s.Boot(3)
	s.within(time.Second, "new run", func() bool { return s.allHoldAlive(3) })
	s.Run(2 * repeatAfter) // an older run is told only once a second, and its last heartbeat may have arrived late
	beat := wire.Beat{Root: old.root}
	if err := s.Nodes[1].Machine.Receive(s.Now, old.self.ref(), wire.KindHeartbeat, beat.Append(nil)); err != nil {
		t.Fatal(err)
	}
	out, _ := s.Nodes[1].Machine.Take()
	for _, m := range out {
		if m.To == x.ID && m.Kind == wire.KindNews {
			if err := old.Receive(s.Now, s.Nodes[1].Machine.self.ref(), m.Kind, m.Payload); err != nil {
				t.Fatal(err)
			}
		}
	}
	_, evs := old.Take()
	if len(evs) == 0 || evs[len(evs)-1].Kind != event.Superseded || old.Next() != unset {
		t.Errorf("the older run continues: %v", evs)
	}
}

// Dead members that still send are notified once a second, even if a peer keeps announcing newer
// records of them.
func TestNotifyDead_DespiteRequests(t *testing.T) {
	s := newCluster(t, 10)
	s.Cut = func(a, b *simNode) bool { return (a.Index == 4) != (b.Index == 4) }
	s.Run(20 * time.Second)
	if d, of := s.heldDead(4); d != of {
		t.Fatalf("%d of %d consider n4 dead", d, of)
	}
	s.Cut = nil
	r := s.row(1, 4)
	c := wire.Claim{Short: r.short(), Generation: r.rec.Generation + 1, Incarnation: 2, Record: 1, Status: wire.Left, Signature: make([]byte, 64)}
	s.Now += repeatAfter
	for range 20 {
		s.Now += requestRowEvery
		s.deliver(1, 2, wire.KindNews, news(wire.EntryClaim, c.Append(nil)))
	}
	s.Nodes[1].Machine.Take()
	if err := s.Nodes[1].Machine.Receive(s.Now, node.Ref{ID: s.Nodes[4].ID, Generation: s.Nodes[4].Generation}, wire.KindHello, s.Nodes[4].Machine.heartbeat()); err != nil {
		t.Fatal(err)
	}
	if out := s.sent(1, wire.KindNotice); len(out) != 1 || out[0].To != s.Nodes[4].ID {
		t.Errorf("%d notices to n4, want one", len(out))
	}
}

// A notice has no votes, so it is refuted once a minute. Otherwise the node requests the votes.
func TestOnNotice(t *testing.T) {
	s, j, observers := clusterWithObservers(t)
	m := s.Nodes[j].Machine
	for _, c := range []struct {
		name    string
		after   time.Duration
		refutes bool
	}{{"the first", 0, true}, {"the second", 30 * time.Second, false}, {"a minute later", 31 * time.Second, true}} {
		s.advance(j, c.after)
		m.Take()
		n := wire.Notice{Generation: m.self.rec.Generation, Incarnation: m.self.inc}
		before := m.self.inc
		s.deliver(j, observers[0], wire.KindNotice, n.Append(nil))
		out, _ := m.Take()
		sentTo := func(kind wire.Kind) bool {
			return slices.ContainsFunc(out, func(o wire.Send) bool { return o.Kind == kind && o.To == s.Nodes[observers[0]].ID })
		}
		if refuted := m.self.inc > before; refuted != c.refutes || !sentTo(wire.KindNews) || sentTo(wire.KindWant) == refuted {
			t.Errorf("%s notice: refuted %v, answered %v, requests the votes %v", c.name, refuted, sentTo(wire.KindNews), sentTo(wire.KindWant))
		}
	}
}

func (r *row) ref() node.Ref { return node.Ref{ID: r.rec.ID, Generation: r.rec.Generation} }
