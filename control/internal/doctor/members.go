package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"kith/cluster"
	"kith/control/internal/admin"
	"kith/gossip"
	"kith/internal/access"
	"kith/internal/safetext"
)

// members returns what the members announce about themselves.
func members(status *cluster.Status) (all []admin.Check) {
	if len(status.Members) < 2 {
		return nil
	}
	for _, p := range status.MemberProblems() {
		if p.Kind == cluster.ProblemNoListener { // it is no proof
			all = append(all, ok("members", "warning: "+p.Title))
			continue
		}
		all = append(all, failedBy("members", &p))
	}
	return append(all, versions(status.Members))
}

// versions never fails, because different versions work together.
func versions(members []gossip.Member) admin.Check {
	const listed = 3
	byVersion := make(map[string][]string)
	for _, m := range members {
		if m.State == gossip.Alive || m.State == gossip.Suspect {
			byVersion[m.Kith] = append(byVersion[m.Kith], access.Label(m.Name, m.SPIFFEID, m.ID.Short()))
		}
	}
	var parts []string
	for _, version := range slices.Sorted(maps.Keys(byVersion)) {
		names := byVersion[version]
		text := cmp.Or(version, "unknown version and health") + " on " + strings.Join(names[:min(len(names), listed)], ", ")
		if len(names) > listed {
			text += fmt.Sprintf(" and %d more", len(names)-listed)
		}
		parts = append(parts, text)
	}
	return ok("versions", safetext.Line(strings.Join(parts, "; "), maxText))
}
