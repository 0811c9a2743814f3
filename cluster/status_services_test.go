package cluster_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
)

// withUpper runs a cluster in which bee offers @upper.
func withUpper(t *testing.T, test func(t *testing.T, c *clustertest.Cluster, a *cluster.Node)) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, nil, "a", "bee", "c")
		offer(t, c.Node("bee"), "upper", 0)
		time.Sleep(10 * time.Second)
		test(t, c, c.Node("a"))
	})
}

// wantServices compares the lost services, the events of services, and those of their problems.
func wantServices(t *testing.T, n *cluster.Node, want string) {
	t.Helper()
	var got []string
	now := n.Status()
	for _, s := range now.LostServices {
		got = append(got, "lost:"+s.Name+"@"+s.Member)
	}
	for _, e := range now.History.Services {
		got = append(got, fmt.Sprintf("%s@%s:%v", e.Name, e.Member, map[bool]string{true: "gone", false: "back"}[e.Lost]))
	}
	for _, e := range now.History.Problems {
		switch {
		case e.Problem.Kind != cluster.ProblemService:
		case e.Solved:
			got = append(got, "solved")
		case e.Ended:
			got = append(got, "ended")
		default:
			got = append(got, "began")
		}
	}
	if text := strings.Join(got, " "); text != want {
		t.Errorf("the services have %q, want %q", text, want)
	}
}

func callEachSecond(s *cluster.Service, calls int) {
	for range calls {
		s.Request(context.Background(), nil)
		time.Sleep(time.Second)
	}
}

func TestLostService_OrderlyEndIsNoProblem(t *testing.T) {
	for name, end := range map[string]func(*clustertest.Cluster){
		"the port is closed": func(c *clustertest.Cluster) { c.Node("bee").Unhandle(8080) },
		"the member leaves":  func(c *clustertest.Cluster) { c.Node("bee").Close() },
		"the member returns": func(c *clustertest.Cluster) {
			c.Node("bee").Close()
			c.Restart("bee")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withUpper(t, func(t *testing.T, c *clustertest.Cluster, a *cluster.Node) {
				end(c)
				time.Sleep(time.Minute)
				expectProblems(t, a, 0, "")
				wantServices(t, a, "lost:upper@bee upper@bee:gone")
			})
		})
	}
}

func TestLostService_MemberReturnsWithoutIt(t *testing.T) {
	for _, outage := range []time.Duration{0, time.Minute} {
		withUpper(t, func(t *testing.T, c *clustertest.Cluster, a *cluster.Node) {
			c.Kill("bee")
			time.Sleep(outage)
			bee := c.Restart("bee")
			time.Sleep(20 * time.Second)
			expectProblems(t, a, 0, "service: @upper has no provider")
			wantServices(t, a, "lost:upper@bee upper@bee:gone began")
			offer(t, bee, "upper", 0)
			time.Sleep(5 * time.Second)
			expectProblems(t, a, 0, "")
			wantServices(t, a, "upper@bee:gone upper@bee:back began ended")
		})
	}
}

func TestNoProvider_WarnsOnlyWhileCallsKeepFailing(t *testing.T) {
	withUpper(t, func(t *testing.T, c *clustertest.Cluster, a *cluster.Node) {
		jobs := a.Service("jobs")
		for range 100 { // a burst
			jobs.Request(t.Context(), nil)
		}
		for range 2 { // a person mistypes a name twice, and the program repeats each call
			for range 11 {
				a.Service("uper").Request(t.Context(), nil)
				time.Sleep(50 * time.Millisecond)
			}
			expectStable(t, a, 20*time.Second)
		}
		callEachSecond(jobs, 20)
		expectProblems(t, a, 0, "service: @jobs has no provider")
		if !statsOf(t, a, "jobs").NoProvider || statsOf(t, a, "uper").NoProvider {
			t.Errorf("Services = %+v, want NoProvider only for jobs", a.Status().Services)
		}
		time.Sleep(62 * time.Second)
		wantServices(t, a, "began ended")

		callEachSecond(jobs, 20)
		offer(t, a, "jobs", 0)
		callEachSecond(jobs, 3)
		wantServices(t, a, "began ended began solved")
	})
}

func TestNoProvider_EndsWhenOneAppears(t *testing.T) {
	withUpper(t, func(t *testing.T, c *clustertest.Cluster, a *cluster.Node) {
		callEachSecond(a.Service("jobs"), 20)
		offer(t, c.Node("c"), "jobs", 0)
		time.Sleep(5 * time.Second)
		wantServices(t, a, "began ended")
	})
}

func TestNoProvider_OfAnotherModeOrByHostName(t *testing.T) {
	withUpper(t, func(t *testing.T, c *clustertest.Cluster, a *cluster.Node) {
		for range 15 {
			a.Service("upper").Send(t.Context(), nil)
			time.Sleep(time.Second)
		}
		expectProblems(t, a, 0, "service: calls to @upper find no provider")
		c.Node("bee").Unhandle(8080)
		time.Sleep(5 * time.Second)
		a.Dial(t.Context(), "upper.service.kith:80")
		wantCalls(t, a, "upper", map[string]uint64{"no_provider": 16})
	})
}
