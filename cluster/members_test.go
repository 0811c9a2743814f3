package cluster_test

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"kith/cluster"
	"kith/gossip"
	"kith/internal/netsim"
	"kith/internal/tier"
	"kith/mtls"
	"kith/node"
	"kith/p2p/p2ptest"
	"kith/port"
)

func TestMeta(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		a, b, _ := startThree(t, net, func(n *cluster.Node) { n.Meta = map[string][]byte{"rack": []byte("7")} })
		if v, ok := a.MetaOf(b.ID().ID, "rack"); !ok || string(v) != "7" {
			t.Errorf("MetaOf(b, rack) = %q, %v", v, ok)
		}
		for _, want := range [][]byte{[]byte("low"), []byte("high"), nil} {
			if err := b.SetMeta("load", want); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			if got, ok := a.MetaOf(b.ID().ID, "load"); !bytes.Equal(got, want) || ok != (want != nil) {
				t.Errorf("MetaOf(b, load) = %q, %v, want %q", got, ok, want)
			}
		}
		var limit *gossip.LimitError
		if err := b.SetMeta("load", make([]byte, 1<<20)); !errors.As(err, &limit) {
			t.Errorf("SetMeta of 1 MiB = %v, want a LimitError", err)
		}
	})
}

func TestLeave_PortsStillWork(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		a, b, _ := startThree(t, net, func(n *cluster.Node) { n.Handle(8080, "echo", port.Request, echo) })
		c, err := a.Connect(t.Context(), b.ID(), 8080)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if err := b.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		eventually(t, time.Second, "b has left", func() bool { return state(a, b) == gossip.Left })
		if _, err := c.Request(t.Context(), []byte("x")); err != nil {
			t.Errorf("Request after Leave: %v", err)
		}
	})
}

// The limits of the tests below are those of docs/reference/CLUSTERS.md: a killed process takes 3 s behind NAT, and a
// silent crash 9 s while an observer joins and 10 s in a cluster of two. Runs with the same seed can differ, because
// of the scheduling of goroutines.

// join waits until all nodes know each other after one has started. The limit counts from when the
// seed knows the node, because the handshakes of TCP and TLS take long if a fifth of the packets is
// lost.
func (c *simCluster) join(lossy bool, most time.Duration) time.Duration {
	c.t.Helper()
	first := eventually(c.t, limit(lossy, most, 5*time.Second), "the seed knows the new node", func() bool { return alive(c.all[0].Node) == len(c.all) })
	return first + eventually(c.t, limit(lossy, most-first, 2*time.Second), "all nodes know the new one", c.complete)
}

func TestMembership_Join(t *testing.T) {
	tier.Slow(t)
	onWAN(t, func(t *testing.T, c *simCluster, lossy bool) {
		c.add()
		t.Log(c.join(lossy, time.Second))
		c.wantNoFalseDeaths()
	})
}

func TestMembership_JoinOnLAN(t *testing.T) {
	for _, n := range []int{1, 8} {
		withSimCluster(t, 1, n, nil, func(t *testing.T, c *simCluster) {
			time.Sleep(10 * time.Second)
			c.add()
			t.Logf("n=%d: %v", n, eventually(t, 100*time.Millisecond, "all nodes know the new one", c.complete))
		})
	}
}

func TestMembership_Meta(t *testing.T) {
	tier.Slow(t)
	onWAN(t, func(t *testing.T, c *simCluster, lossy bool) {
		c.all[0].m.Crash() // it works without the seed
		time.Sleep(20 * time.Second)
		sender := c.all[len(c.all)-1]
		if err := sender.SetMeta("role", []byte("db")); err != nil {
			t.Fatal(err)
		}
		t.Log(eventually(t, limit(lossy, time.Second, 2*time.Second), "all nodes have the metadata", func() bool {
			return !slices.ContainsFunc(c.all[1:], func(s *simNode) bool {
				v, _ := s.MetaOf(sender.ID().ID, "role")
				return string(v) != "db"
			})
		}))
	})
}

func TestMembership_NoFalseDeaths(t *testing.T) {
	tier.Slow(t)
	duration := 2 * time.Minute
	if long() {
		duration = time.Hour
	}
	onWAN(t, func(t *testing.T, c *simCluster, _ bool) {
		time.Sleep(duration)
		c.wantNoFalseDeaths()
		if !c.noneDead() {
			t.Error("a node does not list all others")
		}
	})
}

func TestMembership_KilledProcess(t *testing.T) {
	tier.Slow(t)
	onWAN(t, func(t *testing.T, c *simCluster, lossy bool) {
		s := c.all[1]
		s.m.Kill()
		// Usually 1.45 s, and 1.75 s with packet loss; the order of goroutines changes it.
		t.Log(eventually(t, limit(lossy, 2*time.Second, 3*time.Second), "all nodes see the killed one dead", s.isSeenAs(gossip.Dead)))
		c.wantNoFalseDeaths(s)
	})
}

func TestMembership_CrashedMachine(t *testing.T) {
	tier.Slow(t)
	onWAN(t, func(t *testing.T, c *simCluster, lossy bool) {
		s := c.all[1]
		s.m.Crash()
		// Usually 6 to 7 s, depending on the keys. docs/reference/CLUSTERS.md allows 8 s.
		most := limit(lossy, 8*time.Second, 9*time.Second)
		if len(c.all) == 2 {
			most += 3 * time.Second
		}
		t.Log(eventually(t, most, "all nodes see the crashed one dead", s.isSeenAs(gossip.Dead)))
		c.wantNoFalseDeaths(s)
	})
}

// Other members see a process that is killed and restarted within 100 ms as one leave and one join.
func TestMembership_FastRestart(t *testing.T) {
	tier.Slow(t)
	onWAN(t, func(t *testing.T, c *simCluster, lossy bool) {
		s := c.all[1]
		old := s.Node
		defer old.Close() // after a failure, its goroutines would make synctest panic
		s.m.Kill()
		time.Sleep(100 * time.Millisecond)
		s.restart()
		t.Log(eventually(t, limit(lossy, time.Second, 2*time.Second), "all nodes know the new run", s.isKnown))
		old.Close()
		time.Sleep(20 * time.Second)
		if lossy {
			return // the old generation may be seen dead before the new one is known
		}
		c.wantNoFalseDeaths()
		for _, o := range c.all {
			kinds := lifecycle(o.events.all(), s.ID().ID)
			if o != s && !slices.Equal(kinds[max(0, len(kinds)-2):], []gossip.EventKind{gossip.Departed, gossip.Joined}) {
				t.Errorf("%s saw %v, want one leave and one join at the end", o.name, kinds)
			}
		}
	})
}

func TestMembership_Superseded(t *testing.T) {
	tier.Slow(t)
	onWAN(t, func(t *testing.T, c *simCluster, lossy bool) {
		s := c.all[1]
		old := s.Node
		s.i = len(c.all) // another address, like a copy of a virtual machine
		s.restart()
		select {
		case <-old.Done():
		case <-time.After(time.Minute):
			t.Fatal("the older run does not end")
		}
		if err := old.Err(); !errors.Is(err, cluster.ErrSuperseded) {
			t.Errorf("Err() of the older run = %v, want %v", err, cluster.ErrSuperseded)
		}
		eventually(t, 10*time.Second, "all nodes know each other", c.complete)
		c.wantNoFalseDeaths()
	})
}

func TestMembership_LeaveAndReturn(t *testing.T) {
	tier.Integration(t)
	onWAN(t, func(t *testing.T, c *simCluster, lossy bool) {
		s := c.all[1]
		s.Close()
		left := eventually(t, limit(lossy, time.Second, 2*time.Second), "all nodes know that one has left", s.isSeenAs(gossip.Left))
		time.Sleep(time.Second)
		s.restart()
		t.Log(left, c.join(lossy, 2*time.Second))
		c.wantNoFalseDeaths()
	})
}

func TestMembership_Partition(t *testing.T) {
	tier.Integration(t)
	onWAN(t, func(t *testing.T, c *simCluster, lossy bool) {
		split := func(away, _ []*netsim.Machine) { c.net.Partition(away) }
		half := c.all[:len(c.all)/2]
		c.isolate(t, lossy, half, 5*time.Second, split)
		time.Sleep(time.Minute)
		c.isolate(t, lossy, half, time.Minute, split)
		if long() {
			time.Sleep(time.Minute)
			c.isolate(t, lossy, c.all[:1], time.Minute, split)
		}
	})
}

func TestMembership_OneWayPartition(t *testing.T) {
	tier.Integration(t)
	onWAN(t, func(t *testing.T, c *simCluster, lossy bool) {
		c.isolate(t, lossy, c.all[:len(c.all)/2], time.Minute, func(away, rest []*netsim.Machine) {
			for _, from := range away {
				for _, to := range rest {
					c.net.Block(from, to)
				}
			}
		})
	})
}

// isolate separates some nodes from the rest for a while. No node may see one of its own side dead
// during the partition, nor any other dead afterwards.
func (c *simCluster) isolate(t *testing.T, lossy bool, away []*simNode, duration time.Duration, split func(away, rest []*netsim.Machine)) {
	t.Helper()
	isAway := make(map[string]bool)
	var there, here []*netsim.Machine
	for _, s := range c.all {
		if isAway[s.name] = slices.Contains(away, s); isAway[s.name] {
			there = append(there, s.m)
		} else {
			here = append(here, s.m)
		}
	}
	split(there, here)
	time.Sleep(duration)
	for _, s := range c.all {
		for _, m := range s.Members() {
			if isAway[s.name] == isAway[m.Name] && m.State != gossip.Alive && m.State != gossip.Suspect {
				t.Errorf("%s sees %s, which is on its own side, as %v", s.name, m.Name, m.State)
			}
		}
	}
	c.net.Heal()
	t.Log(c.settled(limit(lossy, 4*time.Second, 6*time.Second), "no node sees another dead after the partition", c.noneDead))
}

// A node with a longer heartbeat interval does not count as dead.
func TestMembership_MixedProfiles(t *testing.T) {
	tier.Integration(t)
	mixed := func(n *cluster.Node, i int) {
		if i%2 == 1 {
			n.Profile = cluster.Seed()
		}
	}
	for _, loss := range []float64{0, 0.2} {
		withSimCluster(t, 1, 6, mixed, func(t *testing.T, c *simCluster) {
			c.useWAN(loss, netsim.EvenLosses)
			time.Sleep(10 * time.Minute)
			c.wantNoFalseDeaths()
			fast, slow := c.all[4], c.all[5]
			fast.m.Crash()
			tookFast := eventually(t, 41*time.Second, "all nodes see the node with profile Fast dead", fast.isSeenAs(gossip.Dead))
			slow.m.Crash()
			tookSlow := eventually(t, 41*time.Second, "the other four nodes see the node with profile Seed dead", func() bool {
				return alive(c.all[0].Node)+alive(c.all[1].Node)+alive(c.all[2].Node)+alive(c.all[3].Node) == 4*4
			})
			t.Logf("loss %v: %v, %v", loss, tookFast, tookSlow)
			c.wantNoFalseDeaths(fast, slow)
		})
	}
}

func TestMembership_OnlyQUIC(t *testing.T) {
	noTCP := func(n *cluster.Node, _ int) { n.Transport.(*mtls.Transport).NoTCP = true }
	withSimCluster(t, 1, 5, noTCP, func(t *testing.T, c *simCluster) {
		c.useWAN(0.05, netsim.EvenLosses)
		time.Sleep(time.Minute)
		s := c.all[1]
		s.m.Crash()
		t.Log(eventually(t, 9*time.Second, "all nodes see the crashed one dead", s.isSeenAs(gossip.Dead)))
		c.wantNoFalseDeaths(s)
	})
}

// An id that is not a member must not read as alive, even if the caller ignores ok.
func TestMember_UnknownIsNotAlive(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		n := inMemory(net, "a")
		for _, stage := range []string{"before Start", "after Start"} {
			if m, ok := n.Member(node.ID{1}); ok || m.State != gossip.Unknown || m.State.String() != "unknown" {
				t.Errorf("%s: Member = %v, %v; want unknown, false", stage, m.State, ok)
			}
			if stage == "before Start" {
				start(t, n)
			}
		}
	})
	if got := gossip.State(9).String() + gossip.EventKind(99).String() + gossip.Relief(99).String(); got != "unknownunknownunknown" {
		t.Errorf("texts of values without a name = %s", got)
	}
}

func TestNode_HealthyClusterDropsNoHeartbeats(t *testing.T) {
	withSimCluster(t, 1, 6, nil, func(t *testing.T, c *simCluster) {
		time.Sleep(10 * time.Second)
		before := make([]uint64, len(c.all))
		for i, s := range c.all {
			before[i] = s.Stats().Gossip.DroppedBeats
		}
		time.Sleep(time.Minute)
		for i, s := range c.all {
			if n := s.Stats().Gossip.DroppedBeats - before[i]; n != 0 {
				t.Errorf("%s dropped %d heartbeats in a minute, want 0", s.name, n)
			}
		}
	})
}
