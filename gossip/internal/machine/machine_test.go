package machine

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"kith/gossip/internal/simnet"
	"kith/gossip/internal/wire"
	"kith/internal/seeded"
	"kith/node"
)

// The package comment is the table of contents.
func TestPackageComment_ListsAllFiles(t *testing.T) {
	src, err := os.ReadFile("machine.go")
	if err != nil {
		t.Fatal(err)
	}
	comment, _, _ := strings.Cut(string(src), "\npackage machine")
	var listed []string
	for _, m := range regexp.MustCompile(`(?m)^//\t(\w+\.go) `).FindAllStringSubmatch(comment, -1) {
		listed = append(listed, m[1])
	}
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	files = slices.DeleteFunc(files, func(f string) bool { return strings.HasSuffix(f, "_test.go") })
	if slices.Sort(listed); !slices.Equal(listed, files) {
		t.Errorf("the comment lists %v, want %v", listed, files)
	}
}

// diagram has the transitions of the diagram in the package comment.
var diagram = map[state][]state{
	alive:    {suspect, accused, left},
	suspect:  {alive, accused, deadHere, left},
	accused:  {alive, suspect, dead, left},
	deadHere: {alive, dead, left},
	dead:     {alive, left},
	left:     {alive},
}

// An observedMachine reports each change of a member's state in one call.
type observedMachine struct {
	*Machine
	states map[*row]state
	report func(from, to state)
}

func (m *observedMachine) compare() {
	for _, r := range m.rows {
		now := r.state()
		if before, ok := m.states[r]; ok && before != now {
			m.report(before, now)
		}
		m.states[r] = now
	}
}

func (m *observedMachine) Tick(now time.Duration) {
	m.Machine.Tick(now)
	m.compare()
}

func (m *observedMachine) Receive(now time.Duration, from node.Ref, kind wire.Kind, payload []byte) error {
	defer m.compare()
	return m.Machine.Receive(now, from, kind, payload)
}

// The states change only as the diagram says, and in all these ways.
func TestDiagram(t *testing.T) {
	const n = 12
	seen := map[[2]state]int{}
	for seed := range uint64(4) {
		s := simnet.New[*observedMachine](seeded.Seed(t, seed+1), n)
		s.Loss = 0.1
		s.Make = func(x *simnet.Node[*observedMachine], self wire.Record, seeds []string, rng *rand.Rand) (*observedMachine, error) {
			cfg := fastConfig()
			cfg.Seeds, self.Heartbeat = seeds, cfg.Heartbeat
			m, err := New(cfg, self, x.Key(), x.Notary, rng, s.Time(x))
			return &observedMachine{m, map[*row]state{}, func(from, to state) { seen[[2]state{from, to}]++ }}, err
		}
		s.BootAll()
		separate := func(size int, last time.Duration) {
			s.Cut = func(a, b *simnet.Node[*observedMachine]) bool { return a.Index < size != (b.Index < size) }
			s.Run(last)
			s.Cut = nil
			s.Run(20 * time.Second)
		}
		s.Run(20 * time.Second)
		separate(1, 30*time.Second)
		separate(2, 10*time.Second)
		separate(n/2, 8*time.Second)
		separate(n/2, time.Minute)
		for i := 2; i < n; i += 3 {
			s.Crash(i, i%2 == 0)
			s.Run(12 * time.Second)
			s.Boot(i)
			s.Run(5 * time.Second)
		}
		x := s.Nodes[4]
		x.Machine.Leave(s.Now)
		s.Settle(x)
		s.Crash(4, true)
		s.Run(5 * time.Second)
		s.Boot(4)
		s.Run(5 * time.Second)
	}
	for c, times := range seen {
		if !slices.Contains(diagram[c[0]], c[1]) {
			t.Errorf("%d times from state %d to %d, which the diagram does not have", times, c[0], c[1])
		}
	}
	for from, list := range diagram {
		for _, to := range list {
			if seen[[2]state{from, to}] == 0 {
				t.Logf("never from state %d to %d", from, to)
			}
		}
	}
}
