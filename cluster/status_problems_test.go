package cluster_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"kith/cluster"
	"kith/internal/netsim"
	"kith/internal/tier"
	"kith/p2p/p2ptest"
	"kith/port"
)

// titles returns the problems as "kind: title".
func titles(n *cluster.Node) string {
	var all []string
	for _, p := range n.Problems() {
		all = append(all, string(p.Kind)+": "+p.Title)
	}
	return strings.Join(all, "; ")
}

// expectProblems waits until the node has exactly the wanted problems, and returns how long it took.
func expectProblems(t *testing.T, n *cluster.Node, limit time.Duration, want string) {
	t.Helper()
	began := time.Now()
	for titles(n) != want {
		if time.Since(began) > limit {
			t.Errorf("after %v: problems %q, want %q", limit, titles(n), want)
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	t.Logf("%q after %v", want, time.Since(began))
}

// expectStable fails if the problems of the node change within a time.
func expectStable(t *testing.T, n *cluster.Node, last time.Duration) {
	t.Helper()
	want := titles(n)
	for range last / time.Second {
		time.Sleep(time.Second)
		if now := titles(n); now != want {
			t.Errorf("problems changed from %q to %q", want, now)
			want = now
		}
	}
}

// replace starts a new generation after the last one was killed or its machine has crashed.
func (s *simNode) replace() {
	s.m.Kill()
	s.Close()
	s.restart()
}

func others(c *simCluster, gone ...int) (nodes []*simNode) {
	for i, s := range c.all {
		if !slices.Contains(gone, i) {
			nodes = append(nodes, s)
		}
	}
	return nodes
}

func TestProblems_OneMember(t *testing.T) {
	tier.Slow(t)
	withSimCluster(t, 1, 6, nil, func(t *testing.T, c *simCluster) {
		time.Sleep(20 * time.Second)
		for _, s := range c.all {
			expectProblems(t, s.Node, 0, "")
		}
		c.all[4].m.Kill()
		for _, s := range others(c, 4) {
			expectProblems(t, s.Node, 3*time.Second, "dead: n4 is dead")
		}
		time.Sleep(20 * time.Second)
		c.all[2].m.Crash()
		for _, s := range others(c, 2, 4) {
			expectProblems(t, s.Node, 12*time.Second, "dead: n2 is dead; dead: n4 is dead")
		}
		expectStable(t, c.all[0].Node, 3*time.Minute) // gossip lists dead members for a minute only
		if p := c.all[0].Problems()[0]; p.Severity != cluster.Failure || p.NotReady || len(p.Members) != 1 || p.Members[0].ID != c.all[2].ID().ID ||
			len(p.Do) == 0 || p.Do[0].Command != "ping -c 3 10.0.0.3" || time.Since(p.Since) < 3*time.Minute || time.Since(p.Since) > 4*time.Minute {
			t.Errorf("problem = %+v", p)
		}
		for _, i := range []int{2, 4} {
			c.all[i].replace()
		}
		for _, s := range c.all {
			expectProblems(t, s.Node, 5*time.Second, "")
		}
	})
}

func TestProblems_SeveralMembers(t *testing.T) {
	tier.Integration(t)
	for _, c := range []struct {
		name string
		gone []int
		kill bool
		want string
	}{
		{"two crash", []int{3, 4}, false, "dead: n3 and n4 are dead"},
		{"half crash", []int{3, 4, 5}, false, "dead: 3 of 6 members do not answer"},
		{"half are killed", []int{3, 4, 5}, true, "dead: n3, n4 and n5 are dead"},
		{"four are killed", []int{2, 3, 4, 5}, true, "dead: n2, n3, n4 and 1 more are dead"},
	} {
		t.Run(c.name, func(t *testing.T) {
			withSimCluster(t, 1, 6, nil, func(t *testing.T, s *simCluster) {
				time.Sleep(20 * time.Second)
				for _, i := range c.gone {
					if c.kill {
						s.all[i].m.Kill()
					} else {
						s.all[i].m.Crash()
					}
				}
				for _, n := range others(s, c.gone...) {
					expectProblems(t, n.Node, 30*time.Second, c.want)
				}
				expectStable(t, s.all[0].Node, 2*time.Minute)
			})
		})
	}
}

func TestProblems_CutOff(t *testing.T) {
	tier.Integration(t)
	for _, size := range []int{3, 6, 12} {
		withSimCluster(t, 1, size, nil, func(t *testing.T, c *simCluster) {
			time.Sleep(20 * time.Second)
			c.net.Partition([]*netsim.Machine{c.all[1].m})
			expectProblems(t, c.all[1].Node, 10*time.Second, "cut-off: n1 hears no other member")
			if p := c.all[1].Problems()[0]; time.Since(p.Since) < 3*time.Second || time.Since(p.Since) > 10*time.Second {
				t.Errorf("cut off since %v", time.Since(p.Since))
			}
			for _, s := range others(c, 1) {
				expectProblems(t, s.Node, 10*time.Second, "dead: n1 is dead")
			}
			expectStable(t, c.all[1].Node, 3*time.Minute)
			expectStable(t, c.all[0].Node, time.Minute)
			c.net.Heal()
			for _, s := range c.all {
				expectProblems(t, s.Node, 30*time.Second, "")
			}
			expectStable(t, c.all[1].Node, time.Minute)
		})
	}
}

// In a smaller part of two members, both observers can declare the others dead.
func TestProblems_SmallPart(t *testing.T) {
	tier.Slow(t)
	withSimCluster(t, 1, 6, nil, func(t *testing.T, c *simCluster) {
		time.Sleep(20 * time.Second)
		c.net.Partition([]*netsim.Machine{c.all[4].m, c.all[5].m})
		expectProblems(t, c.all[4].Node, 10*time.Second, "cut-off: n4 hears only 1 of the 5 members that it observes")
		expectProblems(t, c.all[0].Node, 20*time.Second, "dead: n4 and n5 are dead")
		expectStable(t, c.all[4].Node, 3*time.Minute)
		c.net.Heal()
		for _, s := range c.all {
			expectProblems(t, s.Node, 30*time.Second, "")
		}
	})
}

func TestProblems_Alone(t *testing.T) {
	withSimCluster(t, 1, 2, nil, func(t *testing.T, c *simCluster) {
		time.Sleep(20 * time.Second)
		c.all[1].m.Kill()
		expectProblems(t, c.all[0].Node, 10*time.Second, "alone: alone: no other member answers")
		expectStable(t, c.all[0].Node, 3*time.Minute)
		c.all[1].replace()
		expectProblems(t, c.all[0].Node, 10*time.Second, "")
		if err := c.all[1].Close(); err != nil {
			t.Error(err)
		}
		expectStable(t, c.all[0].Node, time.Minute) // it has left
	})
}

func TestProblems_NotJoined(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		first, lost := start(t, inMemory(net, "a")), start(t, inMemory(net, "b", "x"))
		time.Sleep(time.Minute)
		expectProblems(t, first, 0, "")
		all := lost.Problems()
		if len(all) != 1 || all[0].Kind != cluster.ProblemNotJoined || !all[0].NotReady || time.Since(all[0].Since) < 59*time.Second ||
			!strings.HasPrefix(all[0].Title, "cannot join through x:38080: no answer") {
			t.Errorf("problems = %+v", all)
		}
	})
}

// Lost packets cause no problem, except that members are suspect for a moment.
func TestProblems_PacketLoss(t *testing.T) {
	tier.Integration(t)
	onWAN(t, func(t *testing.T, c *simCluster, lossy bool) {
		for range 10 * 60 {
			time.Sleep(time.Second)
			for _, s := range c.all {
				if got := titles(s.Node); got != "" && !(lossy && strings.HasPrefix(got, "suspect: ")) {
					t.Errorf("%s: %s", s.name, got)
				}
			}
		}
	})
}

func TestProblems_Log(t *testing.T) {
	tier.Slow(t)
	var log logBuffer
	withSimCluster(t, 1, 6, func(n *cluster.Node, i int) {
		if i == 0 {
			n.Logger = log.logger()
		}
	}, func(t *testing.T, c *simCluster) {
		time.Sleep(20 * time.Second)
		seen := len(log.String())
		c.net.Partition([]*netsim.Machine{c.all[0].m})
		time.Sleep(2 * time.Minute)
		c.net.Heal()
		time.Sleep(time.Minute)
		var lines []string
		for line := range strings.Lines(log.String()[seen:]) {
			if strings.Contains(line, "level=WARN") {
				lines = append(lines, line)
			}
		}
		if len(lines) != 2 || !strings.Contains(lines[0], `msg=problem what="n0 hears no other member"`) || !strings.Contains(lines[1], `msg="problem solved" what="n0 hears no other member"`) {
			t.Errorf("warnings:\n%s", strings.Join(lines, ""))
		}
	})
}

func TestHistory(t *testing.T) {
	tier.Slow(t)
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		a, b, _ := startThree(t, net, nil)
		if h := new(cluster.Node).Status().History; len(h.Events)+len(h.Samples) != 0 {
			t.Errorf("before Start: %v", h)
		}
		if err := a.Handle(80, "echo", port.Request, echo); err != nil {
			t.Fatal(err)
		}
		for i := range 1100 {
			if err := b.SetMeta("i", fmt.Append(nil, i)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		h := a.Status().History
		if n := len(h.Events); n != 1000 || !h.Events[0].Time.Before(h.Events[n-1].Time) || time.Since(h.Events[n-1].Time) > 2*time.Second {
			t.Errorf("%d events", n)
		}
		last := h.Samples[len(h.Samples)-1]
		if len(h.Samples) != 60 || last.Time.Sub(h.Samples[0].Time) != 295*time.Second || len(last.Phi) != 2 || len(last.Calls) != 1 || last.Calls[0].Port != 80 {
			t.Errorf("%d samples, the last one is %+v", len(h.Samples), last)
		}
	})
}

func TestProblems_NoSigner(t *testing.T) {
	tier.Slow(t)
	withJoinWorld(t, func(t *testing.T, w *joinWorld) {
		want := func(when string, want bool, hosts ...*joinHost) {
			t.Helper()
			for _, h := range hosts {
				if slices.ContainsFunc(h.Problems(), func(p cluster.NodeProblem) bool { return p.Kind == cluster.ProblemNoSigner }) != want {
					t.Errorf("%s: %s has %+v, want a missing signer: %v", when, h.addr(), h.Problems(), want)
				}
			}
		}
		w.pub.start()
		time.Sleep(6 * time.Minute)
		want("before the first signer", false, w.pub)
		signer, laptop := w.member("signer", 0).signs(0).start().knows(2), w.host()
		laptop.join(signer.invite(named("laptop"), w.pub))
		time.Sleep(time.Minute)
		signer.stop()
		laptop.start() // it never meets the signer
		time.Sleep(4 * time.Minute)
		want("during a restart", false, w.pub, laptop)
		time.Sleep(2 * time.Minute)
		want("after six minutes", true, w.pub, laptop)
		signer.start().knows(3)
		time.Sleep(15 * time.Second)
		want("after its return", false, w.pub, laptop, signer)
	})
}
