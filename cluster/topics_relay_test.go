package cluster_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"kith/cluster"
	"kith/internal/netsim"
	"kith/topic"
)

// n1 publishes to n2, and both are behind routers. n0 relays for them, and would like to read too.
func TestTopics_ThroughRelay(t *testing.T) {
	routers := func(net *netsim.Net) []*netsim.Router {
		return []*netsim.Router{net.Route("203.0.113.1", netsim.NoUDP), net.Route("203.0.113.2", netsim.NoUDP)}
	}
	behindRouters(t, routers, func(t *testing.T, c *simCluster) {
		relay, from, to := c.all[0], c.all[1], c.all[2]
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		refused, err1 := relay.Topics().Subscribe("t")
		sub, err2 := to.Topics().Subscribe("t")
		if err := errors.Join(err1, err2); err != nil {
			t.Fatal(err)
		}
		const count = 40 // more than the first window of a relay
		go func() {
			for range count {
				if err := from.Topics().Publish(ctx, "t", make([]byte, 16<<10)); err != nil {
					t.Errorf("Publish = %v", err)
				}
			}
		}()
		var want uint64
		for m, err := range sub.Messages(ctx) {
			if want++; err != nil || m.Seq != want || m.From != from.ID() || m.Publisher != from.name {
				t.Fatalf("n2 receives message %d of %s, %v, want %d of n1", m.Seq, m.Publisher, err, want)
			} else if want == count {
				break
			}
		}
		if p := to.Server().Peer(from.ID().ID); p == nil || p.Relay() != relay.ID().ID {
			t.Errorf("the session of n2 with n1 is %v, want one through n0", p)
		}
		for m, err := range refused.Messages(ctx) {
			if !errors.Is(err, topic.ErrNotAllowed) {
				t.Errorf("the relay receives message %d, %v, want ErrNotAllowed", m.Seq, err)
			}
			break
		}
	}, func(n *cluster.Node, _ int) {
		n.AllowTopics = map[string]topic.Access{"t": {Subscribe: []string{"n2"}}}
	})
}

// The routers begin to let UDP through in the middle of a stream.
func TestTopics_DirectSessionReplacesRelay(t *testing.T) {
	routers := func(net *netsim.Net) []*netsim.Router {
		return []*netsim.Router{net.Route("203.0.113.1", netsim.NoUDP), net.Route("203.0.113.2", netsim.NoUDP)}
	}
	behindRouters(t, routers, func(t *testing.T, c *simCluster) {
		from, to := c.all[1], c.all[2]
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Minute)
		defer time.Sleep(time.Second) // until the publisher has stopped
		defer cancel()
		sub, err := to.Topics().Subscribe("t")
		if err != nil {
			t.Fatal(err)
		}
		go func() {
			for from.Topics().Publish(ctx, "t", nil) == nil {
				time.Sleep(15 * time.Millisecond) // so that some are always in flight
			}
		}()
		var want, direct uint64
		for m, err := range sub.Messages(ctx) {
			if want++; err != nil || m.Seq != want {
				t.Fatalf("n2 receives message %d, %v, want %d", m.Seq, err, want)
			}
			if want == 10 {
				c.net.StopFiltering(c.routers[1])
				c.net.StopFiltering(c.routers[2])
			}
			if p := to.Server().Peer(from.ID().ID); p != nil && p.Relay().IsZero() {
				if direct++; direct == 500 { // longer than the relayed session stays
					break
				}
			}
		}
	})
}
