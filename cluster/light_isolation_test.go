package cluster_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"kith/cert"
	"kith/cluster"
	"kith/gossip"
	"kith/internal/netsim"
	"kith/internal/tier"
)

func withFirstSeed(n *cluster.Node, _ int) { n.Seeds = n.Seeds[:1] }

func (c *simFleet) separate(s *simNode, others []*simNode) {
	for _, o := range others {
		c.net.Block(s.m, o.m)
		c.net.Block(o.m, s.m)
	}
}

func wantFlushedToTopic(t *testing.T, publisher, subscriber *simNode) {
	t.Helper()
	sub := must(subscriber.Topics().Subscribe("t"))
	time.Sleep(time.Second)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	must(0, publisher.Topics().Publish(ctx, "t", nil))
	if err := publisher.Topics().Flush(ctx); err != nil {
		t.Fatalf("Flush = %v", err)
	}
	firstOnTopic(t, sub)
}

func TestLight_LeavesIsolatedHost(t *testing.T) {
	withFleet(t, 3, 1, withFirstSeed, func(t *testing.T, c *simFleet) {
		d, others := c.devices[0], c.servers[1:]
		c.separate(c.servers[0], others)
		eventually(t, 40*time.Second, "the device has another host", func() bool {
			for _, s := range others {
				if d.sees(s).State == gossip.Dead {
					t.Fatalf("the device considers %s dead, so Flush would succeed without it", s.name)
				}
			}
			return c.hostOf(d) != c.servers[0]
		})
		time.Sleep(2 * time.Minute)
		for _, s := range others {
			if err := s.callDevice(d, time.Second); err != nil {
				t.Error(err)
			}
		}
		wantFlushedToTopic(t, d, others[0])
	})
}

// The host has seen the only other full member leave, and so neither misses it nor gets the revocation list.
func TestLight_LeavesHostThatWasRevokedWhileAlone(t *testing.T) {
	withFleet(t, 2, 1, withFirstSeed, func(t *testing.T, c *simFleet) {
		seed, host, d := c.servers[0], c.servers[1], c.devices[0]
		must(0, seed.Shutdown(t.Context()))
		eventually(t, 10*time.Second, "the device has moved", func() bool { return c.hostOf(d) == host })
		time.Sleep(10 * time.Minute)
		seed.cert = must(cert.Material{
			CA: cert.EncodeCerts(c.ca.Cert), Cert: cert.EncodeCerts(seed.pair.Cert), Key: must(cert.EncodeKey(seed.pair.Key)),
			CRL: cert.EncodeCRL(must(c.ca.Revoke(nil, time.Now(), host.pair.Cert))),
		}.Load(time.Now()))
		seed.restart()
		eventually(t, time.Minute, "the seed reaches the device", func() bool { return seed.callDevice(d, time.Second) == nil })
	})
}

func TestLight_StaysUntilAnotherHostIsBetter(t *testing.T) {
	tier.Integration(t)
	withFleet(t, 3, 1, withFirstSeed, func(t *testing.T, c *simFleet) {
		d, others := c.devices[0], c.servers[1:]
		c.separate(c.servers[0], others)
		c.separate(others[0], others[1:])
		time.Sleep(time.Minute)
		host := c.hostOf(d)
		for range 120 {
			time.Sleep(time.Second)
			if err := host.callDevice(d, time.Second); err != nil || c.hostOf(d) != host {
				t.Fatalf("while all hosts are isolated, a call = %v, want nil and the same host", err)
			}
		}
		wantFlushedToTopic(t, d, host)
		c.net.Heal()
		c.separate(c.servers[0], others)
		eventually(t, 7*time.Minute, "the device has another host", func() bool { return c.hostOf(d) != c.servers[0] })
	})
}

// The device acknowledges, but the host cannot know who else has subscribed meanwhile.
func wantFlushInDoubt(t *testing.T, host, d *simNode) {
	sub := must(d.Topics().Subscribe("t"))
	time.Sleep(time.Second)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	must(0, host.Topics().Publish(ctx, "t", nil))
	firstOnTopic(t, sub)
	if err := host.Topics().Flush(ctx); err == nil || !strings.Contains(err.Error(), "unknown subscribers may lack") {
		t.Errorf("Flush = %v, want an error about unknown subscribers", err)
	}
}

func TestLight_IsolatedHostReturns(t *testing.T) {
	tier.Integration(t)
	withFleet(t, 2, 1, withFirstSeed, func(t *testing.T, c *simFleet) {
		c.net.Partition([]*netsim.Machine{c.servers[1].m})
		time.Sleep(3 * time.Minute)
		wantFlushInDoubt(t, c.servers[0], c.devices[0])
		c.net.Heal()
		time.Sleep(time.Minute)
		host := c.hostOf(c.devices[0])
		for range 40 {
			time.Sleep(10 * time.Second)
			if !c.allOnline() || c.hostOf(c.devices[0]) != host {
				t.Fatal("the device has left a host that is no longer isolated")
			}
		}
	})
}

func TestLight_JoinWithoutDevicesAwaitsNoFeed(t *testing.T) {
	tier.Integration(t)
	configure := func(n *cluster.Node, _ int) {
		n.Seeds = n.Seeds[:1]
		n.Light = false
	}
	withFleet(t, 3, 0, configure, func(t *testing.T, c *simFleet) {
		c.net.Partition([]*netsim.Machine{c.servers[2].m})
		began := time.Now()
		must(0, c.addBehindNAT(false).AwaitJoin(t.Context()))
		if took := time.Since(began); took > time.Second {
			t.Errorf("the join took %v while a member was unreachable, want a few round trips", took)
		}
	})
}
