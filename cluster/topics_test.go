package cluster_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/internal/tier"
	"kith/p2p"
	"kith/topic"
)

func firstOnTopic(t *testing.T, sub *topic.Subscription) (m topic.Message) {
	t.Helper()
	for m, err := range sub.Messages(t.Context()) {
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	return m
}

func TestTopics_BeforeStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		subs := map[string]*topic.Subscription{}
		c := clustertest.Start(t, func(n *cluster.Node) {
			var err error
			if subs[n.Name], err = n.Topics().Subscribe("orders.*"); err == nil && n.Name == "b" {
				err = n.Topics().Publish(t.Context(), "orders.new", []byte("early"))
			}
			if err != nil {
				t.Fatal(err)
			}
		}, "a", "b")
		for name, sub := range subs {
			if m := firstOnTopic(t, sub); string(m.Data) != "early" || m.From != c.Node("b").ID() || m.Publisher != "b" {
				t.Errorf("%s has received %+v", name, m)
			}
		}
		time.Sleep(time.Second)
		if m, _ := c.Node("b").Member(c.Node("a").ID().ID); !slices.Equal(m.Roots, []string{"orders"}) {
			t.Errorf("the roots of a are %q, want orders", m.Roots)
		}
	})
}

func TestTopics_AfterClose(t *testing.T) {
	n := new(cluster.Node)
	n.Close()
	if err := n.Topics().Publish(t.Context(), "t", nil); !errors.Is(err, topic.ErrClosed) {
		t.Errorf("Publish = %v, want topic.ErrClosed", err)
	}
}

func TestTopics_CloseReportsUnconfirmedPublications(t *testing.T) {
	for _, isCut := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := clustertest.Start(t, func(n *cluster.Node) {
				if _, err := n.Topics().Subscribe("news"); err != nil {
					t.Fatal(err)
				}
			}, "a", "b")
			time.Sleep(time.Second)
			if isCut {
				c.Network.Cut("a", "b")
			}
			a := c.Node("a")
			if err := a.Topics().Publish(t.Context(), "news", nil); err != nil {
				t.Fatal(err)
			}
			for range 2 {
				err := a.Close()
				lost, ok := errors.AsType[*topic.FlushError](err)
				if (err != nil) != isCut || (isCut && (!ok || !slices.Equal(lost.Subscribers, []string{"b"}))) {
					t.Errorf("with a partition %v, Close = %v", isCut, err)
				}
			}
		})
	}
}

func TestTopics_InvalidAllowTopics(t *testing.T) {
	n := &cluster.Node{CA: "ca", Cert: "cert", Key: "key", AllowTopics: map[string]topic.Access{"*.new": {}}}
	if err := n.Start(); !errors.Is(err, topic.ErrBadTopic) || !strings.Contains(err.Error(), "AllowTopics") {
		t.Errorf("Start = %v, want ErrBadTopic", err)
	}
}

// Of 20 members, most pairs have no session for gossip.
func TestTopics_SessionsCloseAfterUse(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		var names []string
		for i := range 20 {
			names = append(names, fmt.Sprint("n", i))
		}
		c := clustertest.Start(t, func(n *cluster.Node) {
			if n.Name == "n19" { // a subscriber has no lease, so it would close the session and be dialled again
				n.IdleTimeout = 10 * time.Second
			}
		}, names...)
		time.Sleep(30 * time.Second)
		publisher := c.Node("n19")
		stranger := c.Node(names[slices.IndexFunc(names, func(name string) bool { return !hasSessionWith(publisher, c.Node(name)) })])
		sub, err := stranger.Topics().Subscribe("t")
		if err = errors.Join(err, publisher.Topics().Publish(t.Context(), "t", nil)); err != nil {
			t.Fatal(err)
		}
		firstOnTopic(t, sub)
		for began := time.Now(); time.Since(began) <= 50*time.Second; time.Sleep(50 * time.Millisecond) {
			if !hasSessionWith(publisher, stranger) {
				t.Fatalf("the session has ended %v after the last message, want at least a minute", time.Since(began))
			}
		}
		for deadline := time.Now().Add(time.Minute); hasSessionWith(publisher, stranger); time.Sleep(time.Second) {
			if time.Now().After(deadline) {
				t.Fatal("the unused session stays open")
			}
		}
		publisher.Close() // dials again, to close the stream
		if s := stranger.Topics().Stats()[0]; s.Publishers != 0 {
			t.Errorf("after Close of the publisher, the subscriber has %+v", s)
		}
	})
}

func hasSessionWith(a, b *cluster.Node) bool {
	return slices.ContainsFunc(a.Server().Peers(), func(p *p2p.Peer) bool { return p.ID() == b.ID().ID })
}
