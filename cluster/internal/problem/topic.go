package problem

import (
	"fmt"
	"time"

	"kith/internal/safetext"
	"kith/topic"
)

// lossMemory is how long a loss remains a problem. It is the time that the problems of ports look back.
const lossMemory = 5 * time.Minute

// lossCauses has the end of the title for each reason, and the explanation.
var lossCauses = [...]struct{ title, why, command string }{
	topic.Slow: {
		"it reads too slowly", "Publishers wait for a reader for at most a second. The subscriber must become faster, or the topic needs a larger buffer (Limits.TopicBuffer in Go).", "kith topics --watch",
	},
	topic.Unreachable: {"a publisher was unreachable", "The messages had left the publisher's buffer when the nodes were in contact again.", "kith members"},
	topic.Ended:       {"a publisher has stopped", "It has failed or restarted, and its last messages may not have arrived.", "kith members"},
	topic.Rejected:    {"it rejects them", "They are too large for this node, it has too many streams, or its program has found them invalid.", "kith topics"},
	topic.NotAllowed:  {"it is not allowed to subscribe", "The key allow_topics of the publisher, or else allow, must list the subscriber.", "kith topics"},
}

// losses returns a problem for each subscriber that has recently lost messages for one reason, on any number of
// topics.
func losses(topics []topic.Stats, now time.Time) (all []*Problem) {
	type cause struct {
		subscriber string
		reason     topic.Reason
	}
	var causes []cause
	affected := make(map[cause][]string)
	for i := range topics {
		l := &topics[i].LastLoss
		if now.Sub(l.Time) > lossMemory || l.Reason < topic.Slow || int(l.Reason) >= len(lossCauses) {
			continue
		}
		c := cause{l.Subscriber, l.Reason}
		if affected[c] == nil {
			causes = append(causes, c)
		}
		affected[c] = append(affected[c], topics[i].Topic)
	}
	for _, c := range causes {
		names, text := affected[c], &lossCauses[c.reason]
		which, loses := safetext.Line(names[0], maxName), "loses"
		if len(names) > 1 {
			which = fmt.Sprintf("%s and %d more", which, len(names)-1)
		}
		if c.reason == topic.Ended {
			loses = "may have lost"
		}
		all = append(all, &Problem{
			Kind: Topic, Subject: fmt.Sprintf("%q %d", c.subscriber, c.reason),
			Title: fmt.Sprintf("%s %s messages of %s: %s", safetext.Line(c.subscriber, maxName), loses, which, text.title),
			Why:   text.why, Do: []Action{{Command: text.command}},
		})
	}
	return all
}
