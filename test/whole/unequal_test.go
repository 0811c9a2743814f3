//go:build !nosecp256k1

package whole

// In these networks, many servers call a few that they cannot dial. Only some of the many exchange heartbeats with the
// few, so the others have never needed a path.

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"kith/internal/netsim"
	"kith/internal/seeded"
	"kith/internal/tier"
	"kith/node"
)

// An unequalNetwork has hubs that all can dial, and two groups with a firewall between them.
type unequalNetwork struct {
	hubs, many, few int
	private         bool // all addresses are in one private range
	noRelays        bool // no member relays, but the few can dial the many
	verdict         netsim.Verdict
	delay           time.Duration
	loss            float64
}

func TestWholeNetworks_Unequal(t *testing.T) {
	tier.Integration(t)
	t.Setenv("GODEBUG", "tlsmlkem=0")
	for n := range *wholeNetworks / 4 {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			withLayout(t, seeded.Seed(t, n), func(l *layout) {
				size := 16 + l.rand.IntN(drawOne(l.rand, 15, 15, 15, 45))
				if n%20 == 19 { // only searches get so far
					size = 61 + l.rand.IntN(40)
				}
				l.testUnequal(l.drawUnequal(min(size, *wholeMembers)))
			})
		})
	}
}

func (l *layout) drawUnequal(size int) unequalNetwork {
	r := l.rand
	u := unequalNetwork{
		hubs: 1 + r.IntN(2), few: 1 + r.IntN(4), private: l.oneIn(2), noRelays: l.oneIn(5),
		verdict: drawOne(r, netsim.Drop, netsim.Refuse),
		delay:   drawOne[time.Duration](r, 1, 10, 40) * time.Millisecond, loss: drawOne(r, 0, 0, 0.01, 0.03),
	}
	u.many = max(size-u.hubs-u.few, 1)
	return u
}

// A search among so many relays would take longer than the call.
func TestPaths_TargetDialsBackThroughRelay(t *testing.T) {
	tier.Integration(t)
	t.Setenv("GODEBUG", "tlsmlkem=0")
	withLayout(t, 1, func(l *layout) {
		l.testUnequal(unequalNetwork{hubs: 1, many: 40, few: 1, private: true, verdict: netsim.Drop, delay: time.Millisecond})
	})
}

// The gate has an address at both sites, so a caller asks it first, and the target opens no session through it.
func TestPaths_NoDialBackThroughGateOfBothSites(t *testing.T) {
	tier.Integration(t)
	withLayout(t, 1, func(l *layout) {
		gate := l.addGate(&netsim.Site{Families: netsim.OnlyIPv4, Isolated: true}, netsim.OnlyIPv4)
		target := l.addSite(gate.Site, 4, gate)[0]
		var callers []*layoutMember
		for at := gate.Public[0].Next(); len(callers) < 16; at = at.Next() {
			m := l.add(nil, netsim.OnlyIPv4, gate)
			m.Public[0] = at
			callers = append(callers, m)
		}
		l.start()
		time.Sleep(idleTime)
		lacksSession := func(m *layoutMember) bool { return m.server.Peer(target.id()) == nil }
		i := slices.IndexFunc(callers, lacksSession)
		if i < 0 || !slices.ContainsFunc(callers, func(m *layoutMember) bool { return !lacksSession(m) }) {
			l.t.Fatal("the target needs sessions with some callers, but not with all")
		}
		ctx, cancel := context.WithTimeout(l.t.Context(), 2*time.Second) // before a new session is idle
		defer cancel()
		if _, err := callers[i].server.DialDirect(ctx, &node.Node{ID: target.id()}); err == nil {
			l.t.Fatal("the caller can dial the other site")
		}
		if p := target.server.Peer(callers[i].id()); p != nil && !p.Inbound() {
			l.t.Error("the target has dialled back through the gate")
		}
		l.wantReply(callers[i], target)
	})
}

func TestPaths_DialBackWithoutRelays(t *testing.T) {
	tier.Integration(t)
	for _, delay := range []time.Duration{time.Millisecond, 40 * time.Millisecond} {
		withLayout(t, 1, func(l *layout) {
			l.testUnequal(unequalNetwork{hubs: 1, many: 16, few: 2, noRelays: true, verdict: netsim.Refuse, delay: delay})
		})
	}
}

// testUnequal allows no first call to fail without loss. With loss, a tenth may, because a repeated packet can take
// longer than a caller waits for a sign that the target is running.
func (l *layout) testUnequal(u unequalNetwork) {
	l.t.Logf("%+v", u)
	l.Net.SetConditions(u.delay, 0, u.loss)
	l.patience = searchTime
	many, few := l.addUnequal(u)
	l.start()
	time.Sleep(idleTime)
	var calls sync.WaitGroup
	took := make([]time.Duration, len(many))
	for i, m := range many {
		calls.Go(func() {
			began := time.Now()
			l.wantReply(m, few[i%len(few)])
			took[i] = time.Since(began)
		})
		time.Sleep(50 * time.Millisecond)
	}
	calls.Wait()
	slices.Sort(took)
	failed, all := l.failedFirst.Load(), l.firstCalls.Load()
	l.t.Logf("%d of %d first calls fail; the median reply takes %v, the slowest %v", failed, all, took[len(took)/2], took[len(took)-1])
	if failed > 0 && (u.loss == 0 || failed > 1+all/10) {
		l.t.Error("too many first calls fail")
	}
}

func (l *layout) addUnequal(u unequalNetwork) (many, few []*layoutMember) {
	var site *netsim.Site
	public := netsim.OnlyIPv4
	if u.private {
		site, public = &netsim.Site{Families: netsim.OnlyIPv4, Subnets: 3, Isolated: true}, 0
	}
	for range u.hubs {
		l.addGate(site, public)
	}
	for range u.many + u.few {
		l.add(site, public, drawOne(l.rand, l.gates...)).delay = 20 * time.Millisecond
	}
	many, few = l.members[u.hubs:][:u.many], l.members[u.hubs+u.many:]
	for _, m := range l.members {
		m.noRelay = u.noRelays
	}
	for _, m := range few {
		m.block(u.verdict, many...)
	}
	if !u.noRelays {
		for _, m := range many {
			m.block(u.verdict, few...)
		}
	}
	return many, few
}
