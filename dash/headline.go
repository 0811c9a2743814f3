package dash

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"kith/cluster"
	"kith/gossip"
	"kith/internal/joinrules"
	"kith/internal/safetext"
)

// headline says within one line whether the cluster is healthy, and otherwise what is wrong.
func (v *view) headline() *Headline {
	alive, all := v.count()
	h := &Headline{Level: OK}
	switch {
	case all == 0:
		h.Level, h.Text = Info, "The node is not running"
	case len(v.problems) > 0:
		h.Level = Level(v.problems[0].Severity.String())
		h.Text, h.Rest = v.trouble()
		if all > 1 && !v.isIsolated() {
			h.Rest = fmt.Sprintf("%d of %d members are alive", alive, all)
		}
	case len(v.devices) > 0 && alive == all:
		f := v.fleetCounts()
		h.Text, h.Rest = "All full members are alive", fmt.Sprintf("%d of %d light members are online", f.Online, f.Online+f.Offline)
	case all == 1:
		h.Level, h.Text, h.Rest = Info, labelOf(v.own())+" is the only member", "at "+v.address()
	case slices.ContainsFunc(v.members, func(m gossip.Member) bool { return m.Guest && m.State == gossip.Dead }):
		h.Text, h.Rest = fmt.Sprintf("%d of %d members are alive", alive, all), "guests may be offline"
	default:
		h.Text = fmt.Sprintf("All %d members are alive", all)
	}
	return h
}

// count returns how many members are alive for this node, and how many there should be.
func (v *view) count() (alive, all int) {
	for i := range v.members {
		switch v.state(&v.members[i]) {
		case Left:
			continue
		case Alive:
			alive++
		}
		all++
	}
	return alive, all
}

// isIsolated reports that this node does not know whether others are alive.
func (v *view) isIsolated() bool {
	return v.hasProblem(cluster.ProblemCutOff) || v.hasProblem(cluster.ProblemAlone)
}

// trouble returns the title of the first problem. If members have failed, it names all of
// them, also those of other problems.
func (v *view) trouble() (text, cause string) {
	first := v.problems[0]
	switch first.Kind {
	case cluster.ProblemNotJoined:
		if e, ok := errors.AsType[*gossip.JoinError](v.joinErr); ok && e.Err != nil { // without Err, no attempt has failed yet
			return labelOf(v.own()) + " cannot join through " + safetext.Line(e.Seed, maxText), joinCauses[e.Cause]
		}
	case cluster.ProblemAlone:
		return labelOf(v.own()) + " hears no other member", ""
	case cluster.ProblemDead, cluster.ProblemSuspect:
		if text := v.failures(); text != "" {
			return text, ""
		}
	}
	return first.Title, ""
}

// joinCauses are short enough for the headline. The problem below it has the details.
var joinCauses = map[gossip.JoinCause]string{
	gossip.NoAnswer:           "no answer",
	gossip.OtherAuthority:     "the CAs differ",
	gossip.Revoked:            "a certificate is revoked",
	gossip.InvalidCertificate: "a certificate is invalid",
	gossip.OtherNode:          "another node answers",
	gossip.OtherVersion:       "the versions differ",
	gossip.Full:               "the seed is full",
	gossip.ProcessKey:         "one does not accept process keys",
	gossip.SameCertificate:    "both have the same certificate",
}

func (v *view) failures() string {
	var parts []string
	if dead := v.names(Dead); len(dead) > 0 {
		parts = append(parts, subject(dead, " is", " are")+" dead")
	}
	if suspect := v.names(Suspect); len(suspect) > 0 {
		parts = append(parts, subject(suspect, " does", " do")+" not answer")
	}
	return strings.Join(parts, ", ")
}

// names leaves out guests, whose absence is no failure.
func (v *view) names(state string) (names []string) {
	for i := range v.members {
		if m := &v.members[i]; v.state(m) == state && !m.Guest {
			names = append(names, labelOf(m))
		}
	}
	slices.Sort(names)
	return names
}

// subject returns "a is", "a and b are" or "3 members are".
func subject(names []string, one, several string) string {
	switch len(names) {
	case 1:
		return names[0] + one
	case 2:
		return names[0] + " and " + names[1] + several
	}
	return fmt.Sprint(len(names)) + " members" + several
}

func (v *view) address() string {
	for i := range v.members {
		if m := &v.members[i]; m.Self && len(m.Addresses) > 0 {
			return m.Addresses[0]
		}
	}
	return "no address"
}

// steps returns how to add the second member of a cluster.
func (v *view) steps() []Step {
	if _, all := v.count(); all != 1 || len(v.problems)+len(v.devices) > 0 {
		return []Step{}
	}
	next := nextName(v.node().Name)
	if slices.ContainsFunc(v.members, func(m gossip.Member) bool { return m.Self && m.Renewer }) {
		return []Step{{"Run this here, and the line that it prints on the next machine:", []string{"kith invite " + invitedName(next)}}}
	}
	return []Step{
		{
			"Create a certificate for the next node where ca.key is, and copy ca.pem, " + next + ".crt and " + next + ".key into the directory pki of its machine:",
			[]string{"kith certs node " + next + " --dir pki"},
		},
		{"Then start it there:", []string{"kith init --name " + next + " --seed " + v.address(), "kith up -c " + next + ".json"}},
	}
}

// invitedName returns name if an invitation may have it.
func invitedName(name string) string {
	if !joinrules.ValidName(name) {
		return "node-2"
	}
	return name
}

// nextName returns "fra-2" for "fra-1", "b" for "a", and "node-2" for other names, also for those that a shell
// would not take for one word.
func nextName(name string) string {
	if safetext.Quote(name) != name {
		return "node-2"
	}
	prefix := strings.TrimRight(name, "0123456789")
	if digits := name[len(prefix):]; digits != "" && len(digits) < 10 {
		n, _ := strconv.Atoi(digits) // only digits
		return fmt.Sprintf("%s%0*d", prefix, len(digits), n+1)
	}
	if len(name) == 1 && name >= "a" && name < "z" {
		return string(name[0] + 1)
	}
	return "node-2"
}
