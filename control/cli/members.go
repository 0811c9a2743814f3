package cli

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"kith/control/cli/internal/output"
	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/internal/safetext"
)

type membersCmd struct {
	Node  string   `arg:"" optional:"" complete:"member" help:"Show how the members that monitor this one see it: self, a name, an id or the beginning of an id."`
	Watch bool     `short:"w" help:"Show the list again after each change, until Ctrl-C. A terminal is refreshed every second."`
	Past  bool     `help:"List members that failed or left in the last 24 hours."`
	Light bool     `help:"Only list light members, with those that went offline in the last 24 hours."`
	State []string `enum:"alive,suspect,dead,left" help:"Only list members in these states (default: all). With dead and left, this includes those of --past." placeholder:"STATE,…"`
	Sort  string   `enum:"name,state,phi,rtt,cert" default:"name" help:"The column to sort by; members with problems come first." placeholder:"COLUMN"`
}

func (membersCmd) Help() string {
	return `
Lists the members of the cluster as the running node sees them. A star marks the node itself.

HEALTH is the worst problem that a member reports about itself, and KITH its version of Kith. Both are unknown
if the member's ports and other data leave no space to announce them. VERSION is the value of "version" in its
configuration. A narrow terminal omits columns, and -o wide shows all.

Each member is monitored by a few others, its observers. PHI is the time since its last heartbeat, divided by
the usual interval. If no heartbeat arrives for the time in LIMIT, its observers can vote that it has failed.
With a NODE, the command shows how each of its observers sees it; for a dead member, this includes the nodes
that voted against it.

A light member stays connected to one full member, its host. The list counts the light members of each host. If
there are more than 20, it shows their rows only with --light or --state. Light members have no observers, so
for such a NODE the command shows its host, and since when it is offline.

Example:

    kith members
    kith members b
    kith members --past
    kith members --light
    kith members --state dead,suspect
    kith members --watch --sort phi
    kith members -o json
`
}

func (c *membersCmd) Run(a *app, client *admin.Client) error {
	switch {
	case c.Node != "" && (c.Watch || c.Past):
		return exit.Errorf(exit.Usage, "kith members --help", "--watch and --past cannot be used with a NODE")
	case c.Past && c.Watch:
		return exit.Errorf(exit.Usage, "kith members --help", "--watch and --past cannot be used together")
	case c.Node != "":
		a.warnUnused("with a NODE", "state", "sort", "light")
		doc, err := admin.Query[admin.Observers](a.ctx, client, "observers", url.Values{"peer": {c.Node}})
		if err != nil {
			return err
		}
		return a.Print(doc, func() *output.Table { return observersTable(doc, time.Now()) })
	case c.Past:
		doc, err := pastMembers(a.ctx, client)
		if err != nil {
			return err
		}
		doc.Members = c.arrange(doc.Members)
		return a.Print(doc, func() *output.Table { return pastTable(doc.Members, time.Now()) })
	case c.Watch && a.Size == nil:
		return c.printChanges(a, client)
	}
	get := func(ctx context.Context) (admin.Members, error) {
		doc, err := client.Members(ctx)
		if err == nil {
			err = c.choose(ctx, client, &doc)
		}
		return doc, err
	}
	return show(a, watchFlag{c.Watch}, get, func(doc admin.Members) *output.Table {
		if !c.Light && len(c.State) == 0 {
			doc.Members = withoutFleet(doc.Members)
		}
		t := c.table(doc.Members)
		t.Spare = slices.DeleteFunc(t.Spare, func(column string) bool { return strings.EqualFold(column, c.Sort) })
		if len(c.State) == 0 {
			t.Notes = append(t.Notes, c.statusNotes(a, client, doc.Members)...)
		}
		return t
	})
}

func (c *membersCmd) table(members []admin.Member) *output.Table {
	if c.Light {
		return devicesTable(members, time.Now())
	}
	return membersTable(members)
}

// pastMembers returns the members that have failed or left, the latest first. For its grace period, the node
// still lists them among the current ones.
func pastMembers(ctx context.Context, client *admin.Client) (admin.Members, error) {
	current, err := client.Members(ctx)
	if err != nil {
		return current, err
	}
	past, err := client.Past(ctx)
	for _, m := range current.Members {
		moved := slices.ContainsFunc(past.Members, func(p admin.Member) bool { return p.ID == m.ID }) // between the two requests
		if !moved && (m.State == "dead" || m.State == "left") {
			past.Members = append(past.Members, m)
		}
	}
	slices.SortStableFunc(past.Members, func(a, b admin.Member) int { return b.Since.Compare(a.Since) })
	return past, err
}

// printChanges prints the list after each change.
func (c *membersCmd) printChanges(a *app, client *admin.Client) error {
	for doc, err := range admin.Follow[admin.Members](a.ctx, client, "GET", "members", url.Values{"watch": {"1"}}) {
		if err == nil {
			err = c.choose(a.ctx, client, &doc)
		}
		if err == nil {
			err = a.Update(doc, func() *output.Table { return c.table(doc.Members) })
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// choose applies the flags --light, --state and --sort. Dead members disappear from the list soon, so it adds them.
func (c *membersCmd) choose(ctx context.Context, client *admin.Client, doc *admin.Members) error {
	if c.Light || slices.Contains(c.State, "dead") || slices.Contains(c.State, "left") {
		past, err := client.Past(ctx)
		if err != nil {
			return err
		}
		doc.Members = append(doc.Members, past.Members...)
	}
	doc.Members = c.arrange(doc.Members)
	return nil
}

func (c *membersCmd) arrange(members []admin.Member) []admin.Member {
	if c.Light {
		members = slices.DeleteFunc(members, func(m admin.Member) bool { return !m.Light })
	}
	if len(c.State) > 0 {
		members = slices.DeleteFunc(members, func(m admin.Member) bool { return !slices.Contains(c.State, m.State) })
	}
	if compare := memberOrders[c.Sort]; compare != nil {
		slices.SortStableFunc(members, compare)
	}
	return members
}

// memberOrders are the values of --sort except name, by which nodes sort the list.
var memberOrders = map[string]func(a, b admin.Member) int{
	"state": func(a, b admin.Member) int {
		worst := []string{"dead", "suspect", "left", "alive"}
		return cmp.Compare(slices.Index(worst, a.State), slices.Index(worst, b.State))
	},
	"phi":  func(a, b admin.Member) int { return compareOptional(a.Phi, b.Phi, descending) },
	"rtt":  func(a, b admin.Member) int { return compareOptional(a.RTT, b.RTT, descending) },
	"cert": func(a, b admin.Member) int { return compareOptional(a.DaysLeft, b.DaysLeft, cmp.Compare) },
}

// statusNotes describes the nodes that the table may lack.
func (c *membersCmd) statusNotes(a *app, client *admin.Client, members []admin.Member) (notes []string) {
	status, err := client.Status(a.ctx)
	switch {
	case err != nil:
		return []string{"Light members and open networks are not counted: " + err.Error()}
	case status.Light && slices.ContainsFunc(members, func(m admin.Member) bool { return m.Self && m.Only != nil }):
		notes = append(notes, "This guest is a light member, so it sees only its host, the signers, the full members among its ports, and their relays")
	case status.Light:
		notes = append(notes, "This node is a light member, so it sees no other light member")
	case status.Fleet != nil && c.Light:
		notes = append(notes, "Light members: "+fleetText(status.Fleet))
	case status.Fleet != nil:
		notes = append(notes, "Light members: "+fleetText(status.Fleet)+"; kith members --light lists them")
	}
	if status.Open != nil {
		notes = append(notes, openNote(&status))
	}
	return notes
}

// openNote points to kith peers for a node that is also, or only, in an open network.
func openNote(status *admin.Status) string {
	if status.Network != admin.NetCluster {
		return "This node is not in a cluster. kith peers lists the peers in the open network"
	}
	return fmt.Sprintf("In the open network: %s of %d; kith peers lists them",
		plural(status.Open.Peers, "peer"), status.Open.MaxPeers)
}

var stateTones = map[string]output.Tone{
	"alive": output.Good, "suspect": output.Warn, "dead": output.Bad, "left": output.Faint,
}

func membersTable(members []admin.Member) *output.Table {
	t := &output.Table{Columns: slices.Concat(
		output.Columns("NODE", "ID", "GEN", "ADDRESS", "STATE", "PHI", "RTT", "CERT", "LIMIT", "CARRIER"),
		output.WideColumns("SURE", "MEAN", "VERSION", "ADDRESSES", "NETWORK", "WHOLE ID"),
		output.Columns("HEALTH", "KITH", "SERVICES"), // last, because scripts count the columns
	), Spare: []string{"GEN", "LIMIT", "PHI", "CARRIER", "ID", "CERT", "RTT", "KITH"}}
	for _, m := range members {
		t.Cells(
			output.Cell{Text: markSelf(m.Name, m.Self)},
			output.Cell{Text: shortID(m.ID)},
			output.Cell{Text: strconv.FormatUint(m.Generation, 10)},
			output.Cell{Text: cmp.Or(viaText(m.Relayed), m.Address, hostText(m.Attachment))},
			stateCell(&m),
			output.Cell{Text: optional(m.Phi, formatPhi)},
			output.Cell{Text: optional(m.RTT, formatMillis)},
			output.Cell{Text: optional(m.DaysLeft, formatDays)},
			output.Cell{Text: optional(m.Limit, formatSeconds)},
			output.Cell{Text: m.Carrier},
			output.Cell{Text: optional(m.Sure, formatSeconds)},
			output.Cell{Text: optional(m.Mean, formatSeconds)},
			output.Cell{Text: m.Version},
			output.Cell{Text: strings.Join(m.Addresses, ",")},
			output.Cell{Text: string(m.Network)},
			output.Cell{Text: m.ID},
			healthCell(&m),
			output.Cell{Text: cmp.Or(m.Kith, "unknown")},
			output.Cell{Text: servicesText(m.Ports)},
		)
	}
	addSPIFFEColumn(t, members, memberNames)
	t.Notes = membersNotes(members)
	return t
}

// servicesText has the names of the first ports, or their numbers.
func servicesText(ports []admin.OwnPort) string {
	const listed = 3
	var names []string
	for _, p := range ports[:min(len(ports), listed)] {
		names = append(names, cmp.Or(safetext.Line(p.Name, 64), strconv.Itoa(int(p.Number))))
	}
	if len(ports) > listed {
		names = append(names, fmt.Sprint("+", len(ports)-listed))
	}
	return strings.Join(names, ",")
}

func memberLabel(m *admin.Member) string { return admin.Label(m.Name, m.SPIFFEID, m.ID) }

func memberNames(m *admin.Member) (name, label string) { return m.Name, memberLabel(m) }

// memberArgument returns what selects a member in a command.
func memberArgument(m *admin.Member) string {
	if m.ProcessKey || memberLabel(m) != m.Name { // its name may be that of a replica or a successor, or it has none
		return m.ID
	}
	return m.Name
}

func markSelf(name string, self bool) string {
	if self {
		return name + " *"
	}
	return name
}

func formatPhi(phi float64) string { return fmt.Sprintf("%.1f", phi) }

func membersNotes(members []admin.Member) []string {
	if len(members) == 0 {
		return nil
	}
	counts := make(map[string]int)
	var reasons []string
	for _, m := range members {
		counts[m.State]++
		if len(m.Health) > 0 {
			reasons = append(reasons, m.Health[0].Title)
		}
		if text := noDirectText("", m.Relayed); text != "" && !m.Light {
			reasons = append(reasons, memberLabel(&m)+": "+text)
		}
		switch {
		case m.Why == "":
		case m.State == "alive" || m.State == "left" || m.Light:
			reasons = append(reasons, fmt.Sprintf("%s: %s", memberLabel(&m), m.Why))
		default:
			reasons = append(reasons, fmt.Sprintf("%s: %s.  Try: kith members %s", memberLabel(&m), m.Why, memberArgument(&m)))
		}
	}
	var states []string
	for _, state := range []string{"alive", "suspect", "dead", "left"} {
		if n := counts[state]; n > 0 {
			states = append(states, fmt.Sprintf("%d %s", n, state))
		}
	}
	summary := fmt.Sprintf("%s: %s.", plural(len(members), "member"), strings.Join(states, ", "))
	return append([]string{summary}, reasons...)
}

func pastTable(members []admin.Member, now time.Time) *output.Table {
	t := &output.Table{Columns: append(
		output.Columns("NODE", "ID", "GEN", "STATE", "FOR", "WHY"),
		output.WideColumns("ADDRESS", "WHOLE ID")...,
	), Spare: []string{"GEN", "ID"}}
	for _, m := range members {
		t.Cells(
			output.Cell{Text: m.Name},
			output.Cell{Text: shortID(m.ID)},
			output.Cell{Text: strconv.FormatUint(m.Generation, 10)},
			stateCell(&m),
			output.Cell{Text: formatAge(now.Sub(m.Since))},
			output.Cell{Text: m.Why},
			output.Cell{Text: m.Address},
			output.Cell{Text: m.ID},
		)
	}
	addSPIFFEColumn(t, members, memberNames)
	if len(members) == 0 {
		t.Notes = []string{"No other member has failed or left in the last 24 hours"}
	}
	return t
}

func observersTable(doc admin.Observers, now time.Time) *output.Table {
	if doc.Member != nil && doc.Member.Light {
		return memberStatusTable(doc.Member, now)
	}
	t := &output.Table{Columns: append(
		output.Columns("OBSERVER", "STATE", "PHI", "MEAN", "SEEN", "LOSS", "PROBES"),
		output.WideColumns("GEN", "WHOLE ID")...,
	), Spare: []string{"PROBES", "MEAN"}}
	for _, o := range doc.Observers {
		t.Cells(
			output.Cell{Text: markSelf(o.Name, o.Self)},
			observerState(o),
			output.Cell{Text: optional(o.Phi, formatPhi)},
			output.Cell{Text: optional(o.Mean, formatSeconds)},
			output.Cell{Text: optional(o.Seen, func(at time.Time) string { return formatAge(now.Sub(at)) })},
			output.Cell{Text: optional(o.Loss, func(f float64) string { return fmt.Sprintf("%.0f%%", 100*f) })},
			output.Cell{Text: optional(o.Phi, func(float64) string { return strconv.Itoa(o.Probes) })},
			output.Cell{Text: strconv.FormatUint(o.Generation, 10)},
			output.Cell{Text: o.ID},
		)
	}
	addSPIFFEColumn(t, doc.Observers, func(o *admin.Observer) (name, label string) { return o.Name, admin.Label(o.Name, o.SPIFFEID, o.ID) })
	t.Notes = observersNotes(doc)
	return t
}

func observerState(o admin.Observer) output.Cell {
	switch {
	case !o.Answered:
		return output.Cell{Text: "no answer", Tone: output.Warn}
	case o.State == "":
		return output.Cell{Text: "unknown", Tone: output.Warn}
	case o.Local:
		return output.Cell{Text: o.State + " here only", Tone: stateTones[o.State]}
	}
	return output.Cell{Text: o.State, Tone: stateTones[o.State]}
}

func observersNotes(doc admin.Observers) []string {
	var notes, silent []string
	if m := doc.Member; m != nil {
		text := fmt.Sprintf("%s (%s) is %s", memberLabel(m), shortID(m.ID), m.State)
		if m.Why != "" {
			text += ": " + m.Why
		}
		notes = append(notes, text)
	}
	for _, o := range doc.Observers {
		if !o.Answered {
			silent = append(silent, admin.Label(o.Name, o.SPIFFEID, o.ID))
		}
	}
	switch {
	case doc.AskedLight:
		notes = append(notes, "A light member cannot ask observers; run this command on a full member")
	case len(doc.Observers) == 0:
		notes = append(notes, "It has no observers, because there is no other member")
	case len(silent) > 0:
		notes = append(notes, fmt.Sprintf("%d of %s did not answer within 2s: %s",
			len(silent), plural(len(doc.Observers), "observer"), strings.Join(silent, ", ")))
	}
	return notes
}
