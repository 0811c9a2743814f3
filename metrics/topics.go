package metrics

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"kith/cluster"
	"kith/topic"
)

var (
	topicMessages = describe("topic_messages_total", "Messages that this node has published, received from other nodes, or sent to them.", "root", "direction")
	topicBytes    = describe("topic_bytes_total", "Bytes of the data of these messages.", "root", "direction")
	topicLost     = describe("topic_lost_total", "Messages that subscriptions of this node have missed, as far as their number is known.", "root", "reason")
	topicGaps     = describe("topic_gaps_total", "Gaps that subscriptions of this node have reported, including those of unknown size.", "root")
	topicBuffer   = describe("topic_buffer_bytes", "Memory of the messages that the node keeps for readers and repairs.", "root")
	topicWait     = describe("topic_publish_wait_seconds_total", "Time that publishers on this node have waited for slow readers.", "root")
)

func (s sink) topics(now *cluster.Status) {
	for i := range now.TopicTotals {
		t := &now.TopicTotals[i]
		for direction, v := range map[string]topic.Volume{"published": t.Published, "received": t.Received, "sent": t.Sent} {
			s.counter(topicMessages, v.Messages, t.Root, direction)
			s.counter(topicBytes, v.Bytes, t.Root, direction)
		}
		for reason := topic.Slow; int(reason) < len(t.Lost); reason++ {
			s.counter(topicLost, t.Lost[reason], t.Root, strings.ReplaceAll(reason.String(), "-", "_"))
		}
		s.counter(topicGaps, t.Gaps, t.Root)
		s.gauge(topicBuffer, float64(t.Buffered), t.Root)
		s <- prometheus.MustNewConstMetric(topicWait, prometheus.CounterValue, t.Waited.Seconds(), t.Root)
	}
}
