package problem

import (
	"fmt"
	"slices"

	"kith/gossip"
	"kith/internal/safetext"
)

// A report is what several members can have in common.
type report struct {
	kind     Kind
	severity Severity
	subject  string
	text     string
}

// reportOf returns false for a problem that is not to be shown.
func reportOf(m *gossip.Member, p gossip.Problem) (report, bool) {
	r := report{kind: Kind(safetext.Line(p.Kind, maxName)), subject: "reported"}
	if p.Failure {
		r.severity = Failure
	}
	r.text = r.kind.declaration().announced
	if r.kind != Port && r.kind != NoListener {
		return r, r.text != ""
	}
	i := slices.IndexFunc(m.Ports, func(o gossip.Port) bool { return o.Number == p.Port })
	if i < 0 {
		return r, false // a member announces the end of a port at once, but that of its problem up to 30 s later
	}
	name := portName(p.Port, m.Ports[i].Name)
	r.subject = fmt.Sprintf("reported %d %q", p.Port, m.Ports[i].Name)
	switch {
	case r.kind == NoListener:
		r.text += " for " + name
	case p.Failure:
		r.text = "that " + name + " is failing"
	default:
		r.text = "that " + name + " is overloaded or fails some calls"
	}
	return r, true
}

// Reported implements cluster.ReportedProblems.
func Reported(members []gossip.Member) (all []*Problem) {
	reporters := make(map[report][]*gossip.Member)
	problems := make(map[report]*Problem)
	for i := range members {
		m := &members[i]
		if !isLiving(m.State) {
			continue
		}
		for _, p := range m.Problems {
			r, ok := reportOf(m, p)
			if !ok {
				continue
			}
			reporters[r] = append(reporters[r], m)
			if first := problems[r]; first == nil || p.Since.Before(first.Since) {
				problems[r] = &Problem{Kind: r.kind, Subject: r.subject, Severity: r.severity, Since: p.Since, remote: true}
			}
		}
	}
	for r, p := range problems {
		by := slices.Compact(reporters[r])
		byName(by)
		verb := " reports "
		if len(by) > 1 {
			verb = " report "
		}
		p.Title = names(by) + verb + r.text
		p.Why = "Members announce only a summary. The status on their own machine has the cause, and what to do."
		p.Do = []Action{statusOf(by[0])}
		p.Members = refs(by)
		all = append(all, p)
	}
	sortProblems(all)
	numberRepeats(all)
	return all
}
