package topic_test

import (
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/cluster/clustertest"
	"kith/internal/tier"
	"kith/topic"
)

type topicRules = map[string]topic.Access

func withRules(host string, rules topicRules) func(*cluster.Node) {
	return func(n *cluster.Node) {
		n.Logger = noLog
		if n.Name == host {
			n.AllowTopics = rules
		}
	}
}

// The first stream to become idle reaches only the other subscriber.
func TestRetire_SentinelForEachSubscriber(t *testing.T) {
	tier.Integration(t)
	deny := withRules("pub", topicRules{"orders.0": {Subscribe: []string{"other"}}})
	decline := withRules("sub", topicRules{"orders.0": {Publish: []string{}}})
	for name, c := range map[string]struct {
		setup  func(*cluster.Node)
		first  string
		outage time.Duration
	}{
		"denied":              {deny, "(0 not-allowed)", 0},
		"declined":            {decline, "", 0},
		"declined and absent": {decline, "", 40 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := pair{clustertest.Start(t, c.setup, "pub", "sub", "other"), t}
				other, err := p.Node("other").Topics().Subscribe("orders.*")
				if err != nil {
					t.Fatal(err)
				}
				defer other.Close()
				sub := p.subscribe("orders.*")
				p.publishOrders(0, 1)
				p.expect(sub, 3*time.Second, c.first)
				p.expect(sub, 30*time.Second, p.publishOrders(1, 39))
				if c.outage > 0 {
					p.Network.Partition([]string{"sub"})
					time.Sleep(c.outage)
					p.Network.Heal()
				}
				p.expect(sub, retired, "")
				p.Restart("pub")
				p.expect(sub, retired, "(0 ended)")
			})
		})
	}
}

// The tombstone has the name of the last topic, orders.39.
func TestRetire_TombstoneFollowsTheRulesOfThePattern(t *testing.T) {
	tier.Integration(t)
	nobody, pub := topic.Access{Publish: []string{}}, topic.Access{Publish: []string{"pub"}}
	for name, c := range map[string]struct {
		pattern string
		rules   topicRules
		want    string
	}{
		"all but the last": {"orders.*", topicRules{"orders.39": nobody}, "(0 unreachable)"},
		"one":              {"orders.*", topicRules{"*": nobody, "orders.7": pub}, "(0 unreachable)"},
		"none":             {"orders.*", topicRules{"orders.*": nobody, "o*": pub, "other": pub}, ""},
		"only the last":    {"orders.39", topicRules{"orders.39": nobody}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			inPair(t, withRules("sub", c.rules), func(t *testing.T, p pair) {
				p.Network.Cut("pub", "sub")
				time.Sleep(30 * time.Second)
				sub := p.subscribe(c.pattern)
				p.publishOrders(0, 39)
				time.Sleep(time.Second)
				p.publishOrders(39, 1)
				time.Sleep(2 * retired)
				p.Network.Heal()
				p.expect(sub, retired, c.want)
			})
		})
	}
}
