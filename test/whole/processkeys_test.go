//go:build !nosecp256k1

package whole

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"kith/cluster"
	"kith/internal/netsim"
	"kith/internal/seeded"
	"kith/internal/tier"
)

func TestProcessKeys(t *testing.T) {
	tier.WithProcessKeys(t, TestMove_RollingRestartOfRelays, TestMove_RollingRestartWithoutPause, TestRestart_CallsByNameWait)
}

func TestProcessKeys_LongScenarios(t *testing.T) {
	tier.Integration(t)
	tier.WithProcessKeys(t, TestPaths_KilledMemberFailsEarly, TestCongestion_RelayRestarts, TestCongestion_SeedRestartsDuringHandshake,
		TestRelay_ReturnsFromACrash, TestWhole)
}

// The seed is the only relay of members that cannot dial each other. In the larger cluster, some do not observe it.
func TestRelay_ReturnsFromACrash(t *testing.T) {
	tier.Integration(t)
	for name, profile := range map[string]cluster.Profile{"fast": cluster.Fast(), "seed": cluster.Seed()} {
		for _, size := range []int{2, 9} {
			for _, silent := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s/n=%d/silent=%t", name, size, silent), func(t *testing.T) {
					withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
						c.profile = profile
						took := c.timeRelayReturn(size, silent)
						t.Log(took)
						if took > 5*time.Second {
							t.Errorf("calls succeed %v after the return of the relay, want at most 5s", took)
						}
					})
				})
			}
		}
	}
}

func (c *crowd) timeRelayReturn(size int, silent bool) time.Duration {
	relay, members := c.add(1, publicMember), c.add(size, memberPlan{clusterRole, netsim.NoUDP})
	c.form()
	c.timeCalls(members)
	if !silent {
		relay[0].host.Kill()
		time.Sleep(100 * time.Millisecond) // for the resets
	}
	c.crash(relay)
	time.Sleep(time.Second)
	c.start(relay, 0)
	return c.timeCalls(members)
}

// timeCalls returns how long it takes until the first member has called all others.
func (c *crowd) timeCalls(members []*crowdMember) time.Duration {
	began := time.Now()
	var calls sync.WaitGroup
	for _, m := range members[1:] {
		calls.Go(func() {
			for time.Since(began) < 2*time.Minute {
				ctx, cancel := context.WithTimeout(c.t.Context(), 3*time.Second)
				_, err := members[0].node.Service("echo").RequestTo(ctx, m.name, nil)
				cancel()
				if err == nil {
					return
				}
				time.Sleep(100 * time.Millisecond)
			}
		})
	}
	calls.Wait()
	return time.Since(began)
}
