package cluster_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"kith/gossip"
	"kith/internal/netsim"
	"kith/internal/tier"
)

// Each member calls the only provider. In the larger cluster, some have no session with it at the first outage.
func TestService_SurvivesAnOutageOfThreeSeconds(t *testing.T) {
	tier.Integration(t)
	for _, size := range []int{2, 3, 12} {
		withSimCluster(t, 1, size, nil, func(t *testing.T, c *simCluster) {
			db := c.all[size-1]
			offerAllModes(t, db.Node)
			time.Sleep(30 * time.Second)
			for range 5 {
				c.net.Partition([]*netsim.Machine{db.m})
				time.AfterFunc(3*time.Second, c.net.Heal)
				var calls sync.WaitGroup
				for range 16 {
					for _, s := range c.all[:size-1] {
						calls.Go(func() { wantWork(t, s.Node) })
					}
					time.Sleep(400 * time.Millisecond)
				}
				calls.Wait()
				time.Sleep(9800 * time.Millisecond) // the next one begins in another phase of the heartbeats
			}
		})
	}
}

// One of two providers dies while a member calls them ten times a second.
func TestService_FailsOverInTime(t *testing.T) {
	tier.Integration(t)
	for _, tc := range []struct {
		name             string
		die              func(*netsim.Machine)
		avoided, verdict time.Duration
	}{
		{"killed", (*netsim.Machine).Kill, 100 * time.Millisecond, 2 * time.Second},
		{"without power", (*netsim.Machine).Crash, 4500 * time.Millisecond, 8 * time.Second},
	} {
		for _, size := range []int{3, 6, 12} {
			t.Run(fmt.Sprintf("%s/n=%d", tc.name, size), func(t *testing.T) {
				withSimCluster(t, 1, size, nil, func(t *testing.T, c *simCluster) {
					lastLost, verdict := c.loseProvider(tc.die)
					t.Logf("the last failed call began after %v; dead everywhere after %v", lastLost, verdict)
					avoided := tc.avoided
					if size > 6 { // the caller may be no observer, and then learns only of the verdict
						avoided = verdict
					}
					if lastLost > avoided || verdict > tc.verdict {
						t.Errorf("want at most %v and %v", avoided, tc.verdict)
					}
				})
			})
		}
	}
}

func (c *simCluster) loseProvider(die func(*netsim.Machine)) (lastLost, verdict time.Duration) {
	web, victim := c.all[0], c.all[2]
	offerAllModes(c.t, c.all[1].Node)
	offerAllModes(c.t, victim.Node)
	time.Sleep(30 * time.Second)
	death := time.Now().Add(2 * time.Second)
	failed := make([]bool, 120)
	var calls sync.WaitGroup
	for i := range failed {
		calls.Go(func() {
			time.Sleep(time.Duration(i) * 100 * time.Millisecond)
			_, err := web.Service("work").Request(timeLimit(c.t, time.Second), nil)
			failed[i] = err != nil
		})
	}
	time.Sleep(time.Until(death))
	die(victim.m)
	verdict = eventually(c.t, time.Minute, "the verdict", victim.isSeenAs(gossip.Dead))
	calls.Wait()
	for i := range failed {
		if failed[i] {
			lastLost = time.Duration(i)*100*time.Millisecond - 2*time.Second
		}
	}
	return lastLost, verdict
}
