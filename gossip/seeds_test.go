package gossip_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/gossip"
	"kith/internal/tier"
)

func TestSeeds_SeedStartsLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, net: lan(t)}
		defer r.close()
		r.start("n1")
		r.start("n2")
		time.Sleep(2 * time.Second)
		r.start("n0")
		t.Log(r.within(5*time.Second, "all", r.allSeeAlive(3)))
	})
}

func TestSeeds_OwnAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, net: lan(t), configure: func(g *gossip.Gossip) { g.Seeds = []string{"n0:30303", "n1:30303"} }}
		defer r.close()
		a := r.start("n0")
		time.Sleep(10 * time.Second)
		b := r.start("n1")
		r.within(2*time.Second, "both", r.allSeeAlive(2))
		r.within(40*time.Second, "joined", func() bool { return a.g.Joined() && b.g.Joined() })
	})
}

func TestJoin_MergesClusters(t *testing.T) {
	runCluster(t, 2, lan(t), func(t *testing.T, r *rig) {
		r.configure = func(g *gossip.Gossip) { g.Seeds = nil }
		x := r.start("x")
		r.configure = func(g *gossip.Gossip) { g.Seeds = []string{"x:30303"} }
		r.start("y")
		r.within(5*time.Second, "two clusters", func() bool { return len(x.states()) == 2 })
		for i := range 20 { // the latest address replaces the oldest
			if err := x.g.Join(fmt.Sprintf("nobody%d:1", i)); err != nil {
				t.Fatal(err)
			}
		}
		if err := x.g.Join("n0:30303"); err != nil {
			t.Fatal(err)
		}
		r.within(5*time.Second, "one cluster", r.allSeeAlive(4))
		if err := x.g.Join("n0"); err == nil {
			t.Error("an address without a port was accepted")
		}
	})
	if err := new(gossip.Gossip).Join("a:1"); !errors.Is(err, gossip.ErrNotStarted) {
		t.Errorf("Join before Start = %v, want ErrNotStarted", err)
	}
}

func logTo(to *bytes.Buffer) *slog.Logger {
	return slog.New(slog.NewTextHandler(to, &slog.HandlerOptions{Level: slog.LevelInfo}))
}

// joinLog starts a seed and then a joining node, whose fields seed and late change. After a minute
// it calls check, and returns the joining node's log.
func joinLog(t *testing.T, seed, late func(g *gossip.Gossip), check func(seed, late *gossip.Gossip)) string {
	var log bytes.Buffer
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, net: lan(t), configure: func(g *gossip.Gossip) {
			if g.Name == "n0" {
				seed(g)
				return
			}
			g.Logger = logTo(&log)
			late(g)
		}}
		defer r.close()
		a, b := r.start("n0"), r.start("late")
		time.Sleep(time.Minute)
		check(a.g, b.g)
	})
	return log.String()
}

func TestJoin_RejectsAnotherMajorVersion(t *testing.T) {
	log := joinLog(t,
		func(g *gossip.Gossip) { g.Version = [3]uint16{0, 1, 0} },
		func(g *gossip.Gossip) { g.Version = [3]uint16{1, 2, 3} },
		func(seed, late *gossip.Gossip) {
			if n := len(seed.Members()); n != 1 || late.Joined() {
				t.Errorf("the seed has %d members, joined = %v; want 1, false", n, late.Joined())
			}
			if n := seed.Stats().Foreign; n < 5 || n > 8 {
				t.Errorf("%d attempts in a minute, want one every 10 s", n)
			}
		})
	const want = "version 1.2.3 cannot join a cluster of version 0.1.0"
	if n := strings.Count(log, "rejected by the cluster"); n != 1 || !strings.Contains(log, want) {
		t.Errorf("the rejection was logged %d times, want once with %q:\n%s", n, want, log)
	}
}

func TestJoin_AcceptsAnotherMinorVersion(t *testing.T) {
	log := joinLog(t,
		func(g *gossip.Gossip) { g.Version = [3]uint16{0, 1, 0} },
		func(g *gossip.Gossip) { g.Version = [3]uint16{0, 7, 3} },
		func(seed, late *gossip.Gossip) {
			if n := len(seed.Members()); n != 2 || !late.Joined() {
				t.Errorf("the seed has %d members, joined = %v; want 2, true", n, late.Joined())
			}
		})
	if strings.Contains(log, "level="+slog.LevelWarn.String()) {
		t.Errorf("the joining node has logged a warning:\n%s", log)
	}
}

func TestJoin_FullTable(t *testing.T) {
	var seeds bytes.Buffer
	log := joinLog(t,
		func(g *gossip.Gossip) { g.MaxTable, g.Logger = 1024, logTo(&seeds) },
		func(g *gossip.Gossip) { g.Meta = map[string][]byte{"k": make([]byte, 1000)} },
		func(seed, late *gossip.Gossip) {
			if n := len(seed.Members()); n != 1 || late.Joined() || seed.Stats().Full == 0 {
				t.Errorf("the seed has %d members and rejected %d nodes, joined = %v; want 1, at least 1, false", n, seed.Stats().Full, late.Joined())
			}
		})
	if n := strings.Count(log, "rejected by the cluster"); n != 1 || !strings.Contains(log, "gossip: no room for another member: 1 of 65536 members") {
		t.Errorf("the joining node logged the rejection %d times, want once with the reason:\n%s", n, log)
	}
	if n := strings.Count(seeds.String(), `level=WARN msg="no room for another member"`); n != 1 {
		t.Errorf("the seed logged it %d times in a minute, want once:\n%s", n, seeds.String())
	}
}

// A lasting problem is logged at its start and then once an hour.
func TestSeeds_LogsAbsenceEveryHour(t *testing.T) {
	tier.Slow(t)
	var log bytes.Buffer
	logger := logTo(&log)
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, net: lan(t), configure: func(g *gossip.Gossip) { g.Logger = logger }}
		defer r.close()
		r.start("late")
		time.Sleep(3*time.Hour + time.Minute)
		synctest.Wait()
		if n := strings.Count(log.String(), "seed does not answer"); n != 4 {
			t.Errorf("logged %d times in 3 hours, want 4:\n%s", n, log.String())
		}
		r.start("n0")
		time.Sleep(time.Minute)
		synctest.Wait()
		if !strings.Contains(log.String(), "seed answers") {
			t.Error("the answer was not logged")
		}
	})
}

// Nodes that are started together wait for each other, which is no problem.
func TestSeeds_ShortAbsenceIsNotLogged(t *testing.T) {
	var log bytes.Buffer
	logger := logTo(&log)
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, net: lan(t), configure: func(g *gossip.Gossip) { g.Logger = logger }}
		defer r.close()
		r.start("late")
		time.Sleep(2 * time.Second)
		r.start("n0")
		r.within(5*time.Second, "joined", r.allSeeAlive(2))
		synctest.Wait()
		if strings.Contains(log.String(), "seed") {
			t.Errorf("logged:\n%s", log.String())
		}
	})
}

func TestSeeds_AnotherAddressOfAMemberIsNotLogged(t *testing.T) {
	const url, stranger = "wss://n0.example/kith", "wss://other.example/kith"
	var log bytes.Buffer
	logger := logTo(&log)
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, net: lan(t), configure: func(g *gossip.Gossip) {
			if g.Name == "n0" {
				g.Addresses = []string{"n0:30303", url}
			} else {
				g.Seeds = append(g.Seeds, url, stranger)
				g.Logger = logger
			}
		}}
		defer r.close()
		r.start("n0")
		r.start("private")
		time.Sleep(5 * time.Minute)
	})
	const warning = `"seed does not answer" addr=`
	if text := log.String(); strings.Contains(text, warning+url) || !strings.Contains(text, warning+stranger) {
		t.Errorf("want a warning only about %s:\n%s", stranger, text)
	}
}
