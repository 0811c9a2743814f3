//go:build !nosecp256k1

package whole

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"kith/internal/netsim"
	"kith/internal/seeded"
	"kith/internal/tier"
)

var wholeLinks = flag.Uint64("whole.links", 4, "the number of worlds in TestLinks")

// A linkPlan is a cluster with a site behind a slow link, a fault, and then the death of a member outside that site.
type linkPlan struct {
	Seed          uint64
	Outside, Site int // members
	Up, Down      int // kbit/s
	Queue         time.Duration
	NAT           bool // the site shares a home router
	Fault         linkFault
	Lasts         time.Duration
	Silent        bool // the death closes no connection
}

type linkFault string

const (
	linkOutage linkFault = "outage"
	linkJam    linkFault = "jam" // other traffic leaves 16 kbit/s
	massStart  linkFault = "start"
	twoPause   linkFault = "pause" // of members outside the site, while the link has no limit
)

// The limits in docs/LIMITS.md, in kbit/s for each member of a site.
const (
	slowestUplink = 32
	natUplink     = 64
	safeUplink    = 128 // with a queue of more than longQueue
	longQueue     = 2 * time.Second
)

func drawLinkPlan(seed uint64) linkPlan {
	r := rand.New(rand.NewPCG(seed, 2))
	p := linkPlan{Seed: seed, Outside: 5 + r.IntN(4), Site: 4 + r.IntN(5), NAT: r.IntN(2) == 0, Silent: r.IntN(2) == 0}
	p.Queue = drawOne[time.Duration](r, 50, 200, 1000, 2000, 3000) * time.Millisecond
	headroom := drawOne(r, 1, 1, 2, 4)
	if r.IntN(3) == 0 { // a collapse needs all of these at their limits, which independent draws reach once in 200 worlds
		p.Outside, p.Site, p.Queue, headroom = 8, 8, longQueue, 1
	}
	each := slowestUplink
	switch {
	case p.Queue > longQueue:
		each = safeUplink
	case p.NAT:
		each = natUplink
	}
	p.Up = p.Site * each * headroom
	p.Down = p.Up * drawOne(r, 1, 8)
	p.Fault = []linkFault{linkOutage, twoPause, massStart, linkJam}[seed%4] // so that few worlds have them all
	p.Lasts = 15*time.Second + drawBelow(r, 25*time.Second)
	return p
}

func TestLinks(t *testing.T) {
	tier.Integration(t)
	for n := range *wholeLinks {
		t.Run(fmt.Sprint(n), func(t *testing.T) { drawLinkPlan(seeded.Seed(t, n)).test(t, 2*time.Minute) })
	}
}

func TestCongestion_PausedMembersDelayNoVerdict(t *testing.T) {
	tier.Integration(t)
	for _, silent := range []bool{false, true} {
		linkPlan{Seed: seeded.Scenario(t, 1), Outside: 8, Fault: twoPause, Lasts: 30 * time.Second, Silent: silent}.test(t, 0)
	}
}

func TestCongestion_SlowDevicesDelayNoVerdict(t *testing.T) {
	tier.Integration(t)
	withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
		c.add(5, publicMember)
		caller := c.add(1, memberPlan{clusterRole, netsim.PortRestricted})[0]
		victim := c.add(1, memberPlan{clusterRole, netsim.PortRestricted})[0]
		devices := c.add(3, device)
		c.form()
		for _, m := range devices {
			m.host.Impair(netsim.Impairment{Delay: 950 * time.Millisecond})
		}
		c.wantAllAnswer(caller, time.Minute)
		time.Sleep(time.Second)
		c.wantDetection(victim, true, silentDetection)
	})
}

// The limits until all members know of a death, and what a full link may add to them.
const (
	killDetection   = 5 * time.Second
	silentDetection = 12 * time.Second
	congestedDelay  = 40 * time.Second
)

func (p linkPlan) test(t *testing.T, recovery time.Duration) {
	t.Logf("%+v", p)
	withCrowd(t, p.Seed, func(c *crowd) {
		outside, site := c.add(p.Outside, publicMember), p.addSite(c)
		limit := killDetection
		if p.Silent {
			limit = silentDetection
		}
		if p.Fault == twoPause {
			c.form()
			outside[2].host.Pause(p.Lasts)
			outside[3].host.Pause(p.Lasts)
			time.Sleep(p.Lasts + 5*time.Second)
			// Two members that resume together make others congested. If the victim relays for the site, one of
			// these misses a second member, and cannot tell that from a full link.
			if p.NAT {
				limit += congestedDelay
			}
		} else {
			p.fillLink(c, site)
			c.wantCalm(recovery)
			limit += congestedDelay
		}
		c.wantDetection(outside[1], p.Silent, limit)
	})
}

func (p linkPlan) addSite(c *crowd) []*crowdMember {
	if !p.NAT {
		return c.add(p.Site, publicMember)
	}
	site := c.add(p.Site, memberPlan{clusterRole, netsim.PortRestricted})
	for _, m := range site {
		m.router = site[0].router
	}
	return site
}

// fillLink returns at the end of the fault.
func (p linkPlan) fillLink(c *crowd, site []*crowdMember) {
	if p.Fault != massStart {
		c.form()
	}
	c.link, c.kbit = c.net.AddLink(p.Up, p.Queue, hostsOf(site)...), p.Up
	c.link.SetDownstream(p.Down)
	switch p.Fault {
	case massStart:
		c.start(c.members, 0)
	case linkOutage:
		c.cutOff(site, p.Lasts)
	case linkJam:
		jam := c.net.AddLink(16, p.Queue, hostsOf(site)...)
		time.Sleep(p.Lasts)
		jam.Remove()
	}
}

// wantDetection kills a member, and requires that no full member lists it after limit.
func (c *crowd) wantDetection(victim *crowdMember, silent bool, limit time.Duration) {
	c.t.Helper()
	if silent {
		victim.host.Crash()
	}
	victim.host.Kill()
	began := time.Now()
	unaware := func(m *crowdMember) bool { return m != victim && !m.isLight() && m.lists(victim) }
	for slices.ContainsFunc(c.members, unaware) && time.Since(began) <= limit+congestedDelay {
		time.Sleep(100 * time.Millisecond)
	}
	took := time.Since(began)
	c.t.Logf("detected after %v", took)
	if took > limit {
		c.t.Errorf("%s was listed for %v after its death, want at most %v", victim.name, took, limit)
	}
}
