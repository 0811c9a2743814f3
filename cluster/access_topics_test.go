package cluster_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/topic"
)

// subscribeToPay returns a function that publishes at a, and returns which of b and c have received the message.
func subscribeToPay(t *testing.T, c *clustertest.Cluster) (receivers func() string) {
	subs := make(map[string]*topic.Subscription)
	for _, name := range []string{"b", "c"} {
		var err error
		if subs[name], err = c.Node(name).Topics().Subscribe("pay"); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(time.Second)
	return func() (names string) {
		text := time.Now().String()
		if err := c.Node("a").Topics().Publish(t.Context(), "pay", []byte(text)); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"b", "c"} {
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			for m := range subs[name].Messages(ctx) {
				if string(m.Data) == text {
					names += name
				}
			}
			cancel()
		}
		return names
	}
}

func TestAllowTopics_InAnyOrder(t *testing.T) {
	onlyB := map[string]topic.Access{"pay": {Subscribe: []string{"b"}}}
	for name, setup := range map[string]func(*cluster.Node){
		"after Topics": func(n *cluster.Node) {
			n.AllowTopics = map[string]topic.Access{"pay": {Subscribe: []string{"*"}}}
			n.Topics()
			n.AllowTopics = onlyB
		},
		"after Subscribe": func(n *cluster.Node) {
			if _, err := n.Topics().Subscribe("other"); err != nil {
				t.Error(err)
			}
			n.AllowTopics = onlyB
		},
		"in the hub":  func(n *cluster.Node) { n.Topics().Allow = onlyB },
		"after Start": nil,
	} {
		synctest.Test(t, func(t *testing.T) {
			c := clustertest.Start(t, setup, "a", "b", "c")
			if setup == nil {
				c.Node("a").AllowTopics = onlyB
			}
			receivers := subscribeToPay(t, c)
			reloadRules(t, c.Node("a"), cluster.Config{})
			if got := receivers(); got != "b" {
				t.Errorf("with a rule that is set %s, %q receive the message, want b", name, got)
			}
		})
	}
}

func TestAllowTopics_Reload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, nil, "a", "b", "c")
		receivers := subscribeToPay(t, c)
		pay := func(a topic.Access) cluster.Config {
			return cluster.Config{AllowTopics: map[string]topic.Access{"p*": a}}
		}
		for i, step := range []struct {
			at   string
			conf cluster.Config
			want string
		}{
			{"a", cluster.Config{}, "bc"},
			{"a", pay(topic.Access{Subscribe: []string{"b"}}), "b"},
			{"a", cluster.Config{Allow: map[uint16][]string{0: {"c"}}}, "c"},
			{"c", pay(topic.Access{Publish: []string{"b"}}), ""},
			{"a", cluster.Config{}, "b"},
			{"c", cluster.Config{}, "bc"},
		} {
			reloadRules(t, c.Node(step.at), step.conf)
			if got := receivers(); got != step.want {
				t.Errorf("after step %d, %q receive the message, want %q", i, got, step.want)
			}
		}
		reloadRules(t, c.Node("a"), pay(topic.Access{Publish: []string{}}))
		if err := c.Node("a").Topics().Publish(t.Context(), "pay", nil); !errors.Is(err, topic.ErrNotAllowed) {
			t.Errorf("Publish of a former publisher = %v, want ErrNotAllowed", err)
		}
	})
}
