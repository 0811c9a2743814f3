package shards_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/examples/shards"
)

func TestCounters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		counters := map[string]*shards.Counters{}
		c := clustertest.Start(t, func(n *cluster.Node) {
			var err error
			if counters[n.Name], err = shards.New(n); err != nil {
				t.Fatal(err)
			}
		}, "a", "b", "c")

		// addAll counts 100 keys through one member, and returns how many have reached each count.
		addAll := func(member string) map[int]int {
			results := map[int]int{}
			for i := range 100 {
				count, err := counters[member].Add(t.Context(), fmt.Sprint("user:", i))
				if err != nil {
					t.Fatal(err)
				}
				results[count]++
			}
			return results
		}
		addAll("a")
		if got := addAll("b"); got[2] != 100 {
			t.Errorf("the counts are %v, want 2 for all keys, whichever member has counted them", got)
		}
		keys, err := counters["a"].Keys(t.Context())
		if err != nil || keys["a"]+keys["b"]+keys["c"] != 100 || min(keys["a"], keys["b"], keys["c"]) < 20 {
			t.Errorf("Keys() = %v, %v; want about a third of 100 at each member", keys, err)
		}

		c.Kill("c")
		if got, err := counters["a"].Keys(t.Context()); err == nil || len(got) != 2 {
			t.Errorf("Keys() after a kill = %v, %v; want a and b, and an error", got, err)
		}
		if got := addAll("a"); got[1] != keys["c"] || got[3] != 100-keys["c"] {
			t.Errorf("the counts are %v, want 1 for the %d keys of c, and 3 for the others", got, keys["c"])
		}
	})
}
