package machine

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"kith/gossip/internal/event"
	"kith/gossip/internal/simnet"
	"kith/gossip/internal/wire"
	"kith/internal/seeded"
	"kith/node"
)

// A processSim has members with process keys. Each process is a node of the simulation.
type processSim struct {
	*sim
	names     map[node.ID]string
	address   string // of the next process
	seed      int    // of the next process
	started   int
	downFor   time.Duration            // between a crash and the next process
	apart     func(x, y *simNode) bool // whether they cannot dial each other
	oblivious func(x *simNode) bool    // whether x learns of no failed dial
}

type endorsingNotary struct {
	*simnet.Notary
	names map[node.ID]string
}

func (n endorsingNotary) Certify(id node.ID, der []byte) (*wire.Chain, error) {
	chain, err := n.Notary.Certify(id, der)
	if err == nil {
		chain.Name, chain.Sequence = n.names[id], 1
	}
	return chain, err
}

// newProcessSim starts n members, and has room for more processes.
func newProcessSim(t *testing.T, seed uint64, n, more int) *processSim {
	s := &processSim{sim: newSim(t, seed, n+more, fastConfig()), names: map[node.ID]string{}, oblivious: func(*simNode) bool { return false }}
	s.apart = func(_, _ *simNode) bool { return false }
	s.Max = 20 * time.Millisecond
	s.Make = func(x *simNode, self wire.Record, seeds []string, rng *rand.Rand) (*Machine, error) {
		x.Generation += uint64(s.Now.Milliseconds())
		self.Generation, self.Addresses, self.Heartbeat = x.Generation, []string{s.address}, s.cfg.Heartbeat
		cfg := s.cfg
		if seeds != nil {
			cfg.Seeds = []string{simnet.Host(s.seed)}
		}
		return New(cfg, self, x.Key(), endorsingNotary{x.Notary, s.names}, rng, s.Time(x))
	}
	s.Drop = func(from, to *simNode) bool {
		fails := !to.Up || s.apart(from, to)
		if fails && !s.oblivious(from) {
			s.At(s.Now+3*s.Max, func() { s.failDial(from, to) })
		}
		return s.apart(from, to)
	}
	for i := range n {
		s.start(fmt.Sprint("n", i), simnet.Host(i))
	}
	s.Run(10 * time.Second)
	return s
}

func (s *processSim) failDial(from, to *simNode) {
	if from.Up {
		from.Machine.DialFailed(s.Time(from), to.ID)
		s.Settle(from)
	}
}

func (s *processSim) start(name, address string) *simNode {
	s.names[s.Nodes[s.started].ID], s.address = name, address
	s.started++
	return s.Boot(s.started - 1)
}

// crashLoop restarts node 1 about five times a second, and then the seed, which joins through node 2.
func (s *processSim) crashLoop(crashes int, address func(i int) string) {
	x := s.Nodes[1]
	for i := range crashes {
		s.crash(x.Index)
		x = s.start("n1", address(i))
		s.Run(time.Duration(100+s.Rand.IntN(200)) * time.Millisecond)
	}
	s.crash(0)
	s.seed = 2
	s.start("n0", simnet.Host(0))
}

func (s *processSim) crash(i int) {
	s.Crash(i, true)
	if s.downFor > 0 {
		s.Run(s.downFor)
	}
}

func (s *processSim) allKnowTheRunning() bool {
	return !slices.ContainsFunc(s.Nodes, func(x *simNode) bool { return x.Up && !s.allHoldAlive(x.Index) })
}

func samePort(int) string { return simnet.Host(1) }

func newPort(i int) string { return fmt.Sprintf("10.0.0.1:%d", 40000+i) }

func TestBypass_CrashLoop(t *testing.T) {
	seeded.Vary(t)
	for _, n := range []int{3, 20} {
		for _, crashes := range []int{12, 40, shortOrLong(60, 100)} {
			for seed := range uint64(shortOrLong(2, 20)) {
				t.Run(fmt.Sprintf("n=%d/crashes=%d/seed=%d", n, crashes, seed), func(t *testing.T) {
					s := newProcessSim(t, seed, n, crashes+1)
					s.crashLoop(crashes, []func(int) string{samePort, newPort}[seed%2])
					s.within(2*time.Second, "all know the running processes", s.allKnowTheRunning)
					s.within(10*time.Second, "all old ids are dead", s.allAgree)
					s.checkNoWrongDeaths(t)
				})
			}
		}
	}
}

// A node that does not bypass takes the voters for other members than the observers, and so waits for longAnswerWait.
func TestBypass_BesideNodesThatDoNot(t *testing.T) {
	for _, n := range []int{3, 20} {
		s := newProcessSim(t, 1, n, 41)
		s.oblivious = func(x *simNode) bool { return x.Index > 0 && x.Index < n && x.Index%2 == 0 }
		s.crashLoop(40, samePort)
		s.within(5*time.Second, "all know the running processes", s.allKnowTheRunning)
		s.within(2*longAnswerWait, "all old ids are dead", s.allAgree)
		s.checkNoWrongDeaths(t)
	}
}

// The replicas are in different networks, and reach each other only through the two public members.
func TestBypass_ReplicasWithEqualAddressesStayAlive(t *testing.T) {
	seeded.Vary(t)
	const public, replicas = 2, 8
	for seed := range uint64(shortOrLong(3, 50)) {
		s := newProcessSim(t, seed, public, replicas)
		s.Max, s.Loss = 150*time.Millisecond, 0.1
		s.apart = func(x, y *simNode) bool { return x.Index >= public && y.Index >= public }
		bypassed := 0
		s.OnReceive = func(x *simNode, _ wire.Kind, _ []byte) { bypassed += len(bypassedAmong(x.Machine.subjects)) }
		for range replicas {
			x := s.start("web", "172.17.0.2:38080")
			x.Machine.cfg.Peers = func() []node.ID { return []node.ID{s.Nodes[0].ID, s.Nodes[1].ID} }
			s.Run(3 * time.Second)
		}
		s.Run(20 * time.Second)
		if bypassed == 0 {
			t.Fatal("no replica was bypassed")
		}
		bypassed = 0
		if s.Run(20 * time.Second); bypassed > 0 || !s.allAgree() {
			t.Errorf("seed %d: the replicas have not all returned to the rings", seed)
		}
		s.checkNoWrongDeaths(t)
	}
}

func TestBypass_ReplicasOnTheSameHostAreNotSuspected(t *testing.T) {
	s := newProcessSim(t, 1, 3, 50)
	for i := range 9 {
		s.start("n1", fmt.Sprintf("10.0.0.1:%d", 50000+i))
		s.Run(time.Second)
	}
	s.OnEvent = func(x *simNode, e *event.Event) {
		if y := s.ByID[e.Record.ID]; y.Up && (e.Kind == event.Suspected || e.Kind == event.Died) {
			t.Errorf("%v: n%d has the event %v for n%d, which is running", s.Now, x.Index, e.Kind, y.Index)
		}
	}
	s.crashLoop(40, newPort)
	s.within(10*time.Second, "all old ids are dead", s.allAgree)
}

func TestDialFailed_WhichMembersAreBypassed(t *testing.T) {
	const others = 2 * maxBypassed
	for name, c := range map[string]struct {
		change func(i int, rec *wire.Record, chain *wire.Chain)
		want   int
	}{
		"earlier processes": {func(int, *wire.Record, *wire.Chain) {}, maxBypassed},
		"no process keys":   {func(_ int, _ *wire.Record, c *wire.Chain) { c.Sequence = 0 }, 0},
		"other names":       {func(i int, _ *wire.Record, c *wire.Chain) { c.Name = fmt.Sprint(i) }, 0},
		"other hosts":       {func(i int, r *wire.Record, _ *wire.Chain) { r.Addresses = []string{simnet.Host(i)} }, 0},
		"relays":            {func(_ int, r *wire.Record, _ *wire.Chain) { r.Relays = []uint64{1} }, 0},
	} {
		s := newProcessSim(t, 1, 1, others)
		m := s.Nodes[0].Machine
		for i, x := range s.Nodes[1:] {
			rec := &wire.Record{ID: x.ID, Generation: m.self.rec.Generation + uint64(i), Addresses: []string{newPort(i)}}
			chain := &wire.Chain{Name: "web", Sequence: 1}
			c.change(i, rec, chain)
			m.Meet(s.Now, []*wire.Record{rec}, []*wire.Chain{chain})
		}
		for _, rec := range m.Partners(s.Now) {
			m.DialFailed(s.Now, rec.ID)
		}
		if got := len(bypassedAmong(m.subjects)); got != c.want {
			t.Errorf("%s: %d members are bypassed, want %d", name, got, c.want)
		}
	}
}

// The next process of this node would report each of them as dead, because a Mark does not show the process key.
func TestMarks_OmitTheOldIDsOfACrashLoop(t *testing.T) {
	s := newProcessSim(t, 1, 3, 13)
	s.downFor = s.Max // as for a handshake; a process that is heard after its successor counts as a replica, and needs its Mark
	s.OnEvent = func(x *simNode, e *event.Event) {
		if marks := x.Machine.Marks(s.Time(x), 1<<20); e.Kind == event.Died && x.Index == 2 && len(marks) > 0 {
			t.Fatalf("%v: %d marks, want none", s.Now, len(marks))
		}
	}
	s.crashLoop(12, samePort)
	s.within(10*time.Second, "all old ids are dead", s.allAgree)
}
