package gossip_test

import (
	"regexp"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"kith/gossip"
	"kith/p2p/p2ptest"
)

// The events explain why a node was suspect, which members voted against it, and how that ended.
func TestEvents_Explanations(t *testing.T) {
	// The limits are estimated from the heartbeats, so jitter would change their last digit.
	steady := func() *p2ptest.Network { return &p2ptest.Network{Delay: 50 * time.Millisecond} }
	expect := func(t *testing.T, events *[]gossip.Event, about string, want ...string) {
		t.Helper()
		synctest.Wait()
		var got []string
		for _, ev := range *events {
			if ev.Name == about {
				got = append(got, ev.String())
			}
		}
		*events = nil
		for i, w := range want {
			if i >= len(got) || !regexp.MustCompile("^"+about+" "+w+"$").MatchString(got[i]) {
				t.Fatalf("event %d of %q does not match %q", i, got, w)
			}
		}
	}
	t.Run("messages are blocked in one direction", func(t *testing.T) {
		runCluster(t, 4, steady(), func(t *testing.T, r *rig) {
			time.Sleep(20 * time.Second)
			events := r.nodes[0].watch(t)
			r.net.Block("n1", "n0")
			time.Sleep(10 * time.Second)
			expect(t, events, "n1", `suspect: silent for 4\.\d s \(limit 6-8\)`, `cleared: n[23] has reached it after 4\.\d s of silence here`)
		})
	})
	t.Run("a partition, and later a death", func(t *testing.T) {
		runCluster(t, 4, steady(), func(t *testing.T, r *rig) {
			time.Sleep(20 * time.Second)
			events := r.nodes[0].watch(t)
			r.net.Partition([]string{"n0", "n2"}, []string{"n1", "n3"})
			time.Sleep(6600 * time.Millisecond)
			r.within(5*time.Second, "n1 is dead", func() bool { return r.nodes[0].states()["n1"] == gossip.Dead })
			if why := memberOf(r.nodes[0], "n1").Why(time.Now()); !regexp.MustCompile(`^2 of \d votes, phi [78].*; by n\d, n\d$`).MatchString(why) {
				t.Errorf("Why of the dead member = %q", why)
			}
			r.net.Heal()
			r.within(10*time.Second, "all are back", r.allSeeAlive(4))
			expect(t, events, "n1", `suspect: silent for 4\.\d s \(limit 6-8\)`, `suspect: 2 of 3 observers silent for 6\.\d s \(limit 6-8\)`,
				`DEAD: 2 of \d votes, phi .*, probes 0 of \d+; by n\d, n\d`, `returned: it has refuted the verdict of n\d, n\d after \d\.\d s`)
			r.net.Crash("n1")
			time.Sleep(20 * time.Second)
			synctest.Wait()
			// A vote of another observer may arrive before that of n0, which adds a second suspicion.
			*events = slices.CompactFunc(*events, func(a, b gossip.Event) bool { return a.Name == b.Name && a.Kind == b.Kind })
			expect(t, events, "n1", `suspect: .*silent for .* s \(limit [\d.]+-[\d.]+\)`, `DEAD: \d of 3 votes, .*`)
		})
	})
}

func memberOf(x *member, name string) *gossip.Member {
	for _, m := range x.g.Members() {
		if m.Name == name {
			return &m
		}
	}
	return new(gossip.Member)
}
