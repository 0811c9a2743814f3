//go:build unix

package cluster_test

import (
	"flag"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"
	"weak"

	"kith/cluster"
	"kith/gossip"
	"kith/internal/netsim"
	"kith/internal/tier"
	"kith/mtls"
	"kith/p2p"
	"kith/port"
)

// bench/scale.sh runs these tests with hundreds of members.
var scaleMembers = flag.Int("scale.members", 10, "the size of the clusters of TestScale_…")

// withLargeCluster starts 25 members a second. With relayed, all but the first are behind routers without UDP.
func withLargeCluster(t *testing.T, relayed bool, f func(t *testing.T, c *simCluster)) {
	configure := func(n *cluster.Node, i int) {
		n.Handle(1, "echo", port.Request, echo)
		n.Transport.(*mtls.Transport).NoQUIC = relayed && i > 0 // saves time: the router would drop the packets
	}
	withSimCluster(t, 1, 1, configure, func(t *testing.T, c *simCluster) {
		c.routers = []*netsim.Router{nil}
		c.quiet = true
		c.phase("form", func() {
			for i := 1; i < *scaleMembers; i++ {
				if relayed {
					c.routers = append(c.routers, c.net.Route(fmt.Sprintf("198.18.%d.%d", i/250, i%250+1), netsim.NoUDP))
				}
				c.add()
				if i%25 == 0 {
					time.Sleep(time.Second)
				}
			}
			c.awaitAgreement()
		})
		c.phase("settle", func() { time.Sleep(20 * time.Second) })
		c.phase("idle", func() { time.Sleep(10 * time.Second) })
		for _, s := range c.all {
			if status := s.Status(); status.EventCounts[gossip.Died] > 0 || len(status.Problems) > 0 {
				t.Errorf("%s has seen %d deaths, and has the problems %v", s.name, status.EventCounts[gossip.Died], status.Problems)
			}
		}
		f(t, c)
		c.powerOff()
	})
}

// powerOff keeps the members from reacting to each other's end, which would cost as much as forming the cluster.
func (c *simCluster) powerOff() {
	for _, s := range c.all {
		s.m.Crash()
	}
	var closing sync.WaitGroup
	for _, s := range c.all {
		closing.Go(func() {
			s.m.Kill()
			s.Close()
		})
	}
	closing.Wait()
}

func (c *simCluster) awaitAgreement() {
	for began := time.Now(); !c.noneDead(); time.Sleep(250 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			c.t.Fatal("the members do not agree after a minute")
		}
	}
}

// spent has what the members have used since their start.
type spent struct {
	cpu   time.Duration
	dials float64
	bytes []float64 // that each has written to sockets
}

func (c *simCluster) spent() (all spent) {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		c.t.Fatal(err)
	}
	all.cpu = time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	all.bytes = make([]float64, *scaleMembers)
	for i, s := range c.all {
		all.dials += float64(s.Server().Stats().Dials)
		all.bytes[i] = float64(s.m.Sent.Load())
	}
	return all
}

// phase logs what f costs a member on average. It returns the most bytes that one has sent.
func (c *simCluster) phase(name string, f func()) (most float64) {
	began, before := time.Now(), c.spent()
	f()
	after := c.spent()
	var sum float64
	var busiest int
	for i := range after.bytes {
		sent := after.bytes[i] - before.bytes[i]
		sum += sent
		if sent > most {
			most, busiest = sent, i
		}
	}
	var memory runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&memory)
	n := float64(len(c.all))
	c.t.Logf("%-9s %5.1f s: %7.2f ms of CPU, %6.1f dials, %7.1f kB (at most %.0f, by n%d), then %.1f MB of heap", name, time.Since(began).Seconds(),
		(after.cpu-before.cpu).Seconds()*1e3/n, (after.dials-before.dials)/n, sum/1e3/n, most/1e3, busiest, float64(memory.HeapAlloc)/1e6/n)
	return most
}

func TestScale_Relay(t *testing.T) {
	tier.Integration(t)
	withLargeCluster(t, true, func(t *testing.T, c *simCluster) {
		devices := c.all[1:]
		c.phase("100 calls", func() {
			var calls sync.WaitGroup
			for i := range 100 {
				from, to := devices[i%len(devices)], devices[(i+len(devices)/2)%len(devices)]
				calls.Go(func() {
					if _, err := from.Service("echo").RequestTo(timeLimit(t, 5*time.Second), to.name, nil); err != nil {
						t.Errorf("%s calls %s: %v", from.name, to.name, err)
					}
				})
			}
			calls.Wait()
		})
		t.Log("the relay has", c.all[0].Status().Capacities)
	})
}

func TestScale_Partition(t *testing.T) {
	tier.Integration(t)
	withLargeCluster(t, false, func(t *testing.T, c *simCluster) {
		var half []*netsim.Machine
		for _, s := range c.all[len(c.all)/2:] {
			half = append(half, s.m)
		}
		most := c.phase("in all", func() {
			c.net.Partition(half)
			c.phase("partition", func() { time.Sleep(40 * time.Second) })
			c.net.Heal()
			healed := time.Now()
			c.phase("agree", c.awaitAgreement)
			if took := time.Since(healed); took > 10*time.Second {
				t.Errorf("the members agree after %v, want at most 10s", took)
			}
			time.Sleep(10 * time.Second)
		})
		if most > 3e6 || !c.noneDead() {
			t.Errorf("a member has sent %.0f bytes, and noneDead = %v; want at most 3 MB and true", most, c.noneDead())
		}
	})
}

func TestClosedSessionsAreReleased(t *testing.T) {
	withSimCluster(t, 1, 3, nil, func(t *testing.T, c *simCluster) {
		var peers []weak.Pointer[p2p.Peer]
		for _, s := range c.all[1:] {
			peers = append(peers, weak.Make(c.all[0].Server().Peer(s.ID().ID)))
			s.Close()
		}
		time.Sleep(time.Minute)
		runtime.GC()
		if slices.ContainsFunc(peers, func(p weak.Pointer[p2p.Peer]) bool { return p.Value() != nil }) {
			t.Error("the seed still refers to a peer that has left a minute ago")
		}
	})
}
