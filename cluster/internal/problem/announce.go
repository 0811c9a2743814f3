package problem

import (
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
	lastFact  time.Time // of the latest one that changed more than the missing listeners
	differs   time.Time // since when the problems are others, or zero

	untried      []uint16  // as announced
	retryUntried time.Time // after an error
}

// Update calls announce if a new summary is due. After an error, the summary is due again later.
func (a *Announcer) Update(now time.Time, all []*Problem, announce func([]gossip.Problem) error) error {
	summary := Summarize(all)
	if slices.EqualFunc(summary, a.announced, sameSummary) {
		a.differs = time.Time{}
		return nil
	}
	if a.differs.IsZero() {
		a.differs = now
	}
	// A missing listener is often followed by a failed connection, whose announcement it must not delay.
	isFact, last := !slices.EqualFunc(facts(summary), facts(a.announced), sameSummary), a.last
	if isFact {
		last = a.lastFact
	}
	if now.Sub(a.differs) < settle || now.Sub(last) < announceEvery {
		return nil
	}
	a.last = now
	if isFact {
		a.lastFact = now
	}
	if err := announce(summary); err != nil {
		return err
	}
	a.announced = summary
	return nil
}

// UpdateUntried calls announce if the untried ports have changed. That needs no limit, because a port is reached for
// the first time only once.
func (a *Announcer) UpdateUntried(now time.Time, ports []uint16, announce func([]uint16) error) error {
	if slices.Equal(ports, a.untried) || now.Before(a.retryUntried) {
		return nil
	}
	if err := announce(ports); err != nil {
		a.retryUntried = now.Add(announceEvery)
		return err
	}
	a.untried = ports
	return nil
}

// Summarize leaves out the texts, which change often and may quote paths and the errors of handlers. All calls that
// fail are one warning without a target, so that an outage changes the record of a caller only twice.
func Summarize(all []*Problem) (summary []gossip.Problem) {
	for _, p := range all {
		s := gossip.Problem{Kind: string(p.Kind), Failure: p.Severity == Failure, Port: p.Port, Since: p.Since}
		switch {
		case p.Failing != nil:
			s.Kind = string(Calls)
		case !isOwn(p):
			continue
		}
		if !slices.ContainsFunc(summary, func(o gossip.Problem) bool { return sameSummary(s, o) }) {
			summary = append(summary, s)
		}
	}
	return summary
}

// facts leaves out the problems that prove nothing.
func facts(summary []gossip.Problem) []gossip.Problem {
	return slices.DeleteFunc(slices.Clone(summary), func(p gossip.Problem) bool { return Kind(p.Kind) == NoListener })
}

func sameSummary(a, b gossip.Problem) bool {
	return a.Kind == b.Kind && a.Failure == b.Failure && a.Port == b.Port
}

// isOwn reports whether a problem is about this node, and others can learn of it. If problems about other members
// were announced, one failure would change the records of all.
func isOwn(p *Problem) bool { return len(p.Members) == 0 && p.Kind.declaration().announced != "" }
