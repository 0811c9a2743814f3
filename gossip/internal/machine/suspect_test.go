package machine

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"kith/gossip/internal/event"
	"kith/gossip/internal/wire"
	"kith/internal/seeded"
	"kith/node"
)

// A sentMessage is a message of an observer, with the time since the start and the phi of its
// subject.
type sentMessage struct {
	wire.Send
	after time.Duration
	phi   float64
}

// watch runs node at alone while its subject j sends nothing. The other subjects send heartbeats if
// heard is true.
func (s *sim) watch(at, j int, d time.Duration, heard bool) (sent []sentMessage) {
	m, sub, start := s.Nodes[at].Machine, s.row(at, j).subject, s.Now
	m.Take()
	for step := time.Duration(0); step <= d; step += 50 * time.Millisecond {
		s.Now = start + step
		for _, o := range m.subjects {
			if i := s.ByID[o.row.rec.ID].Index; heard && i != j && step%time.Second == 0 {
				s.deliver(at, i, wire.KindHeartbeat, s.Nodes[i].Machine.heartbeat())
			}
		}
		m.Tick(s.Now)
		out, _ := m.Take()
		for _, o := range out {
			sent = append(sent, sentMessage{o, step, m.phi(s.Now, sub)})
		}
	}
	return sent
}

func ofKind(sent []sentMessage, kind wire.Kind) []sentMessage {
	return slices.DeleteFunc(slices.Clone(sent), func(w sentMessage) bool { return w.Kind != kind })
}

func roughly(got, want float64) bool { return got >= want && got < want+0.2 }

// From phi t/2 on, a subject is pinged repeatedly, also through other members. From 0.75 t on the
// observer votes, and from t on its votes are hard. They also go to the accused.
func TestCheckSubject_FromSilenceToVote(t *testing.T) {
	s, j, observers := clusterWithObservers(t)
	s.Run(s.Nodes[observers[0]].Machine.tickAt - s.Now) // so that watch begins each round on time
	sent := s.watch(observers[0], j, 12*time.Second, true)
	pings, requests, votes := ofKind(sent, wire.KindPing), ofKind(sent, wire.KindPingRequest), ofKind(sent, wire.KindVote)
	if len(pings) < 10 || !roughly(pings[0].phi, 4) || pings[1].after-pings[0].after != 500*time.Millisecond {
		t.Fatalf("%d pings, want one every 500 ms from phi 4 on", len(pings))
	}
	if len(requests) < 2*len(pings) {
		t.Errorf("%d ping requests with %d pings, want up to three with each", len(requests), len(pings))
	}
	var first, sure []sentMessage
	for _, w := range votes {
		if v, err := wire.ParseVote(w.Payload); err != nil || v.Hard != (w.phi >= 8) {
			t.Errorf("a vote at phi %.1f is hard: %v, %v", w.phi, v.Hard, err)
		} else if v.Hard {
			sure = append(sure, w)
		} else if len(first) == 0 || w.after == first[0].after {
			first = append(first, w)
		}
	}
	if len(first) != K || !roughly(first[0].phi, 6) || !slices.ContainsFunc(first, func(w sentMessage) bool { return w.To == s.Nodes[j].ID }) {
		t.Errorf("the first vote goes to %d, want 4 observers and the accused at phi 6", len(first))
	}
	if len(sure) < 2*K || !roughly(sure[0].phi, 8) {
		t.Errorf("hard votes go to %d, want all at least twice, from phi 8 on", len(sure))
	}
	for i := K; i < len(votes); i++ {
		if pause := votes[i].after - votes[i-K].after; pause != 500*time.Millisecond {
			t.Fatalf("a vote at phi %.1f is repeated after %v, want 500 ms", votes[i-K].phi, pause)
		}
	}
}

func TestCheckSubject_IsolatedObserverVotesLate(t *testing.T) {
	s, j, observers := clusterWithObservers(t)
	votes := ofKind(s.watch(observers[0], j, 20*time.Second, false), wire.KindVote)
	if len(votes) == 0 {
		t.Fatal("no vote")
	}
	if v, err := wire.ParseVote(votes[0].Payload); err != nil || !roughly(float64(v.Phi)/100, 16) {
		t.Errorf("the first vote has phi %d %%, %v; want 1600", v.Phi, err)
	}
}

func TestHeartbeat_NeedsNoAnswer(t *testing.T) {
	s, j, observers := clusterWithObservers(t)
	beats := ofKind(s.watch(observers[0], j, 10*time.Second, false), wire.KindHeartbeat)
	if want := 10 * len(s.Nodes[observers[0]].Machine.observers); len(beats) != want {
		t.Errorf("%d heartbeats in ten rounds, want %d", len(beats), want)
	}
}

// When a session is closed, the subject is pinged at once. The vote follows after two rounds of
// pings.
func TestClosed_PingsAtOnce(t *testing.T) {
	s, j, observers := clusterWithObservers(t)
	m := s.Nodes[observers[0]].Machine
	s.Run(m.tickAt - s.Now + time.Millisecond) // a round between the pings would shift the checks
	m.Take()
	m.Closed(s.Now, s.Nodes[j].Ref())
	out, _ := m.Take()
	sent := func(kind wire.Kind) bool {
		return slices.ContainsFunc(out, func(o wire.Send) bool { return o.Kind == kind })
	}
	if !sent(wire.KindPing) || sent(wire.KindVote) {
		t.Errorf("immediately: pinged %v, voted %v; want only a ping", sent(wire.KindPing), sent(wire.KindVote))
	}
	votes := ofKind(s.watch(observers[0], j, time.Second, true), wire.KindVote)
	if len(votes) == 0 || votes[0].after != 500*time.Millisecond {
		t.Errorf("%d votes, want the first with the second ping", len(votes))
	}
	m.cfg.Heartbeat = 5 * time.Second
	sub := s.row(observers[0], j).subject
	if slow := m.probeInterval(sub); slow != 500*time.Millisecond {
		t.Errorf("with slow heartbeats the next ping comes after %v", slow)
	}
	if sub.closed = false; m.probeInterval(sub) != time.Second {
		t.Errorf("a subject that is only silent is pinged every %v, want 1 s", m.probeInterval(sub))
	}
}

// The subject must have signed the answer for this ping.
func TestPing_RelayedAnswerIsSigned(t *testing.T) {
	s, j, observers := clusterWithObservers(t)
	at, relay := observers[0], observers[1]
	m := s.Nodes[at].Machine
	requests := ofKind(s.watch(at, j, 5*time.Second, true), wire.KindPingRequest)
	q, err := wire.ParseProbe(requests[0].Payload)
	if err != nil {
		t.Fatal(err)
	}
	answer := func(signer int, nonce uint32) time.Duration {
		a := wire.Ack{Target: q.Target, Origin: q.Origin, Generation: s.Nodes[j].Generation, Nonce: nonce}
		a.Signature, _ = s.Nodes[signer].Notary.Sign(a.Message(s.Nodes[j].ID))
		s.deliver(at, relay, wire.KindAck, a.Append(nil))
		return s.row(at, j).subject.win.Silence(s.Now)
	}
	if answer(relay, q.Nonce) == 0 {
		t.Error("the relay has answered itself")
	}
	if answer(j, q.Nonce+1) == 0 {
		t.Error("the answer to another ping is accepted")
	}
	if answer(j, q.Nonce) != 0 || m.subjects[0].rounds != 0 {
		t.Error("the answer is rejected")
	}
}

// Silences, votes, pending verdicts and closed sessions from before the pause are forgotten.
func TestCheckPause(t *testing.T) {
	s, j, observers := clusterWithObservers(t)
	at := observers[0]
	m, r := s.Nodes[at].Machine, s.row(at, j)
	s.watch(at, j, 7*time.Second, true)
	m.Closed(s.Now, s.Nodes[j].Ref())
	m.accuse(s.Now, s.row(at, observers[1]), &wire.Verdict{}, answerWait, 0, fromRepair)
	if m.votes[r.short()] == nil || !r.subject.closed || s.row(at, observers[1]).pendingVerdict == nil {
		t.Fatal("there is nothing to forget")
	}
	s.Now += 2*time.Second + time.Millisecond
	m.checkPause(s.Now)
	if m.votes[r.short()] != nil || r.subject.closed || s.row(at, observers[1]).pendingVerdict != nil || r.subject.win.Silence(s.Now) != 0 {
		t.Errorf("after a pause: votes %v, session closed %v, pending verdict %v, silence %v", m.votes[r.short()], r.subject.closed, s.row(at, observers[1]).pendingVerdict != nil, r.subject.win.Silence(s.Now))
	}
}

// Only heartbeats count for the mean interval.
func TestHeartbeat_OthersAreNotCounted(t *testing.T) {
	s, j, observers := clusterWithObservers(t)
	r := s.row(observers[0], j)
	mean := func() time.Duration { return r.subject.win.Mean(&r.subject.rhythm).Round(time.Second / 2) }
	for range 50 {
		s.Now += 400 * time.Millisecond
		s.deliver(observers[0], j, wire.KindHello, s.Nodes[j].Machine.heartbeat())
	}
	if mean() != time.Second {
		t.Errorf("hellos have changed the mean to %v", mean())
	}
	for range 100 {
		s.Now += 1900 * time.Millisecond
		s.deliver(observers[0], j, wire.KindHeartbeat, s.Nodes[j].Machine.heartbeat())
	}
	if mean() < 3*time.Second/2 {
		t.Errorf("after heartbeats every 1.9 s, the mean is %v", mean())
	}
}

// A session proves that a node is alive. If it belongs to the next generation, that generation's record is
// requested.
func TestConnected(t *testing.T) {
	s, j, observers := clusterWithObservers(t)
	m, r := s.Nodes[observers[0]].Machine, s.row(observers[0], j)
	s.Now += 1500 * time.Millisecond
	m.Take()
	m.Connected(s.Now, s.Nodes[j].Ref())
	if d := r.subject.win.Silence(s.Now); d != 0 {
		t.Errorf("silence %v when the session opens", d)
	}
	m.Connected(s.Now, node.Ref{ID: s.Nodes[j].ID, Generation: s.Nodes[j].Generation + 1})
	if len(s.sent(observers[0], wire.KindWant)) != 1 {
		t.Error("the record of the next run is not requested")
	}
}

// The pings take 0.5 s and the wait for an answer 0.8 s. Everything else is latency: that of the closed sessions, of the votes,
// and of up to three hops of the verdict.
func TestClosed_LowThreshold(t *testing.T) {
	seeded.Vary(t)
	for seed := range uint64(5) {
		for _, n := range []int{2, 5, 50} {
			cfg := fastConfig()
			cfg.Threshold = 2.5
			s := newSim(t, seed, n, cfg)
			s.Max = 40 * time.Millisecond
			s.BootAll()
			s.Run(100 * time.Second)
			s.Crash(1, true)
			if took := s.within(time.Minute, "known", func() bool { return s.allHoldDead(1) }); took > 1500*time.Millisecond {
				t.Errorf("seed %d, %d nodes: a killed process is known after %v", seed, n, took)
			}
		}
	}
}

// Each member is expected to send heartbeats at the interval that its record announces.
func TestHeartbeat_DifferentIntervals(t *testing.T) {
	seeded.Vary(t)
	for _, n := range []int{2, 5, 30} {
		s := newSim(t, 1, n, fastConfig())
		start := s.Make
		s.Make = func(x *simNode, self wire.Record, seeds []string, rng *rand.Rand) (*Machine, error) {
			s.cfg = fastConfig()
			if beat := []time.Duration{1, 5, 30}[x.Index%3] * time.Second; beat > time.Second {
				s.cfg.Heartbeat, s.cfg.Initial, s.cfg.Max = beat, beat, max(s.cfg.Max, beat)
			}
			return start(x, self, seeds, rng)
		}
		s.OnEvent = func(x *simNode, e *event.Event) {
			if e.Kind == event.Suspected {
				t.Errorf("n=%d, %v: n%d suspects %s", n, s.Now, x.Index, e.Record.Name)
			}
		}
		s.BootAll()
		s.Run(10 * time.Minute)
		for _, x := range s.Nodes {
			for _, sub := range x.Machine.subjects {
				want := max(x.Machine.cfg.Initial, sub.row.rec.Heartbeat)
				if got := sub.win.Mean(&sub.rhythm); got > want*11/10 || got < sub.row.rec.Heartbeat*9/10 {
					t.Errorf("n=%d: n%d expects a heartbeat of %s every %v, want at most %v", n, x.Index, sub.row.rec.Name, got, want)
				}
			}
		}
	}
}

// A generation that opens sessions repeatedly, but never sends its record, does not keep the previous one
// alive.
func TestRestart_UnknownRunIsNoSignOfLife(t *testing.T) {
	const j = 20
	s := newCluster(t, 50)
	ref := node.Ref{ID: s.Nodes[j].ID, Generation: s.Nodes[j].Generation + 1}
	s.Crash(j, true)
	start := s.Now
	dead := s.Until(start+12*time.Second, func() bool {
		for _, x := range s.Nodes {
			if x.Up && int(s.Now/(10*time.Millisecond))%20 == 0 {
				x.Machine.Connected(s.Now, ref)
				s.Settle(x)
			}
		}
		return s.allHoldDead(j)
	})
	if !dead {
		t.Error("it is not considered dead")
	}
}

// Pings are relayed only for the node that requests it, acks only after a ping, and only a limited
// number.
func TestPing_RelayingIsLimited(t *testing.T) {
	s := newCluster(t, 20)
	m := s.Nodes[1].Machine
	m.Take()
	for i := range 3 * maxRelayed {
		q := wire.Probe{Target: wire.Short(s.Nodes[3].ID), Origin: wire.Short(s.Nodes[2].ID), Nonce: uint32(i)}
		s.deliver(1, 2, wire.KindPingRequest, q.Append(nil))
	}
	if n := len(s.sent(1, wire.KindPing)); n != maxRelayed {
		t.Errorf("%d pings are relayed, want %d", n, maxRelayed)
	}
	ack := func(nonce uint32) {
		a := wire.Ack{Target: wire.Short(s.Nodes[3].ID), Origin: wire.Short(s.Nodes[2].ID), Generation: s.Nodes[3].Generation, Nonce: nonce}
		s.deliver(1, 3, wire.KindAck, a.Append(nil))
	}
	ack(1 << 31) // without a ping
	if n := len(s.sent(1, wire.KindAck)); n != 0 {
		t.Errorf("%d acks without a ping are relayed", n)
	}
	ack(5)
	if n := len(s.sent(1, wire.KindAck)); n != 1 {
		t.Errorf("%d acks are relayed, want 1", n)
	}
	s.Now += relayFor + time.Second
	q := wire.Probe{Target: wire.Short(s.Nodes[3].ID), Origin: wire.Short(s.Nodes[2].ID), Nonce: 1 << 30}
	m.checkPause(s.Now)
	s.deliver(1, 2, wire.KindPingRequest, q.Append(nil))
	if n := len(s.sent(1, wire.KindPing)); n != 1 {
		t.Errorf("%d pings are relayed after a while, want 1", n)
	}
	q.Origin = wire.Short(s.Nodes[4].ID)
	if s.deliver(1, 2, wire.KindPingRequest, q.Append(nil)); len(s.sent(1, wire.KindPing)) > 0 {
		t.Error("a ping is relayed for a node that has not requested it")
	}
}

// A heartbeat shows the generation of its sender. Whichever node does not know the latest one gets its
// record.
func TestHeartbeat_OfAnotherRun(t *testing.T) {
	s := newCluster(t, 10)
	m, j := s.Nodes[1].Machine, s.Nodes[4]
	for _, c := range []struct {
		name string
		id   node.ID
		gen  uint64
		want wire.Kind
	}{
		{"an unknown node", node.ID{7, 1, 2, 3}, 5, wire.KindWant},
		{"the next run", j.ID, j.Generation + 1, wire.KindWant},
		{"the previous run", j.ID, j.Generation - 1, wire.KindNews},
	} {
		m.Take()
		b := wire.Beat{Root: m.root}
		if err := m.Receive(s.Now, node.Ref{ID: c.id, Generation: c.gen}, wire.KindHeartbeat, b.Append(nil)); err != nil {
			t.Error(err)
		}
		if out, _ := m.Take(); len(out) != 1 || out[0].Kind != c.want || out[0].To != c.id {
			t.Errorf("%s gets %v, want one %v", c.name, out, c.want)
		}
	}
}

func TestPingRequest_Ignored(t *testing.T) {
	const at, origin, target = 1, 2, 3
	s := newCluster(t, 5)
	m := s.Nodes[at].Machine
	for _, c := range []struct {
		name     string
		from, to node.ID
		want     int
	}{
		{"of an unknown node", node.ID{1}, s.Nodes[target].ID, 0},
		{"for this node", s.Nodes[origin].ID, s.Nodes[at].ID, 0},
		{"between two members", s.Nodes[origin].ID, s.Nodes[target].ID, 1},
	} {
		q := wire.Probe{Target: wire.Short(c.to), Origin: wire.Short(c.from)}
		if err := m.Receive(s.Now, node.Ref{ID: c.from}, wire.KindPingRequest, q.Append(nil)); err != nil {
			t.Fatal(err)
		}
		if got := len(s.sent(at, wire.KindPing)); got != c.want {
			t.Errorf("a request %s: %d pings, want %d", c.name, got, c.want)
		}
	}
}

func TestAck_PassedBack(t *testing.T) {
	const at, origin, target, other = 1, 2, 3, 4
	s := newCluster(t, 5)
	m := s.Nodes[at].Machine
	q := wire.Probe{Target: s.row(at, target).short(), Origin: s.row(at, origin).short()}
	check := func(what string, from, want int) {
		t.Helper()
		a := wire.Ack{Target: q.Target, Origin: q.Origin, Generation: s.Nodes[target].Generation}
		s.deliver(at, from, wire.KindAck, a.Append(nil))
		if got := len(s.sent(at, wire.KindAck)); got != want {
			t.Errorf("%s is passed back %d times, want %d", what, got, want)
		}
	}
	s.deliver(at, origin, wire.KindPingRequest, q.Append(nil))
	check("the answer of another member", other, 0)
	check("the answer of the target", target, 1)
	s.deliver(at, origin, wire.KindPingRequest, q.Append(nil))
	m.expel(s.Now, s.row(at, origin), true)
	check("an answer for a removed member", target, 0)
}

// The phi of a suspect falls when this node becomes starved. The answers to the pings so far must still count.
func TestCheckSubject_SuspicionKeepsItsNonce(t *testing.T) {
	s, j, observers := clusterWithObservers(t)
	at := observers[0]
	m, subject := s.Nodes[at].Machine, s.row(at, j).subject
	subject.through = s.row(at, observers[1])
	m.checkSubject(s.Now, subject, suspectFactor*m.cfg.Threshold)
	nonce := subject.nonce
	m.checkSubject(s.Now+time.Second, subject, evalPhi)
	if subject.rounds != 1 || subject.nonce != nonce {
		t.Errorf("after %d rounds the nonce is %d, want one round and %d", subject.rounds, subject.nonce, nonce)
	}
}

func TestIntermediaries_OnlyLiving(t *testing.T) {
	s, j, observers := clusterWithObservers(t)
	at := observers[0]
	m, subject, through := s.Nodes[at].Machine, s.row(at, j).subject, s.row(at, observers[1])
	subject.through = through
	for _, status := range []wire.Status{wire.Alive, wire.Dead} {
		m.set(through, through.rec, through.inc, status, nil, s.Now)
		if got := slices.Contains(m.intermediaries(subject), through); got != (status == wire.Alive) {
			t.Errorf("the last intermediary has status %d, and is asked: %v", status, got)
		}
	}
}

// A subject whose phi has reached heardPhi is never heard, even if its window has missed a message.
func TestHears_AgreesWithPhi(t *testing.T) {
	s, j, observers := clusterWithObservers(t)
	at := observers[0]
	m, r := s.Nodes[at].Machine, s.row(at, j)
	for silence, want := range map[time.Duration]bool{2 * time.Second: true, 4 * time.Second: false} {
		s.setSilence(at, j, silence)
		r.heard = s.Now
		if got := m.hears(s.Now, r); got != want {
			t.Errorf("hears at phi %.1f = %v, want %v", m.phi(s.Now, r.subject), got, want)
		}
	}
}
