package problem

import (
	"cmp"
	"fmt"
	"slices"

	"kith/gossip"
	"kith/internal/safetext"
)

// reportedTexts continue the sentence "db reports …".
var reportedTexts = map[Kind]string{
	Certificate: "a certificate or revocation list that expires soon or is invalid",
	Files:       "certificates or keys that cannot be used or saved",
	NewKey:      "a new key that needs a restart",
	Revocation:  "a revocation list that is not in effect",
	Unreachable: "being unreachable for other members",
	Topic:       "lost messages of a topic",
	Invitation:  "an invitation that expires or is unknown",
	Limit:       "ports, addresses or certificates that do not fit into a record",
	Capacity:    "a capacity that is nearly used up",
	Config:      "a problem with the configuration",
}

// A report is what several members can have in common.
type report struct {
	kind     Kind
	severity Severity
	text     string
}

func reportOf(m *gossip.Member, p gossip.Problem) report {
	r := report{kind: Kind(safetext.Line(p.Kind, maxName))}
	if p.Failure {
		r.severity = Failure
	}
	name := ""
	if i := slices.IndexFunc(m.Ports, func(o gossip.Port) bool { return o.Number == p.Port }); i >= 0 {
		name = m.Ports[i].Name
	}
	switch {
	case r.kind != Port:
		r.text = cmp.Or(reportedTexts[r.kind], fmt.Sprintf("a problem of the kind %q", r.kind))
	case p.Failure:
		r.text = "that " + portName(p.Port, name) + " is failing"
	default:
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
			if slices.Contains(firstHand, Kind(p.Kind)) {
				continue
			}
			r := reportOf(m, p)
			reporters[r] = append(reporters[r], m)
			if first := problems[r]; first == nil || p.Since.Before(first.Since) {
				problems[r] = &Problem{Kind: r.kind, Severity: r.severity, Since: p.Since}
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
	return all
}
