package sim

import (
	"strings"
	"time"
)

// A Kind is a kind of scenario with a name.
type Kind struct {
	Name, Help string

	steps func(n int, round, length time.Duration) []Step
}

// Kinds returns all named kinds of scenario, the default first.
func Kinds() []Kind {
	return []Kind{
		{"churn", "nodes crash silently, one after another, and join again", churn(Crash)},
		{"kills", "processes are killed, one after another, and started again", churn(Kill)},
		{"leaves", "nodes leave, one after another, and join again", churn(Leave)},
		{"outage", "every tenth node crashes at the same time, and they join again together", outage},
		{"rolling", "every node is restarted, one after another", rolling},
		{"halves", "the network splits into two halves, and heals", halves},
		{"alone", "one node is cut off, and returns", alone},
		{"flapping", "one node is cut off again and again", flapping},
		{"pauses", "nodes pause, one after another, and continue", pauses},
		{"bursts", "every connection is unreliable now and then", bursts},
		{"deaf", "some nodes lose most incoming messages", oneWay(In)},
		{"dumb", "some nodes lose most outgoing messages", oneWay(Out)},
		{"liars", "members lie: they accuse others, invent some, replay old news and forward none", liars},
	}
}

// Named returns a scenario of the given kind and length in rounds, of which 120 are always enough.
// The caller may set its Seed and Loss.
func Named(name string, nodes int, p Profile, rounds int) (*Scenario, error) {
	names := make([]string, 0, len(Kinds()))
	for _, k := range Kinds() {
		if k.Name == name {
			length := time.Duration(rounds) * p.Round()
			s := &Scenario{Nodes: nodes, Profile: p, Length: length}
			if err := s.Check(); err != nil {
				return nil, err
			}
			s.Steps = k.steps(s.nodes(), p.Round(), length)
			if length < (quietStart+quietEnd)*p.Round() || len(s.Steps) == 0 {
				return nil, invalid("%d rounds are too few for %s", rounds, name)
			}
			return s, nil
		}
		names = append(names, k.Name)
	}
	return nil, invalid("no scenario %q: there are %s", name, strings.Join(names, ", "))
}

// pick returns the k-th node in a pseudo-random order, the same for all seeds, without the node 0.
func pick(k, n int) int { return 1 + k*7919%(n-1) }

// Nothing happens in the first 10 and the last 20 rounds, so that the cluster can settle.
const (
	quietStart = 10
	quietEnd   = 20
)

// churn stops a node every 7 rounds, and starts it again after 16.
func churn(how Action) func(n int, round, length time.Duration) []Step {
	return func(n int, round, length time.Duration) (steps []Step) {
		every := 7 * round
		if n <= 3 { // so that they do not overlap
			every *= 3
		}
		for k, at := 0, quietStart*round; at <= length-quietEnd*round; k, at = k+1, at+every {
			x := []int{pick(k, n)}
			steps = append(steps, Step{At: at, Do: how, Who: x}, Step{At: at + 16*round, Do: Join, Who: x})
		}
		return steps
	}
}

func outage(n int, round, length time.Duration) (steps []Step) {
	tenth := Every(n, min(9, n-1), 10)
	for at := quietStart * round; at <= length-2*quietEnd*round; at += 2 * quietEnd * round {
		steps = append(steps, Step{At: at, Do: Crash, Who: tenth}, Step{At: at + quietEnd*round, Do: Join, Who: tenth})
	}
	return steps
}

// rolling restarts a node every half second. Each is down for two seconds.
func rolling(n int, round, length time.Duration) (steps []Step) {
	at := quietStart * round
	for x := 1; x < n && at <= length-quietEnd*round; x++ {
		steps = append(steps, Step{At: at, Do: Kill, Who: []int{x}}, Step{At: at + 2*time.Second, Do: Join, Who: []int{x}})
		at += 500 * time.Millisecond
	}
	return steps
}

func halves(n int, round, length time.Duration) []Step {
	var half []int
	for x := range n / 2 {
		half = append(half, x)
	}
	return []Step{{At: quietStart * round, Do: Cut, Who: half, For: max(length-(quietStart+quietEnd)*round, round)}}
}

func alone(n int, round, length time.Duration) []Step {
	return []Step{{At: quietStart * round, Do: Cut, Who: []int{pick(0, n)}, For: max(length-(quietStart+quietEnd)*round, round)}}
}

func flapping(n int, round, length time.Duration) (steps []Step) {
	for at := quietStart * round; at <= length-quietEnd*round-20*time.Second; at += 40 * time.Second {
		steps = append(steps, Step{At: at, Do: Cut, Who: []int{pick(0, n)}, For: 20 * time.Second})
	}
	return steps
}

func pauses(n int, round, length time.Duration) (steps []Step) {
	for k, at := 0, quietStart*round; at <= length-quietEnd*round-20*time.Second; k, at = k+1, at+30*time.Second {
		steps = append(steps, Step{At: at, Do: Pause, Who: []int{pick(k, n)}, For: 20 * time.Second})
	}
	return steps
}

func bursts(n int, round, length time.Duration) []Step {
	return []Step{{At: quietStart * round, Do: Bursts, Who: Every(n, 0, 1), Loss: 0.8, For: max(length-(quietStart+quietEnd)*round, round)}}
}

// oneWay lets every 50th node lose 80 % of its messages in one direction.
func oneWay(way Way) func(n int, round, length time.Duration) []Step {
	return func(n int, round, length time.Duration) []Step {
		return []Step{{At: quietStart * round, Do: Lose, Way: way, Who: Every(n, min(9, n-1), 50), Loss: 0.8, For: max(length-(quietStart+quietEnd)*round, round)}}
	}
}

func liars(n int, round, length time.Duration) []Step {
	last := max(length-(quietStart+quietEnd)*round, round)
	return []Step{
		{At: quietStart * round, Do: Accuse, Who: []int{pick(0, n)}, With: []int{0, pick(1, n)}, For: last},
		{At: quietStart * round, Do: Replay, Who: []int{pick(2, n)}, For: last},
		{At: quietStart * round, Do: Mute, Who: Every(n, pick(0, n), 20), For: last},
		{At: quietStart * round, Do: Invent, Who: []int{pick(4, n)}, With: []int{0, pick(1, n)}, For: last},
		{At: quietStart * round, Do: Crash, Who: []int{pick(3, n)}},
	}
}
