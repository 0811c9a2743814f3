package members

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"kith/bench/load"
)

var (
	system = flag.String("system", "", "measure only this system")
	seed   = flag.Uint64("seed", 1, "seed of the simulated network")
	which  = load.Case{Nodes: 8}
)

func init() { flag.Func("case", "the load.Case as JSON", which.Set) }

// A cluster has the nodes "n0", which is the seed, "n1" and so on.
type cluster interface {
	// start adds a node that knows only the seed, without waiting.
	start(name string)
	// crash disconnects a node without notifying the others.
	crash(name string)
	// lists reports whether a node considers another one alive.
	lists(at, name string) bool
	// count returns how many nodes a node considers alive, including itself.
	count(at string) int
	// sent returns the bytes that all nodes have sent, with headers.
	sent() uint64
	close()
}

var systems = map[string]func(t *testing.T) cluster{"kith gossip": newKith, "memberlist": newMemberlist}

// TestMeasure prints the results. Without flags, it only checks with small clusters that all nodes
// learn of joins and failures.
func TestMeasure(t *testing.T) {
	for _, name := range Systems() {
		if *system == "" || *system == name {
			t.Run(name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { measure(t, systems[name](t)) })
			})
		}
	}
}

func measure(t *testing.T, c cluster) {
	defer c.close()
	values := load.Values{}
	var names []string
	grow := func(i int) string {
		names = append(names, fmt.Sprint("n", i))
		c.start(names[i])
		return names[i]
	}
	grow(0)
	begun := time.Now()
	for i := 1; i < which.Nodes; i++ {
		x := grow(i)
		wait(time.Millisecond, 10*time.Second, func() bool { return c.count(x) > i })
	}
	if all(c, names, len(names), time.Minute) && which.Nodes == Many {
		values[Line] = time.Since(begun).Seconds()
	}
	time.Sleep(time.Minute)

	before := c.sent()
	const quiet = time.Minute
	time.Sleep(quiet)
	values[Idle] = float64(c.sent()-before) / quiet.Seconds() / float64(len(names))

	var halves, alls, deaths []float64
	for i := range 5 {
		x := grow(which.Nodes + i)
		half, last, ok := spread(c, names[:len(names)-1], func(at string) bool { return c.lists(at, x) })
		if !ok {
			t.Logf("not all nodes learned of %s within %v", x, maxWait)
		}
		halves, alls = append(halves, half), append(alls, last)
		time.Sleep(10 * time.Second)
	}
	for i := 1; i <= 3; i++ {
		x := names[i*2]
		c.crash(x)
		rest := slices.DeleteFunc(slices.Clone(names), func(n string) bool { return n == x || slices.Contains(dead(i), n) })
		_, last, ok := spread(c, rest, func(at string) bool { return !c.lists(at, x) })
		if !ok {
			t.Errorf("not all nodes learned of the failure of %s within %v", x, maxWait)
		}
		deaths = append(deaths, last)
		time.Sleep(30 * time.Second)
	}
	values[JoinHalf], values[JoinAll], values[Death] = mean(halves), mean(alls), mean(deaths)
	if err := load.PrintValues(values); err != nil {
		t.Fatal(err)
	}
}

func dead(i int) (names []string) {
	for j := 1; j < i; j++ {
		names = append(names, fmt.Sprint("n", j*2))
	}
	return names
}

const maxWait = 2 * time.Minute

// wait advances the virtual time in steps until done returns true.
func wait(step, limit time.Duration, done func() bool) bool {
	for end := time.Now().Add(limit); !done(); time.Sleep(step) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// all waits until all nodes consider n nodes alive.
func all(c cluster, names []string, n int, limit time.Duration) bool {
	return wait(10*time.Millisecond, limit, func() bool {
		return !slices.ContainsFunc(names, func(at string) bool { return c.count(at) != n })
	})
}

// spread returns the seconds until half of the nodes and until all nodes know something.
func spread(c cluster, names []string, knows func(at string) bool) (half, last float64, ok bool) {
	begun := time.Now()
	ok = wait(5*time.Millisecond, maxWait, func() bool {
		n := 0
		for _, at := range names {
			if knows(at) {
				n++
			}
		}
		if half == 0 && 2*n >= len(names) {
			half = time.Since(begun).Seconds()
		}
		return n == len(names)
	})
	return half, time.Since(begun).Seconds(), ok
}

func mean(values []float64) float64 {
	sum := 0.0
	for _, v := range values {
		sum += v
	}
	return sum / float64(len(values))
}
