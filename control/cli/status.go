package cli

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"kith/control/cli/internal/output"
	"kith/control/internal/admin"
	"kith/internal/udpflow"
)

type statusCmd struct {
	Member string `arg:"" optional:"" complete:"member" help:"Show this member instead: a name, or an id or its beginning."`
	watchFlag
}

func (statusCmd) Help() string {
	return `
Shows the id, the addresses, the ports and the certificate of the running node, in all its networks. The last
lines list the problems of the node or its cluster, each with its start, its cause and what to do. The exit code
is 0 whenever the node answers. To test in a script whether the node is ready, use kith health.

With a MEMBER, it shows what that member has announced: its version of Kith, its ports and a summary of its
problems.

Example:

    kith status
    kith status db
    kith status --watch
    kith --node /run/user/1000/kith/Vmvoecs9.sock status -o yaml
`
}

// Run also shows a node that is just joining, unlike other commands.
func (c *statusCmd) Run(a *app) error {
	client, err := a.find()
	if err != nil {
		return err
	}
	defer client.Close()
	if c.Member != "" {
		return c.showMember(a, client)
	}
	return show(a, c.watchFlag, client.Status, func(s admin.Status) *output.Table { return statusTable(s, time.Now()) })
}

func statusTable(s admin.Status, now time.Time) *output.Table {
	t := new(output.Table)
	t.Row("node", s.Name)
	running := fmt.Sprintf("%s, process %d, kith %s", formatDuration(now.Sub(s.Started)), s.PID, s.Kith)
	if s.Network == admin.NetCluster {
		expires := s.Expires.Local().Format(time.DateTime)
		t.Row("id", s.ID+"/"+strconv.FormatUint(s.Generation, 10))
		t.Row("running", running)
		addAttachment(t, s.Attachment)
		if !s.Light {
			t.Row("listening", s.Listening)
			t.Row("advertised", joinOrNone(s.Advertised))
		}
		t.Row("seeds", joinOrNone(s.Seeds))
		t.Row("certificate", fmt.Sprintf("until %s (%s)", expires, optional(s.DaysLeft, formatDaysLeft)))
		addCAs(t, s)
		t.Row("members", fmt.Sprintf("%d, %d alive", s.Members, s.Alive))
		if s.Fleet != nil {
			t.Row("light members", fleetText(s.Fleet))
		}
		addFullGuests(t, s.FullGuests)
		addConnections(t, s.Connections)
	} else {
		t.Row("running", running)
	}
	addPorts(t, s, admin.NetCluster, "port")
	for _, f := range s.Forwards {
		t.Row("forward", f.Listen+" to "+f.To)
	}
	addUDP(t, s.UDP)
	addLostServices(t, s.LostServices, now)
	if o := s.Open; o != nil {
		t.Row("open id", o.ID)
		t.Row("open enode", o.Enode)
		t.Row("open name", o.Name)
		t.Row("open listening", cmp.Or(o.Listening, "no"))
		t.Row("open protocols", joinOrNone(o.Protocols))
		t.Row("open peers", fmt.Sprintf("%d of %d", o.Peers, o.MaxPeers))
		addMesh(t, o.MeshStatus)
		addPorts(t, s, admin.NetOpen, "open port")
	}
	t.Row("admin", s.Admin)
	for _, e := range s.Expiring {
		t.Cells(output.Cell{Text: "expires"}, output.Cell{Text: e.Text, Tone: output.Warn})
	}
	if s.Alarm != "" {
		t.Cells(output.Cell{Text: "alarm"}, output.Cell{Text: s.Alarm, Tone: output.Bad})
	}
	for _, problem := range s.Problems {
		t.Cells(output.Cell{Text: "problem"}, output.Cell{Text: problem, Tone: output.Bad})
	}
	for _, p := range slices.Concat(s.Health, s.MemberProblems) {
		addProblem(t, &p, now)
	}
	return t
}

func addUDP(t *output.Table, all []udpflow.Stats) {
	for _, u := range all {
		end, receivers := "forward on", "clients"
		if u.Port != 0 {
			end, receivers = fmt.Sprintf("port %d to", u.Port), "the service"
		}
		t.Row("udp", fmt.Sprintf("%s %s: %s, %d delivered to %s", end, u.Address, plural(u.Flows, "flow"), u.Delivered, receivers))
		for _, cause := range slices.Sorted(maps.Keys(u.Dropped)) {
			if n := u.Dropped[cause]; n > 0 {
				t.Row("  dropped", fmt.Sprintf("%d %s", n, cause))
			}
		}
	}
}

// addLostServices lists the latest, so that many short jobs do not bury the rest.
func addLostServices(t *output.Table, lost []admin.LostService, now time.Time) {
	const listed = 10
	lost = slices.SortedStableFunc(slices.Values(lost), func(a, b admin.LostService) int { return b.Since.Compare(a.Since) })
	for _, s := range lost[:min(len(lost), listed)] {
		t.Row("no provider", fmt.Sprintf("%q since %s, last on %s", "@"+s.Name, sinceText(s.Since, now), s.Member))
	}
	if len(lost) > listed {
		t.Row("no provider", fmt.Sprintf("%d more, which -o json lists", len(lost)-listed))
	}
}

func addMesh(t *output.Table, m admin.MeshStatus) {
	for _, r := range m.Relays {
		state := output.Cell{Text: r.String()}
		if !r.Connected {
			state.Tone = output.Warn
		}
		t.Cells(output.Cell{Text: "open relay"}, state)
	}
	if m.SwarmPeers != nil {
		t.Row("open swarm", plural(*m.SwarmPeers, "peer"))
	}
	if r := m.Relaying; r != nil {
		t.Row("open relaying", fmt.Sprintf("%s now, %d bytes since the start", plural(r.Circuits, "circuit"), r.Bytes))
		t.Row("open limited", fmt.Sprintf("rejected sessions %d, rejected circuits %d, delayed bytes %d", r.RejectedSessions, r.RejectedCircuits, r.DelayedBytes))
	}
}

func problemTone(p *admin.Problem) output.Tone {
	if p.Severity == "warning" {
		return output.Warn
	}
	return output.Bad
}

func sinceText(since, now time.Time) string {
	return fmt.Sprintf("%s, %s ago", since.Local().Format(time.DateTime), formatDuration(max(now.Sub(since), 0)))
}

func addProblem(t *output.Table, p *admin.Problem, now time.Time) {
	t.Cells(output.Cell{Text: "problem"}, output.Cell{Text: p.Title, Tone: problemTone(p)})
	t.Row("  since", sinceText(p.Since, now))
	t.Row("  why", p.Why)
	for _, a := range p.Do {
		command := a.Command
		if a.Where != "" {
			command += "  (" + a.Where + ")"
		}
		t.Row("  do", command)
	}
}

// addConnections adds a row only if a connection has been interrupted.
func addConnections(t *output.Table, c *admin.Connections) {
	if c == nil || *c == (admin.Connections{}) {
		return
	}
	counts := output.Cell{Text: fmt.Sprintf("%d waiting, %d resumed", c.Waiting, c.Resumed)}
	if c.Waiting > 0 {
		counts.Tone = output.Warn
	}
	t.Cells(output.Cell{Text: "connections"}, counts)
}

func addCAs(t *output.Table, s admin.Status) {
	if s.Issuer != "" {
		t.Row("issuer", s.Issuer)
	}
	for _, ca := range s.Trusts {
		t.Row("trusts", ca.Name+", until "+ca.Expires.Local().Format(time.DateOnly))
	}
	t.Field("serial", s.Serial)
	t.Field("spiffe", s.SPIFFEID)
}

func addPorts(t *output.Table, s admin.Status, net admin.Network, label string) {
	for _, p := range s.Ports {
		if p.Network == net {
			t.Row(label, fmt.Sprintf("%d %q mode=%s", p.Number, p.Name, p.Mode))
			addPortHealth(t, p.Health)
		}
	}
}

func addPortHealth(t *output.Table, health string) {
	if cell, ok := portHealthCells[health]; ok {
		t.Cells(output.Cell{Text: "  health"}, cell)
	}
}
