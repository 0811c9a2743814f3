package metrics_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster/clustertest"
)

func TestHandler_Topics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, nil, "a", "b")
		a, b := c.Node("a"), c.Node("b")
		sub, err := b.Topics().Subscribe("orders.*")
		if err != nil {
			t.Fatal(err)
		}
		defer sub.Close()
		names := []string{"orders.new", "orders.paid"}
		for i := range 100 {
			names = append(names, fmt.Sprint("root", i))
		}
		for _, name := range names {
			if err := a.Topics().Publish(t.Context(), name, []byte("12345")); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(5 * time.Second)
		for line, text := range map[string]string{
			`kith_topic_messages_total{direction="published",root="orders"} 2`: scrape(t, a),
			`kith_topic_messages_total{direction="published",root="*"} 37`:     scrape(t, a), // beyond 64 roots
			`kith_topic_bytes_total{direction="sent",root="orders"} 10`:        scrape(t, a),
			`kith_topic_publish_wait_seconds_total{root="orders"} 0`:           scrape(t, a),
			`kith_topic_messages_total{direction="received",root="orders"} 2`:  scrape(t, b),
			`kith_topic_lost_total{reason="not_allowed",root="orders"} 0`:      scrape(t, b),
			`kith_topic_gaps_total{root="orders"} 0`:                           scrape(t, b),
		} {
			if !strings.Contains(text, line+"\n") {
				t.Errorf("the metrics do not have the line %s", line)
			}
		}
	})
}
