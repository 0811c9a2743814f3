package dash

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"kith/cluster"
	"kith/gossip"
	"kith/internal/access"
	"kith/internal/safetext"
)

// events returns the last events.
func (v *view) events() []Event {
	out := []Event{}
	for i := range slices.Backward(v.history.Events) {
		e := &v.history.Events[i]
		switch {
		case e.Kind == gossip.Changed:
			continue // there is one for each new port
		case e.Kind == gossip.Suspected && e.Again:
			continue // it only adds votes, which the verdict names
		}
		out = append(out, Event{
			Time: millis(e.Time), Kind: e.Kind.String(), State: shownState(e), ID: e.ID.String(), Name: safetext.Line(cmp.Or(e.Name, e.ID.Short()), maxName),
			SPIFFEID: e.SPIFFEID,
			Text:     safetext.Line(sentence(e, v.history.Events[:i]), maxText),
		})
		if len(out) == maxEvents {
			break
		}
	}
	slices.Reverse(out)
	return out
}

func (v *view) problemEvents() []ProblemEvent {
	out := []ProblemEvent{}
	for _, e := range v.history.Problems {
		if p := e.Problem; p.Kind != cluster.ProblemDead && p.Kind != cluster.ProblemSuspect {
			out = append(out, ProblemEvent{millis(e.Time), string(p.Kind), Level(p.Severity.String()), p.Title, e.Ended, e.Solved, e.CallsStopped})
		}
	}
	return out
}

func (v *view) serviceEvents() []ServiceEvent {
	out := []ServiceEvent{}
	for _, e := range v.history.Services {
		text := "is offered again, by "
		if e.Lost {
			text = "has lost its last provider, "
		}
		out = append(out, ServiceEvent{millis(e.Time), safetext.Line(e.Name, maxName), e.Lost, text + e.Member})
	}
	return out
}

// shownState is the state in whose color the page shows an event.
func shownState(e *gossip.Event) string {
	switch {
	case e.Kind == gossip.Duplicate:
		return Suspect
	case e.Kind == gossip.Superseded:
		return Left
	case e.Kind == gossip.Died && e.Local:
		return NotHeard
	}
	return e.After(gossip.Member{}).State.String()
}

// sentence continues the name of the member in plain words. kith events has the details.
func sentence(e *gossip.Event, earlier []gossip.Event) string {
	switch e.Kind {
	case gossip.Joined:
		return "joined" + at(e.Address)
	case gossip.Departed:
		return departure(e)
	case gossip.Suspected:
		return "is suspect: " + suspicion(e)
	case gossip.Cleared:
		return "is alive: heard again after " + seconds(e.Silence)
	case gossip.Died:
		return verdict(e)
	case gossip.Returned:
		return "is alive again, after " + absence(e, earlier)
	case gossip.Superseded:
		return "has been replaced by a newer generation with the same key" + at(e.Other)
	case gossip.Duplicate:
		return "runs twice" + at(e.Address) + " and" + at(e.Other) + "; each node needs its own certificate"
	}
	return e.Kind.String()
}

// absence adds the silence before a verdict to the time since. Only an observer knows the first.
func absence(returned *gossip.Event, earlier []gossip.Event) string {
	var death gossip.Event
	for i := range earlier {
		if earlier[i].ID == returned.ID && earlier[i].Kind == gossip.Died {
			death = earlier[i]
		}
	}
	if death.Silence == 0 {
		return "it was considered dead for " + seconds(returned.Silence)
	}
	return seconds(death.Silence+returned.Time.Sub(death.Time)) + " without a heartbeat"
}

func at(address string) string {
	if address == "" {
		return ""
	}
	return " at " + address
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) }

func departure(e *gossip.Event) string {
	switch {
	case e.Restarted:
		return "has restarted"
	case e.Revoked:
		return "left: its certificate was revoked"
	case e.Lapsed:
		return "left: its certificate has expired, or its CA is no longer trusted"
	}
	return "left"
}

func suspicion(e *gossip.Event) string {
	if e.Closed {
		return "its connection has ended"
	}
	if e.Silence == 0 {
		return "its observers miss its heartbeats"
	}
	return "no heartbeat for " + seconds(e.Silence)
}

func verdict(e *gossip.Event) string {
	if e.Local {
		return "is not heard by this node"
	}
	text := "is dead"
	var names []string
	for _, vote := range e.Votes {
		names = append(names, access.Label(vote.Name, vote.SPIFFEID, vote.ID.Short()))
	}
	if len(names) > 0 {
		text += fmt.Sprintf(": %d of %d observers agree (%s)", len(names), max(e.Observers, len(names)), strings.Join(names, ", "))
	}
	if e.Closed {
		text += "; its connection has ended"
	}
	if pings := e.Pings + len(e.Through); pings > 0 {
		text += fmt.Sprintf("; no answer to %d pings", pings)
	}
	return text
}
