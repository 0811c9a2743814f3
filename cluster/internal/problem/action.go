package problem

import (
	"fmt"
	"net/netip"
	"strings"

	"kith/gossip"
	"kith/internal/access"
	"kith/internal/safetext"
	"kith/node"
)

// An Action is a command for an operator, and where to run it, such as {"kith status", "on
// ams-2, 10.0.0.2"}. Where is empty for the machine of this node.
type Action struct {
	Command string `json:"command"`
	Where   string `json:"where,omitempty"`
}

// ifService qualifies the commands of systemd, because a node may also be part of any program.
const ifService = ", if it runs as the system service"

func readLog(where string) Action { return Action{"journalctl -u kith -n 50", where + ifService} }

const (
	maxName = 64  // characters of a member's name
	maxText = 300 // characters of an error
)

func nameOf(m *gossip.Member) string { return access.Label(m.Name, m.SPIFFEID, m.ID.Short()) }

// whichReplicas returns the addresses of the first members with a process key, for the end of a title, because their
// names may be shared.
func whichReplicas(members []*gossip.Member) string {
	var list []string
	for _, m := range members[:min(len(members), listed)] {
		if m.ProcessKey && len(m.Addresses) > 0 {
			list = append(list, safetext.Line(m.Addresses[0], maxName))
		}
	}
	if list == nil {
		return ""
	}
	return " (at " + strings.Join(list, ", ") + ")"
}

// listed is how many members of a problem are named.
const listed = 3

// names joins the names of the first members, and counts the others.
func names(members []*gossip.Member) string {
	var list []string
	for _, m := range members[:min(len(members), listed)] {
		list = append(list, nameOf(m))
	}
	if rest := len(members) - listed; rest > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(list, ", "), rest)
	}
	if last := len(list) - 1; last > 0 {
		return strings.Join(list[:last], ", ") + " and " + list[last]
	}
	return strings.Join(list, "")
}

func refs(members []*gossip.Member) []node.Ref {
	list := make([]node.Ref, len(members))
	for i, m := range members {
		list[i] = m.Ref()
	}
	return list
}

// addressOf returns the IP address of a member if others can use it, or "".
func addressOf(m *gossip.Member) string {
	for _, a := range m.Addresses {
		if at, err := netip.ParseAddrPort(a); err == nil && at.Addr().Zone() == "" && !at.Addr().IsUnspecified() && !at.Addr().IsLoopback() {
			return at.Addr().Unmap().String()
		}
	}
	return ""
}

// on says where a member runs, for Action.Where.
func on(m *gossip.Member) string {
	if a := addressOf(m); a != "" {
		return "on " + nameOf(m) + ", " + a
	}
	return "on " + nameOf(m)
}

// statusOf names the node, because its machine may run several.
func statusOf(m *gossip.Member) Action {
	return Action{"kith --node " + argument(m) + " status", on(m)}
}

// argument returns the name of a member for a command, or its id if a shell could understand the name as
// anything but one plain word. Members announce any name, and operators copy the command.
func argument(m *gossip.Member) string {
	plain := func(r rune) bool {
		return (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z') || (r >= '0' && r <= '9') || r == '-' || r == '_' || r == '.'
	}
	unsafe := strings.IndexFunc(m.Name, func(r rune) bool { return !plain(r) }) >= 0
	switch {
	case m.Name == "" || m.Name[0] == '-' || unsafe || len(m.Name) > maxName:
		return m.ID.String()
	case m.ProcessKey || nameOf(m) != m.Name:
		return m.ID.String() // the name may lead to a replica, or is not in its certificate
	}
	return m.Name
}
