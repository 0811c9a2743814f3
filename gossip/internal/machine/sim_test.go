package machine

import (
	"crypto"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"kith/gossip/internal/event"
	"kith/gossip/internal/simnet"
	"kith/gossip/internal/wire"
	"kith/internal/seeded"
	"kith/node"
)

// These tests check single rules and internal state. Scenarios with many nodes, and the targets for
// them, are in kith/gossip/sim.

// A sim is a simulated network whose machines the tests can inspect.
type sim struct {
	*simnet.Net[*Machine]
	t           testing.TB
	cfg         Config
	wrongDeaths []string // one line for each living, reachable node that was considered dead
}

type simNode = simnet.Node[*Machine]

// newSim returns the same IDs and latencies in every run, unless the test has called seeded.Vary.
func newSim(t testing.TB, seed uint64, n int, cfg Config) *sim {
	s := &sim{Net: simnet.New[*Machine](seeded.Scenario(t, seed), n), t: t, cfg: cfg}
	s.OnEvent = func(x *simNode, e *event.Event) {
		if y := s.ByID[e.Record.ID]; e.Kind == event.Died && y != nil && y.Up && y.Generation == e.Record.Generation && s.Cut == nil {
			s.wrongDeaths = append(s.wrongDeaths, fmt.Sprintf("%v: n%d considers n%d dead by %d votes", s.Now, x.Index, y.Index, len(e.Votes)))
		}
	}
	s.Fail = func(err error) { t.Error(err) }
	s.Make = func(x *simNode, self wire.Record, seeds []string, rng *rand.Rand) (*Machine, error) {
		own := s.cfg
		own.Seeds, self.Heartbeat = seeds, own.Heartbeat
		return New(own, self, x.Key(), x.Notary, rng, s.Time(x))
	}
	return s
}

func fastConfig() Config {
	return Config{
		Heartbeat: time.Second, Initial: time.Second, Max: 10 * time.Second, Samples: 1000,
		Threshold: 8, Grace: 30 * time.Second, Collect: 30 * time.Second, SyncTimeout: 5 * time.Second,
		SeedAmount: 1, NotSeedAmount: 1, MaxTable: 64 << 20,
	}
}

// newCluster returns a cluster that has run for ten rounds without loss.
func newCluster(t *testing.T, n int) *sim {
	s := newSim(t, 3, n, fastConfig())
	s.BootAll()
	s.Run(10 * time.Second)
	return s
}

func shortOrLong(short, longer int) int {
	if os.Getenv("KITH_LONG") == "1" {
		return longer
	}
	return short
}

func (s *sim) within(limit time.Duration, what string, done func() bool) time.Duration {
	s.t.Helper()
	start := s.Now
	if !s.Until(s.Now+limit, done) {
		s.t.Errorf("%s: not within %v", what, limit)
	}
	return s.Now - start
}

func (s *sim) checkNoWrongDeaths(t *testing.T) {
	t.Helper()
	if len(s.wrongDeaths) > 0 {
		t.Errorf("%d times a living node was considered dead, first %s", len(s.wrongDeaths), s.wrongDeaths[0])
	}
}

func (s *sim) heldDead(j int) (n, of int) {
	for _, x := range s.Nodes {
		if x.Up && x.Index != j {
			of++
			if r := x.Machine.rows[wire.Short(s.Nodes[j].ID)]; r != nil && r.status == wire.Dead {
				n++
			}
		}
	}
	return n, of
}

func (s *sim) allHoldDead(j int) bool { n, of := s.heldDead(j); return n == of }

func (s *sim) allHoldAlive(j int) bool {
	y := s.Nodes[j]
	for _, x := range s.Nodes {
		if x.Up && x != y && !x.Machine.holds(y) {
			return false
		}
	}
	return true
}

func (m *Machine) holds(y *simNode) bool {
	r := m.rows[wire.Short(y.ID)]
	return r != nil && r.status == wire.Alive && r.rec.Generation == y.Generation
}

// allAgree reports whether the living members in all tables are exactly the running nodes.
func (s *sim) allAgree() bool {
	up := 0
	for _, y := range s.Nodes {
		if y.Up {
			up++
		}
	}
	for _, x := range s.Nodes {
		if !x.Up {
			continue
		}
		if len(x.Machine.living) != up {
			return false
		}
		for _, y := range s.Nodes {
			if y.Up && !x.Machine.holds(y) {
				return false
			}
		}
	}
	return true
}

// learnAll adds a whole table, as if a seed had sent it.
func (m *Machine) learnAll(now time.Duration, list []wire.Entry) error {
	for _, e := range list {
		if _, err := m.learn(now, peer{}, e, fromTable); err != nil {
			return err
		}
	}
	m.joined, m.joinAt = true, unset
	return nil
}

func (s *sim) row(at, about int) *row { return s.Nodes[at].Machine.rows[wire.Short(s.Nodes[about].ID)] }

func indices(s *sim, rows []*row) (list []int) {
	for _, r := range rows {
		list = append(list, s.ByID[r.rec.ID].Index)
	}
	return list
}

// advance lets time pass for one node only. Its rounds begin on time: after late ones it would consider
// itself starved, and extend its timeouts.
func (s *sim) advance(at int, d time.Duration) {
	m := s.Nodes[at].Machine
	for end := s.Now + d; s.Now < end; {
		next := min(s.Now+flushEvery, end)
		if m.tickAt > s.Now {
			next = min(next, m.tickAt)
		}
		s.Now = next
		m.Tick(s.Now)
	}
}

func (s *sim) deliver(at, from int, kind wire.Kind, payload []byte) {
	s.t.Helper()
	f := s.Nodes[from]
	if err := s.Nodes[at].Machine.Receive(s.Now, node.Ref{ID: f.ID, Generation: f.Generation}, kind, payload); err != nil {
		s.t.Errorf("%v: %v", kind, err)
	}
}

func (s *sim) sent(at int, kind wire.Kind) (out []wire.Send) {
	all, _ := s.Nodes[at].Machine.Take()
	for _, m := range all {
		if m.Kind == kind {
			out = append(out, m)
		}
	}
	return out
}

func (s *sim) restart(i int, marks []Mark) {
	begin := s.Make
	s.Make = func(x *simNode, self wire.Record, seeds []string, rng *rand.Rand) (*Machine, error) {
		m, err := begin(x, self, seeds, rng)
		if err == nil {
			for _, k := range marks {
				m.Recall(s.Now, k)
			}
		}
		return m, err
	}
	s.Crash(i, true)
	s.Run(100 * time.Millisecond)
	s.Boot(i)
	s.Make = begin
}

// verdict returns a verdict on j with valid votes of these voters.
func (s *sim) verdict(j int, hard bool, voters ...int) []byte {
	phi := uint16(700)
	if hard {
		phi = 900
	}
	return s.verdictOf(j, phi, voters...)
}

// verdictOf is verdict with the given phi, in hundredths.
func (s *sim) verdictOf(j int, phi uint16, voters ...int) []byte {
	r := s.Nodes[j].Machine.self
	v := wire.Verdict{Short: r.short(), Generation: r.rec.Generation, Incarnation: r.inc}
	for _, i := range voters {
		x := s.Nodes[i]
		b := wire.Ballot{Observer: wire.Short(x.ID), Phi: phi, Hard: phi >= 800}
		vote := v.Vote(&b)
		b.Signature = simnet.Checksum(x.ID[:], vote.Message(r.rec.ID, x.ID))
		v.Votes = append(v.Votes, b)
	}
	return v.Append(nil)
}

// verdictAt is verdict for another incarnation.
func (s *sim) verdictAt(j int, inc uint32, voters ...int) []byte {
	r := s.Nodes[j].Machine.self
	now := r.inc
	r.inc = inc
	defer func() { r.inc = now }()
	return s.verdict(j, true, voters...)
}

func (s *sim) verdictOn(j int) []byte {
	return news(wire.EntryVerdict, s.verdict(j, true, indices(s, s.Nodes[0].Machine.observersOf(s.row(0, j)))[:2]...))
}

// The functions below create what a lying member with a valid certificate can send.

func (s *sim) claimOf(i, by int, inc uint32, status wire.Status) []byte {
	r := s.Nodes[i].Machine.self
	c := wire.Claim{Short: r.short(), Generation: r.rec.Generation, Incarnation: inc, Record: r.rec.Incarnation, Status: status}
	c.Signature = simnet.Checksum(s.Nodes[by].ID[:], c.Message(r.rec.ID))
	return c.Append(nil)
}

func (s *sim) vote(i, j int) wire.Vote {
	r := s.Nodes[j].Machine.self
	v := wire.Vote{Subject: r.short(), Generation: r.rec.Generation, Incarnation: r.inc, Phi: 900, Hard: true}
	v.Signature = simnet.Checksum(s.Nodes[i].ID[:], v.Message(r.rec.ID, s.Nodes[i].ID))
	return v
}

func news(kind wire.EntryKind, body []byte) []byte {
	return wire.AppendEntries(nil, []wire.Entry{{Kind: kind, Body: body}})
}

func chainAndRecord(rec *wire.Record) []wire.Entry {
	return []wire.Entry{(&simnet.Notary{ID: rec.ID}).Entry(), {Kind: wire.EntryRecord, Body: rec.Raw()}}
}

func newMember(rec *wire.Record) []byte { return wire.AppendEntries(nil, chainAndRecord(rec)) }

// invented returns the record of the i-th invented node, with about size bytes of metadata.
func invented(t testing.TB, i, size int) *wire.Record {
	var x node.ID
	binary.BigEndian.PutUint64(x[:], mix(uint64(i)+1<<40))
	r := &wire.Record{ID: x, Generation: 5, Incarnation: 1, Name: "invented", Addresses: []string{"10.9.9.9:38080"}, Version: [3]uint16{0, 1, 0}, Heartbeat: time.Second}
	for k := 0; size > 0; k++ {
		n := min(size, 1000)
		if r.Meta == nil {
			r.Meta = map[string][]byte{}
		}
		r.Meta[fmt.Sprint(k)] = make([]byte, n)
		size -= n
	}
	r, err := r.Seal(crypto.PublicKey(x[:]), (&simnet.Notary{ID: x}).Sign)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func large(t *testing.T, i int) *wire.Record {
	rec := *invented(t, i, 8000)
	for p := range 120 {
		rec.Ports = append(rec.Ports, wire.Port{Number: uint16(p + 1), Mode: 1, Name: fmt.Sprintf("%060d", p)})
	}
	r, err := rec.Seal(rec.PublicKey(), (&simnet.Notary{ID: rec.ID}).Sign)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// A trustingNotary accepts everything and remembers nothing.
type trustingNotary struct{}

func (trustingNotary) Sign(message []byte) ([]byte, error) { return make([]byte, 64), nil }

func (trustingNotary) Verify(crypto.PublicKey, []byte, []byte) bool { return true }

func (trustingNotary) Chain() []byte { return []byte{1} }

func (trustingNotary) Certify(id node.ID, der []byte) (*wire.Chain, error) {
	return wire.NewChain(id, der, 0)
}

func (n trustingNotary) Open(raw []byte) (*wire.Record, error) { return wire.OpenRecord(raw, n.Verify) }

// clusterWithObservers returns a cluster, one of its nodes, and that node's five observers.
func clusterWithObservers(t *testing.T) (s *sim, j int, observers []int) {
	s = newCluster(t, 50)
	j = slices.IndexFunc(s.Nodes, func(x *simNode) bool { return len(x.Machine.observers) == K })
	return s, j, indices(s, s.Nodes[j].Machine.observers)
}

// reader returns a node that does not observe j, and the observers of j.
func (s *sim) reader(j int) (at int, observers []int) {
	observers = indices(s, s.Nodes[0].Machine.observersOf(s.row(0, j)))
	for at = 2; at == j || s.Nodes[at].Machine.hears(s.Now, s.row(at, j)) || s.Nodes[0].Machine.mayObserve(s.row(0, at), s.row(0, j)); at++ {
	}
	return at, observers
}

// forwarder returns a node that does not observe j, and its K observers, among which is not j.
func (s *sim) forwarder(j int) (at int, observers []int) {
	at = slices.IndexFunc(s.Nodes, func(x *simNode) bool {
		return x.Index != j && len(x.Machine.observers) == K && s.row(x.Index, j).subject == nil && s.row(j, x.Index).subject == nil
	})
	return at, indices(s, s.Nodes[at].Machine.observers)
}
