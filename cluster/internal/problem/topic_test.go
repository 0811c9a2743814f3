package problem

import (
	"slices"
	"strings"
	"testing"
	"time"

	"kith/topic"
)

func TestLosses(t *testing.T) {
	loss := func(name, subscriber string, reason topic.Reason, ago time.Duration) topic.Stats {
		return topic.Stats{Topic: name, LastLoss: topic.Loss{Time: now.Add(-ago), Subscriber: subscriber, Reason: reason}}
	}
	topics := []topic.Stats{
		{Topic: "healthy"},
		loss("old", "billing", topic.Slow, 6*time.Minute),
		loss("orders", "billing", topic.Slow, time.Second),
		loss("prices", "billing", topic.Slow, time.Minute),
		loss("x\u202e", "y\x1b[2J", topic.Ended, 0),
	}
	var tracker Tracker
	tracker.Update(view(func(v *View) { v.Topics = topics }))
	var titles []string
	for _, p := range tracker.Update(view(func(v *View) { v.Now, v.Topics = now.Add(time.Second), topics })) {
		if titles = append(titles, p.Title); p.Kind != Topic || p.Severity != Warning || p.NotReady || !p.Since.Equal(now) {
			t.Errorf("the problem is %+v", p)
		}
	}
	if advice := tracker.Update(view(func(v *View) { v.Now, v.Topics = now.Add(time.Second), topics }))[0].Why; !strings.Contains(advice, "TopicBuffer") {
		t.Errorf("the advice for a slow reader is %q, want it to name TopicBuffer", advice)
	}
	want := []string{"billing loses messages of orders and 1 more: it reads too slowly", "y?[2J may have lost messages of x?: a publisher has stopped"}
	if !slices.Equal(titles, want) {
		t.Errorf("the titles are %q, want %q", titles, want)
	}
}
