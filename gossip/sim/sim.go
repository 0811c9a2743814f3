// Package sim simulates joins, crashes, partitions, pauses, lossy connections and lying members in
// a cluster. It measures how soon all nodes know, and which of them were wrong.
//
// Fill in a [Scenario], or get one from [Named], and call Run, which returns a [Report]:
//
//	crash := sim.Step{At: 20 * time.Second, Do: sim.Crash, Who: sim.Every(50, 9, 10)}
//	s := sim.Scenario{Nodes: 50, Loss: 0.05, Steps: []sim.Step{crash}}
//	report, err := s.Run(ctx, nil)
//
// To explain an unexpected result, [Scenario.Shrink] finds the steps that cause it, and
// [Scenario.Transcript] shows what happened to one node.
//
// Up to 10,000 nodes run the real state machine of package gossip, in one goroutine on virtual
// time, and encode and parse each message. The same Scenario always gives the same result.
package sim

// The files: sim.go starts a simulation, step.go, fault.go and hostile.go carry out its steps, and
// monitor.go compares what the nodes believe with what is true.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"kith/gossip"
	"kith/gossip/internal/machine"
	"kith/gossip/internal/simnet"
	"kith/gossip/internal/wire"
	"kith/internal/operr"
	"kith/node"
)

// A Profile determines how often the nodes send heartbeats.
type Profile string

// The profiles.
const (
	Fast  Profile = "fast"  // every second, the default
	Seed  Profile = "seed"  // every 5 seconds, as in the P2PNat configuration
	Mixed Profile = "mixed" // every other node is Fast, the others are Seed
)

// Round returns the interval between two heartbeats; for Mixed, that of the slower nodes.
func (p Profile) Round() time.Duration {
	if p == Seed || p == Mixed {
		return 5 * gossip.DefaultHeartbeat
	}
	return gossip.DefaultHeartbeat
}

// A Scenario is a cluster and what happens to it. It is plain data: a copy gives the same result.
type Scenario struct {
	// Nodes is the number of nodes, numbered from 0. The first is the seed of the others. Zero means
	// 100.
	Nodes int
	// Seed is the initial value of the random number generator.
	Seed uint64
	// Profile is Fast if it is empty.
	Profile Profile
	// Loss is the share of lost messages, from 0 to less than 1. Lost heartbeats do not arrive; other
	// messages arrive later, as with TCP.
	Loss float64
	// Nearest and Farthest are the bounds of the one-way latency. Both zero means 1 and 100 ms.
	Nearest, Farthest time.Duration
	// Relays is how many nodes, the first ones, are public and relay for the others, which are behind
	// routers. Zero means that all are public. Direct is the share of the pairs of nodes behind routers
	// that connect directly, from 0 to 1; all others need a relay.
	Relays int
	Direct float64
	// Length is the simulated time. Zero means until 20 rounds after the last step.
	Length time.Duration
	// Empty starts without any node, for Join steps. Otherwise all nodes run from the start and know
	// each other.
	Empty bool
	Steps []Step
}

// maxNodes is the highest number of nodes in a Scenario. 10,000 nodes need 15 GB of memory, 1,000
// need 0.3 GB; twice as much without debug.SetMemoryLimit, and more if many nodes die or are cut
// off.
const maxNodes = 10_000

// Check returns an error if s is invalid.
func (s *Scenario) Check() error {
	switch {
	case s.Nodes < 0 || s.Nodes == 1 || s.Nodes > maxNodes:
		return invalid("%d nodes: a scenario needs 2 to %d", s.Nodes, maxNodes)
	case !(s.Loss >= 0 && s.Loss < 1):
		return invalid("the loss is %v, want 0 or more and less than 1", s.Loss)
	case s.Nearest < 0 || s.Farthest < s.Nearest:
		return invalid("the latency is %v to %v: the first value is negative or higher than the second", s.Nearest, s.Farthest)
	case s.Relays < 0 || s.Relays > s.nodes():
		return invalid("%d of %d nodes are relays", s.Relays, s.nodes())
	case !(s.Direct >= 0 && s.Direct <= 1):
		return invalid("the share of direct connections is %v, want 0 to 1", s.Direct)
	case s.Length < 0:
		return invalid("the length is %v", s.Length)
	}
	switch s.Profile {
	case "", Fast, Seed, Mixed:
	default:
		return invalid("unknown profile %q, want fast, seed or mixed", s.Profile)
	}
	for i := range s.Steps {
		if err := s.Steps[i].check(s.nodes()); err != nil {
			return invalid("step %d, %s at %v: %w", i, s.Steps[i].Do, s.Steps[i].At, err)
		}
	}
	return nil
}

func (s *Scenario) nodes() int {
	if s.Nodes == 0 {
		return 100
	}
	return s.Nodes
}

func (s *Scenario) length() time.Duration {
	if s.Length > 0 {
		return s.Length
	}
	var last time.Duration
	for i := range s.Steps {
		last = max(last, s.Steps[i].At+s.Steps[i].For)
	}
	return last + 20*s.Profile.Round()
}

// Run runs s. It calls progress, which may be nil, about a hundred times. It returns an error if s
// is invalid or ctx is cancelled; then the Report covers the time until that.
func (s *Scenario) Run(ctx context.Context, progress func(at, length time.Duration)) (*Report, error) {
	if err := s.Check(); err != nil {
		return nil, err
	}
	if progress == nil {
		progress = func(_, _ time.Duration) {}
	}
	end := s.length()
	progress(0, end) // before begin, which takes minutes with 10,000 nodes
	p := begin(ctx, s)
	for part := range 100 {
		p.net.Until(end*time.Duration(part+1)/100, func() bool { return ctx.Err() != nil })
		if err := ctx.Err(); err != nil {
			return p.report(), err
		}
		progress(p.net.Now, end)
	}
	return p.report(), nil
}

type (
	network = simnet.Net[*machine.Machine]
	member  = simnet.Node[*machine.Machine]
)

// A simulation is a running Scenario.
type simulation struct {
	*Scenario
	net    *network
	faults []*fault
	monitor
	errors []error
}

func begin(ctx context.Context, s *Scenario) *simulation {
	p := &simulation{Scenario: s, net: simnet.New[*machine.Machine](s.Seed, s.nodes())}
	p.net.Loss = s.Loss
	if s.Farthest > 0 {
		p.net.Min, p.net.Max = s.Nearest, s.Farthest
	}
	p.net.Relays, p.net.Direct = s.Relays, p.isDirect
	p.net.Make = p.newMachine
	p.net.Fail = func(err error) { p.errors = append(p.errors, err) }
	p.monitor.reset(p.net)
	if !s.Empty {
		for range p.net.BootEach() {
			if ctx.Err() != nil {
				break
			}
		}
		p.monitor.allKnown()
	}
	p.net.OnEvent = p.onEvent
	for i := range s.Steps {
		p.net.At(s.Steps[i].At, func() { p.apply(&s.Steps[i]) })
	}
	return p
}

// isDirect reports whether two nodes behind routers can connect directly.
func (p *simulation) isDirect(a, b *member) bool {
	pair := rand.NewPCG(p.Scenario.Seed, uint64(min(a.Index, b.Index)*maxNodes+max(a.Index, b.Index)))
	return rand.New(pair).Float64() < p.Direct
}

// newMachine uses the default settings of package gossip.
func (p *simulation) newMachine(x *member, self wire.Record, seeds []string, rng *rand.Rand) (*machine.Machine, error) {
	round := p.Profile.Round()
	if p.Profile == Mixed && x.Index%2 == 0 {
		round = Fast.Round()
	}
	self.Heartbeat = round
	var peers func() []node.ID
	if p.Relays > 0 {
		peers = func() []node.ID { return p.net.Peers(x) }
	}
	return machine.New(machine.Config{
		Heartbeat: round, Initial: round, Max: gossip.DefaultMaxInterval, Samples: gossip.DefaultWindow,
		Threshold: gossip.DefaultPhi, Grace: gossip.DefaultGrace, Collect: gossip.DefaultCollect, SyncTimeout: gossip.DefaultSync,
		Seeds: seeds, SeedAmount: 1, NotSeedAmount: 1, MaxTable: gossip.DefaultMaxTable, Peers: peers,
	}, self, x.Key(), x.Notary, rng, p.net.Time(x))
}

func invalid(format string, args ...any) error {
	return &operr.Error{Op: "sim", Err: fmt.Errorf(format, args...)}
}
