package dash

import (
	"cmp"
	"slices"

	"kith/internal/safetext"
	"kith/topic"
)

// maxTopics limits an Overview. A node may have tens of thousands.
const maxTopics = 100

// A Topic is one that this node publishes or subscribes to.
type Topic struct {
	Topic string `json:"topic"`
	// Rate is the number of published and received messages per second.
	Rate float64 `json:"rate"`
	// Subscribers is the number of other nodes that receive the topic from this one, and Subscriptions the
	// number of those on this node.
	Subscribers   int `json:"subscribers"`
	Subscriptions int `json:"subscriptions"`
	// Slowest is the node whose reader is furthest behind, and Behind by how many messages.
	Slowest string `json:"slowest,omitempty"`
	Behind  uint64 `json:"behind,omitempty"`
	// Gaps is how often subscriptions of this node have missed messages, and Lost how many, as far as that
	// is known.
	Gaps uint64 `json:"gaps"`
	Lost uint64 `json:"lost"`
}

// topicList returns the topics by name. Of too many it keeps those with the latest losses, and then the busiest.
func (v *view) topicList() []Topic {
	all := v.topics
	if len(all) > maxTopics {
		all = slices.SortedStableFunc(slices.Values(all), func(a, b topic.Stats) int {
			return cmp.Or(b.LastLoss.Time.Compare(a.LastLoss.Time), cmp.Compare(b.Rate, a.Rate))
		})[:maxTopics]
		slices.SortFunc(all, func(a, b topic.Stats) int { return cmp.Compare(a.Topic, b.Topic) })
	}
	out := []Topic{}
	for i := range all {
		s := &all[i]
		one := Topic{
			Topic: safetext.Line(s.Topic, topic.MaxTopic), Rate: rounded(s.Rate), Subscribers: s.Subscribers, Subscriptions: s.Subscriptions,
			Slowest: safetext.Line(s.Slowest, maxName), Behind: s.Behind, Gaps: s.Gaps,
		}
		for _, n := range s.Lost {
			one.Lost += n
		}
		out = append(out, one)
	}
	return out
}
