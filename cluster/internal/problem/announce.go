package problem

import (
	"fmt"
	"slices"
	"time"

	"kith/gossip"
)

// announceEvery limits how often the summary changes, because each change sends the record to all members.
const announceEvery = 30 * time.Second

// An Announcer decides what other members learn about the problems of this node, and when. The zero Announcer is
// ready to use.
type Announcer struct {
	announced []gossip.Problem
	last      time.Time // of the latest announcement
	differs   time.Time // since when the problems are others, or zero
}

// Update calls announce if a new summary is due. After an error, the summary is due again later.
func (a *Announcer) Update(now time.Time, all []*Problem, announce func([]gossip.Problem) error) error {
	summary := summarize(all)
	if slices.EqualFunc(summary, a.announced, sameSummary) {
		a.differs = time.Time{}
		return nil
	}
	if a.differs.IsZero() {
		a.differs = now
	}
	if now.Sub(a.differs) < settle || now.Sub(a.last) < announceEvery {
		return nil
	}
	a.last = now
	if err := announce(summary); err != nil {
		return err
	}
	a.announced = summary
	return nil
}

// summarize leaves out the texts, which change often and may quote paths and the errors of handlers.
func summarize(all []*Problem) (summary []gossip.Problem) {
	for _, p := range all {
		s := gossip.Problem{Kind: string(p.Kind), Failure: p.Severity == Failure, Port: portOf(p), Since: p.Since}
		if isOwn(p) && !slices.ContainsFunc(summary, func(o gossip.Problem) bool { return sameSummary(s, o) }) {
			summary = append(summary, s)
		}
	}
	return summary
}

func sameSummary(a, b gossip.Problem) bool {
	return a.Kind == b.Kind && a.Failure == b.Failure && a.Port == b.Port
}

// firstHand has the kinds that each node finds out for itself. It neither announces them nor believes others.
// Rules is among them because it can be intended, and an announced problem fails kith doctor at every member.
var firstHand = []Kind{Dead, Suspect, CutOff, Alone, NotJoined, NoSigner, Rules}

// isOwn reports whether a problem is about this node, and others can learn of it. If problems about other members
// were announced, one failure would change the records of all.
func isOwn(p *Problem) bool { return len(p.Members) == 0 && !slices.Contains(firstHand, p.Kind) }

// portOf returns the port that a problem is about, or 0.
func portOf(p *Problem) (number uint16) {
	if p.Kind == Port {
		_, _ = fmt.Sscanf(p.Title, "port %d", &number) // each title begins like this
	}
	return number
}
