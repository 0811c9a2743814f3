package machine

import (
	"bytes"
	"crypto"
	"slices"
	"testing"
	"time"

	"kith/gossip/internal/simnet"
	"kith/gossip/internal/wire"
	"kith/node"
)

func (s *sim) deliverFromMany(at, senders int, but []int, payload []byte) {
	for i := range s.Nodes {
		if senders > 0 && i != at && !slices.Contains(but, i) {
			s.deliver(at, i, wire.KindNews, payload)
			senders--
		}
	}
}

func TestNews_AllObserversAtOnce(t *testing.T) {
	const j = 20
	for what, say := range map[string]func(s *sim, m *Machine){
		"record": func(s *sim, m *Machine) {
			if err := s.Nodes[j].Machine.Update(s.Now, func(*wire.Record) {}); err != nil {
				t.Fatal(err)
			}
			s.deliver(s.ByID[m.self.rec.ID].Index, j, wire.KindNews, news(wire.EntryRecord, s.Nodes[j].Machine.self.rec.Raw()))
		},
		"leave": func(s *sim, m *Machine) {
			s.deliver(s.ByID[m.self.rec.ID].Index, j, wire.KindNews, news(wire.EntryClaim, s.claimOf(j, j, s.Nodes[j].Machine.self.inc, wire.Left)))
		},
		"own verdict": func(s *sim, m *Machine) {
			r := m.rows[wire.Short(s.Nodes[j].ID)]
			m.convict(s.Now, r, &wire.Verdict{Short: r.short(), Generation: r.rec.Generation, Incarnation: r.inc}, s.Now, m.self.short(), fromNews)
			m.finish(s.Now)
		},
	} {
		s := newCluster(t, 50)
		at, _ := s.forwarder(j)
		if what == "own verdict" {
			at = slices.IndexFunc(s.Nodes, func(x *simNode) bool {
				return len(x.Machine.observers) == K && s.row(x.Index, j).subject != nil
			})
		}
		m := s.Nodes[at].Machine
		m.Take()
		say(s, m)
		if got := len(s.sent(at, wire.KindNews)); got != K {
			t.Errorf("a %s goes to %d at once, want %d", what, got, K)
		}
	}
}

// A restarted node usually has the same record, so only the changed fields are sent. A member
// without the previous record requests the whole.
func TestNews_RestartIsSentInShortForm(t *testing.T) {
	const j = 20
	for _, missed := range []bool{false, true} {
		s := newCluster(t, 50)
		at, observers := s.forwarder(j)
		next := *s.Nodes[j].Machine.self.rec
		next.Generation++
		rec, err := next.Seal(next.PublicKey(), s.Nodes[j].Notary.Sign)
		if err != nil {
			t.Fatal(err)
		}
		reader := observers[0]
		if r := s.row(reader, j); missed {
			old := *r.rec
			old.Name = "before"
			if r.rec, err = old.Seal(old.PublicKey(), s.Nodes[j].Notary.Sign); err != nil {
				t.Fatal(err)
			}
		}
		s.Nodes[at].Machine.Take()
		s.deliver(at, j, wire.KindNews, news(wire.EntryRecord, rec.Raw()))
		out := s.sent(at, wire.KindNews)
		if len(out) == 0 || len(out[0].Payload) >= len(rec.Raw()) {
			t.Fatalf("sent to %d, want it shorter than the whole record", len(out))
		}
		s.Nodes[reader].Machine.Take()
		s.deliver(reader, at, wire.KindNews, out[0].Payload)
		if wants := s.sent(reader, wire.KindWant); len(wants) > 0 != missed {
			t.Errorf("previous record missed %v: %d requests", missed, len(wants))
		}
		if got := s.row(reader, j).rec; got.Generation == rec.Generation == missed {
			t.Errorf("previous record missed %v: knows run %d of %d", missed, got.Generation, rec.Generation)
		}
	}
}

// refutationOf lets node j issue a record with a higher incarnation, and returns it as news.
func (s *sim) refutationOf(t *testing.T, j int) []byte {
	m := s.Nodes[j].Machine
	if err := m.Update(s.Now, func(*wire.Record) {}); err != nil {
		t.Fatal(err)
	}
	return news(wire.EntryRecord, m.self.rec.Raw())
}

func TestNews_ClaimToBeAliveIsSkipped(t *testing.T) {
	s := newCluster(t, 10)
	r := s.row(1, 4)
	before := r.inc
	s.deliver(1, 2, wire.KindNews, news(wire.EntryClaim, s.claimOf(4, 4, before+1, wire.Alive)))
	if r.inc != before || r.status != wire.Alive {
		t.Errorf("incarnation %d and status %d, want %d and alive", r.inc, r.status, before)
	}
}

func TestNews_NotReturnedToSender(t *testing.T) {
	const j = 20
	s := newCluster(t, 50)
	at, observers := s.forwarder(j)
	s.Nodes[at].Machine.Take()
	s.deliver(at, observers[0], wire.KindNews, s.refutationOf(t, j))
	if n := len(s.sent(at, wire.KindNews)); n != K-1 {
		t.Errorf("news from an observer is sent to %d, want the %d others", n, K-1)
	}
}

// A refutation that arrives while a verdict waits to be sent replaces it.
func TestNews_RefutationReplacesQueuedVerdict(t *testing.T) {
	const j = 20
	s := newCluster(t, 50)
	at, observers := s.forwarder(j)
	m := s.Nodes[at].Machine
	m.lastFlush = s.Now
	m.Take()
	s.deliverFromMany(at, 1, append(observers, j), s.verdictOn(j))
	s.deliver(at, j, wire.KindNews, s.refutationOf(t, j))
	s.advance(at, flushEvery)
	out := s.sent(at, wire.KindNews)
	for _, o := range out {
		if list, err := wire.ParseEntries(o.Payload); err != nil || len(list) != 1 || list[0].Kind != wire.EntryRenewal {
			t.Errorf("sent %v, %v; want one refutation", list, err)
		}
	}
	want := slices.Clone(observers)
	for _, sub := range m.subjects {
		want = append(want, s.ByID[sub.row.rec.ID].Index)
	}
	slices.Sort(want)
	want = slices.Compact(want) // a member can be both
	if got := slices.Sorted(slices.Values(receivers(s, out))); !slices.Equal(got, want) {
		t.Errorf("the refutation goes to %v, want the observers and subjects %v", got, want)
	}
}

// A member that forwards an outdated verdict gets the newer record: in a one-way partition it may
// have no other source.
func TestNews_OutdatedVerdictIsCorrected(t *testing.T) {
	const j = 20
	s := newCluster(t, 50)
	at, observers := s.reader(j)
	v := news(wire.EntryVerdict, s.verdict(j, true, observers[:3]...))
	if err := s.Nodes[j].Machine.Update(s.Now, func(*wire.Record) {}); err != nil {
		t.Fatal(err)
	}
	newer := s.Nodes[j].Machine.self.rec.Raw()
	for _, c := range []struct {
		name  string
		knows func()
		want  bool
	}{
		{"did not know", func() {}, false},
		{"has accepted it since", func() { s.advance(at, time.Second) }, false},
		{"knows better", func() { s.deliver(at, j, wire.KindNews, news(wire.EntryRecord, newer)) }, true},
	} {
		c.knows()
		s.Nodes[at].Machine.Take()
		s.deliver(at, observers[0], wire.KindNews, v)
		answered := slices.ContainsFunc(s.sent(at, wire.KindNews), func(o wire.Send) bool {
			return o.To == s.Nodes[observers[0]].ID && (!c.want || bytes.Contains(o.Payload, newer))
		})
		if answered != c.want {
			t.Errorf("%s: answered %v", c.name, answered)
		}
	}
}

// A member without the record requests it first.
func TestNews_ClaimNeedsItsRecord(t *testing.T) {
	s := newCluster(t, 10)
	r := s.row(1, 4)
	if err := s.Nodes[4].Machine.Update(s.Now, func(*wire.Record) {}); err != nil {
		t.Fatal(err)
	}
	rec := s.Nodes[4].Machine.self.rec
	claim := news(wire.EntryClaim, s.claimOf(4, 4, rec.Incarnation+1, wire.Left))
	s.Nodes[1].Machine.Take()
	s.deliver(1, 2, wire.KindNews, claim)
	if r.inc >= rec.Incarnation || len(s.sent(1, wire.KindWant)) != 1 {
		t.Errorf("without the record: incarnation %d, want the record requested", r.inc)
	}
	s.deliver(1, 2, wire.KindNews, append(news(wire.EntryRecord, rec.Raw()), claim...))
	if r.inc != rec.Incarnation+1 {
		t.Errorf("incarnation %d, want %d", r.inc, rec.Incarnation+1)
	}
}

func TestNews_LeaveReplacesVerdict(t *testing.T) {
	s := newCluster(t, 10)
	r := s.row(1, 4)
	leave := news(wire.EntryClaim, s.claimOf(4, 4, r.inc, wire.Left))
	s.Nodes[1].Machine.set(r, r.rec, r.inc, wire.Dead, keep(wire.EntryVerdict, s.verdict(4, true, 2, 3)), s.Now)
	if s.deliver(1, 2, wire.KindNews, leave); r.status != wire.Left {
		t.Errorf("status %d, want left", r.status)
	}
	if s.deliver(1, 2, wire.KindNews, news(wire.EntryVerdict, s.verdict(4, true, 2, 3))); r.status != wire.Left {
		t.Errorf("status %d after a verdict, want left", r.status)
	}
}

func recordOf(t *testing.T, id byte, change func(r *wire.Record)) *wire.Record {
	t.Helper()
	x := node.ID{id, 1, 2, 3}
	r := &wire.Record{ID: x, Generation: 5, Incarnation: 1, Name: "x", Addresses: []string{"10.9.9.9:1"}, Version: [3]uint16{0, 1, 0}}
	if change != nil {
		change(r)
	}
	r, err := r.Seal(crypto.PublicKey(x[:]), (&simnet.Notary{ID: x}).Sign)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// An honest member may forward records and messages of later versions, so they do not close the
// session.
func TestNews_IncompatibleRecordsAreIgnored(t *testing.T) {
	s := newCluster(t, 5)
	m := s.Nodes[1].Machine
	other := append([]byte(nil), recordOf(t, 7, nil).Raw()...)
	other[1+64] = 2 // The format version. The signature, now invalid, is not verified.
	major := recordOf(t, 8, func(r *wire.Record) { r.Version = [3]uint16{1, 0, 0} })
	minor := recordOf(t, 9, func(r *wire.Record) { r.Version = [3]uint16{0, 2, 0} })
	list := []wire.Entry{{Kind: wire.EntryRecord, Body: other}, {Kind: 99, Body: []byte("an entry of a later version")}}
	list = append(append(list, chainAndRecord(major)...), chainAndRecord(minor)...)
	s.deliver(1, 2, wire.KindNews, wire.AppendEntries(nil, list))
	for _, c := range []struct {
		rec  *wire.Record
		want bool
	}{{major, false}, {minor, true}} {
		if got := m.Lookup(c.rec.ID) != nil; got != c.want {
			t.Errorf("member of version %v known: %v, want %v", c.rec.Version, got, c.want)
		}
	}
	if m.Stats().Foreign != 2 {
		t.Errorf("Foreign = %d, want 2", m.Stats().Foreign)
	}
	for kind := wire.KindReport + 1; kind < wire.Codes; kind++ {
		s.deliver(1, 2, kind, []byte("a message of a later version"))
	}
}

// Unknown rows are requested immediately, in one request for each received message, and with a
// limited number of rows.
func TestRequest_OneForEachMessage(t *testing.T) {
	s := newCluster(t, 5)
	var list []wire.Entry
	for i := range 600 {
		c := wire.Claim{Short: uint64(i) + 1, Generation: 5, Incarnation: 2, Record: 1, Status: wire.Left, Signature: make([]byte, 64)}
		list = append(list, wire.Entry{Kind: wire.EntryClaim, Body: c.Append(nil)})
	}
	s.Nodes[1].Machine.Take()
	s.deliver(1, 2, wire.KindNews, wire.AppendEntries(nil, append(list, list[:10]...)))
	out := s.sent(1, wire.KindWant)
	if len(out) != 1 || out[0].To != s.Nodes[2].ID {
		t.Fatalf("%d requests, want one, to the sender", len(out))
	}
	if w, err := wire.ParseWant(out[0].Payload); err != nil || w.Len() != maxRowsRequested {
		t.Errorf("%d rows requested, %v; want %d", w.Len(), err, maxRowsRequested)
	}
	s.deliver(1, 3, wire.KindHeartbeat, s.Nodes[3].Machine.heartbeat())
	if out := s.sent(1, wire.KindWant); len(out) != 0 {
		t.Errorf("rows announced by n2 were requested from another")
	}
}

func TestRequest_OnePeerOfMany(t *testing.T) {
	s := newCluster(t, 10)
	r := s.row(1, 4)
	c := wire.Claim{Short: r.short(), Generation: r.rec.Generation + 1, Incarnation: 2, Record: 1, Status: wire.Left, Signature: make([]byte, 64)}
	s.Nodes[1].Machine.Take()
	for i, want := range []int{1, 0, 1} {
		if i == 2 {
			s.Now += requestRowEvery
		}
		s.deliver(1, 5+i, wire.KindNews, news(wire.EntryClaim, c.Append(nil)))
		if got := len(s.sent(1, wire.KindWant)); got != want {
			t.Errorf("announced by n%d: %d requests, want %d", 5+i, got, want)
		}
	}
}

func TestRequest_AnswerIsLimited(t *testing.T) {
	s := newCluster(t, 3)
	m := s.Nodes[1].Machine
	var w wire.Want
	for i := range 10 * maxRowMessages {
		rec := large(t, i)
		if err := m.learnAll(s.Now, chainAndRecord(rec)); err != nil {
			t.Fatal(err)
		}
		w.Rows = append(w.Rows, wire.Short(rec.ID))
	}
	m.Take()
	s.deliver(1, 2, wire.KindWant, w.Append(nil))
	if n := len(s.sent(1, wire.KindNews)); n != maxRowMessages {
		t.Errorf("%d messages, want %d", n, maxRowMessages)
	}
}

// A peer can make up any number of verdicts without votes.
func TestNews_AnswersToVerdictsAreLimited(t *testing.T) {
	const n = 50
	s := newCluster(t, n)
	var lies []wire.Entry
	for k := range 2000 {
		v := wire.Verdict{Short: s.Nodes[k%n].Machine.self.short(), Generation: 1}
		lies = append(lies, wire.Entry{Kind: wire.EntryVerdict, Body: v.Append(nil)})
	}
	s.Nodes[1].Machine.Take()
	s.deliver(1, 2, wire.KindNews, wire.AppendEntries(nil, wire.Pack(lies)))
	entries, sent := 0, s.sent(1, wire.KindNews)
	for _, o := range sent {
		list, err := wire.ParseEntries(o.Payload)
		if err != nil {
			t.Fatal(err)
		}
		entries += len(list)
	}
	if len(sent) == 0 || len(sent) > maxRowMessages || entries > 2*n {
		t.Errorf("%d verdicts on %d living members are answered with %d messages of %d entries", len(lies), n, len(sent), entries)
	}
}
