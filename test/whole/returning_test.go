//go:build !nosecp256k1

package whole

// After an outage, the dials of returning members wait for TCP. That keeps a long queue from filling, and must not delay
// the pairs that need another path.

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"kith/internal/netsim"
	"kith/internal/seeded"
	"kith/internal/tier"
)

func TestCongestion_LongQueue(t *testing.T) {
	tier.Integration(t)
	for name, tt := range map[string]struct {
		fault linkFault
		nat   bool
		kbit  int
		limit time.Duration
	}{
		"outage":     {linkOutage, false, 256, 30 * time.Second},
		"behind NAT": {linkOutage, true, 8 * natUplink, time.Minute},
		"mass start": {massStart, false, 256, time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			p := linkPlan{Outside: 8, Site: 8, Up: tt.kbit, Down: tt.kbit, Queue: longQueue, NAT: tt.nat, Fault: tt.fault, Lasts: 20 * time.Second}
			withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
				c.add(p.Outside, publicMember)
				p.fillLink(c, p.addSite(c))
				c.wantCalm(tt.limit)
			})
		})
	}
}

// A tcpFilter drops the SYNs to some addresses.
type tcpFilter struct {
	*netsim.Machine
	dropped *sync.Map // by netip.Addr
}

func (f tcpFilter) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	if _, drops := f.dropped.Load(netip.MustParseAddrPort(address).Addr()); drops && network == "tcp" {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return f.Machine.DialContext(ctx, network, address)
}

// leaveOnly lets two members use only the carrier "quic" or "relay".
func (c *crowd) leaveOnly(carrier string, a, b *crowdMember) {
	if carrier == "relay" {
		c.net.SetBlocked([][2]*netsim.Machine{{a.host, b.host}, {b.host, a.host}}, true)
		return
	}
	a.droppedTCP.Store(b.host.Addr, true)
	b.droppedTCP.Store(a.host.Addr, true)
}

// A pair that has lost TCP during the outage may spend one dial on finding that out, and may then use a relay at first.
func TestCongestion_OtherPathsReturn(t *testing.T) {
	tier.Integration(t)
	for _, carrier := range []string{"quic", "relay"} {
		for when, limit := range map[string]time.Duration{"before": 3 * time.Second, "during": 10 * time.Second} {
			t.Run(carrier+"/"+when, func(t *testing.T) {
				withCrowd(t, seeded.Scenario(t, 1), func(c *crowd) {
					site := c.add(6, publicMember)[3:]
					a, b := c.members[1], site[0]
					c.form()
					if when == "before" {
						c.leaveOnly(carrier, a, b)
						a.node.Server().Peer(b.node.ID().ID).Disconnect(nil)
						time.Sleep(30 * time.Second)
					}
					c.cutOff(site, 30*time.Second)
					c.leaveOnly(carrier, a, b)
					c.await("the return", recoveryTime, func() bool { return a.lists(b) && b.lists(a) })
					c.await("the session", limit, func() bool { // without a call, which would use relays in any case
						path, ok := a.node.Path(b.node.ID().ID)
						return path.Carrier == carrier || (ok && when == "during")
					})
				})
			})
		}
	}
}

func (c *crowd) await(what string, limit time.Duration, done func() bool) {
	c.t.Helper()
	began := time.Now()
	for ; !done(); time.Sleep(50 * time.Millisecond) {
		if time.Since(began) > limit {
			c.t.Fatalf("%s takes more than %v", what, limit)
		}
	}
	c.t.Logf("%s takes %v", what, time.Since(began))
}
