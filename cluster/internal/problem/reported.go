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

func reportOf(m *gossip.Member, p gossip.Problem) report {
	r := report{kind: Kind(safetext.Line(p.Kind, maxName)), subject: "reported"}
	if p.Failure {
		r.severity = Failure
	}
	if r.kind != Port {
		r.text = r.kind.declaration().announced
		return r
	}
	name := ""
	if i := slices.IndexFunc(m.Ports, func(o gossip.Port) bool { return o.Number == p.Port }); i >= 0 {
		name = m.Ports[i].Name
	}
	r.subject = fmt.Sprintf("reported %d %q", p.Port, name)
	if p.Failure {
		r.text = "that " + portName(p.Port, name) + " is failing"
	} else {
		r.text = "that " + portName(p.Port, name) + " is overloaded or fails some calls"
	}
	return r
}

// Reported implements cluster.ReportedProblems.
func Reported(members []gossip.Member) (all []*Problem) {
	reporters := make(map[report][]*gossip.Member)
	problems := make(map[report]*Problem)
	for i := range members {
		m := &members[i]
		if m.State != gossip.Alive && m.State != gossip.Suspect {
			continue
		}
		for _, p := range m.Problems {
			if Kind(p.Kind).declaration().announced == "" {
				continue
			}
			r := reportOf(m, p)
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
		p.Do = []Action{{"kith status", on(by[0])}}
		p.Members = refs(by)
		all = append(all, p)
	}
	sortProblems(all)
	numberRepeats(all)
	return all
}
