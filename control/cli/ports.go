package cli

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"kith/cluster"
	"kith/control/cli/internal/output"
	"kith/control/internal/admin"
)

type portsCmd struct {
	Peer string  `arg:"" optional:"" complete:"member" help:"Only list the ports of this node: self, a name, or an id or its beginning."`
	Net  netFlag `help:"The network: cluster or open (default: both)." placeholder:"NETWORK"`
	Sort string  `enum:"node,port,name,calls" default:"node" help:"The column to sort by; for calls, the highest number comes first." placeholder:"COLUMN"`
	watchFlag
}

func (portsCmd) Help() string {
	return `
Lists the ports that members of the cluster serve. In the open network it only lists those of the running node,
because peers do not announce theirs. CALLS counts the calls to @NAME, such as kith call @orders, that this node
has sent to each port. CALLERS are the members that call this node's own ports most, with the number of their
calls. With -o json, up to 20 are listed. BUSY and TIMEOUTS appear if its own ports have rejected calls as busy,
or have not answered them in time. HEALTH appears if a port is failing, or if its node has not yet connected to
the exposed service; kith doctor on that node tries the service. With the argument self, ALLOW shows who may
call each port, and the node's access rules follow the table.

Example:

    kith ports
    kith ports b -o json
    kith ports self --net open
    kith ports --watch --sort calls
`
}

func (c *portsCmd) Run(a *app, client *admin.Client) error {
	get := func(ctx context.Context) (admin.Ports, error) {
		doc, err := client.Ports(ctx, c.Net.network(), c.Peer)
		if compare := portOrders[c.Sort]; compare != nil {
			slices.SortStableFunc(doc.Ports, compare)
		}
		return doc, err
	}
	return show(a, c.watchFlag, get, func(doc admin.Ports) *output.Table {
		t := withHealth(withRules(portsTable(doc.Ports), doc), doc.Ports)
		addSPIFFEColumn(t, doc.Ports, func(p *admin.Port) (name, label string) { return p.Node, admin.Label(p.Node, p.SPIFFEID, p.ID) })
		return t
	})
}

// portOrders are the values of --sort except node, by which nodes sort the list.
var portOrders = map[string]func(a, b admin.Port) int{
	"port":  func(a, b admin.Port) int { return cmp.Compare(a.Number, b.Number) },
	"name":  func(a, b admin.Port) int { return cmp.Compare(a.Name, b.Name) },
	"calls": func(a, b admin.Port) int { return cmp.Compare(b.Calls, a.Calls) },
}

// callersText names the first three callers.
func callersText(callers []admin.Caller) string {
	var names []string
	for _, c := range callers[:min(3, len(callers))] {
		names = append(names, admin.Label(c.Name, c.SPIFFEID, c.ID)+" "+strconv.FormatUint(c.Calls, 10))
	}
	if more := len(callers) - len(names); more > 0 {
		names = append(names, "and "+strconv.Itoa(more)+" more")
	}
	return strings.Join(names, ", ")
}

// countText leaves out 0, because the counters of other nodes are not known.
func countText(n uint64) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatUint(n, 10)
}

func portsTable(ports []admin.Port) *output.Table {
	t := &output.Table{Columns: output.Columns("NODE", "PORT", "NAME", "MODE", "NETWORK", "WHOLE ID", "CALLS", "CALLERS")}
	t.Columns[4].Wide = !slices.ContainsFunc(ports, func(p admin.Port) bool { return p.Network == admin.NetOpen })
	t.Columns[5].Wide = true
	t.Columns[6].Wide = !slices.ContainsFunc(ports, func(p admin.Port) bool { return p.Calls > 0 })
	t.Columns[7].Wide = !slices.ContainsFunc(ports, func(p admin.Port) bool { return len(p.Callers) > 0 })
	overloaded := slices.ContainsFunc(ports, func(p admin.Port) bool { return p.Busy+p.Timeouts > 0 })
	if overloaded {
		t.Columns = append(t.Columns, output.Columns("BUSY", "TIMEOUTS")...)
	}
	for _, p := range ports {
		row := []string{p.Node, strconv.Itoa(int(p.Number)), p.Name, p.Mode, string(p.Network), p.ID, strconv.FormatUint(p.Calls, 10), callersText(p.Callers)}
		if overloaded {
			row = append(row, countText(p.Busy), countText(p.Timeouts))
		}
		t.Row(row...)
	}
	if len(ports) == 0 {
		t.Notes = []string{"There are no ports. kith serve PORT -- PROGRAM serves one"}
	}
	return t
}

// withRules adds the column ALLOW and a note for each rule, if the node has any.
func withRules(t *output.Table, doc admin.Ports) *output.Table {
	if len(doc.Rules) == 0 {
		return t
	}
	lists := make(map[uint16][]string)
	for _, r := range doc.Rules {
		names := cmp.Or(printable(strings.Join(r.Names, ", ")), "no member")
		t.Notes = append(t.Notes, printable(r.Key)+": "+names)
		for _, number := range r.Ports {
			lists[number] = append(lists[number], names)
		}
	}
	t.Columns = append(t.Columns, output.Column{Name: "ALLOW"})
	for i, p := range doc.Ports {
		allow := "*"
		if all := lists[p.Number]; p.Network == admin.NetCluster && len(all) > 0 {
			allow = strings.Join(all, " & ")
		}
		t.Rows[i] = append(t.Rows[i], output.Cell{Text: allow})
	}
	return t
}

var portHealthCells = map[string]output.Cell{
	string(cluster.PortUntried):    {Text: "not yet tried", Tone: output.Faint},
	string(cluster.PortNoListener): {Text: "no listener seen", Tone: output.Warn},
	string(cluster.PortDegraded):   {Text: "degraded", Tone: output.Warn},
	string(cluster.PortFailing):    {Text: "failing", Tone: output.Bad},
}

// withHealth adds the column HEALTH, unless all ports are healthy.
func withHealth(t *output.Table, ports []admin.Port) *output.Table {
	if !slices.ContainsFunc(ports, func(p admin.Port) bool { return p.Health != "" }) {
		return t
	}
	t.Columns = append(t.Columns, output.Column{Name: "HEALTH"})
	for i, p := range ports {
		t.Rows[i] = append(t.Rows[i], portHealthCells[p.Health])
	}
	return t
}
