package cli

import (
	"context"
	"fmt"
	"slices"

	"kith/control/cli/internal/output"
	"kith/control/internal/admin"
)

type topicsCmd struct {
	Net netFlag `help:"The network: cluster or open (default: both)." placeholder:"NETWORK"`
	watchFlag
}

func (topicsCmd) Help() string {
	return `
Lists the topics that the node publishes or subscribes to. RATE is the number of messages per second.
SUBSCRIBERS are the other nodes that receive a topic from this one, and LOCAL the subscriptions of this node.
SLOWEST is the reader that is furthest behind, and by how many messages. LOST counts the messages that this
node's subscriptions are known to have missed, and the gaps that they form.

Example:

    kith topics
    kith topics --watch
    kith topics --net open -o json
`
}

func (c *topicsCmd) Run(a *app, client *admin.Client) error {
	get := func(ctx context.Context) (admin.Topics, error) { return client.Topics(ctx, c.Net.network()) }
	return show(a, c.watchFlag, get, topicsTable)
}

func topicsTable(doc admin.Topics) *output.Table {
	t := &output.Table{Columns: slices.Concat(
		output.Columns("TOPIC", "RATE", "PUBLISHED", "RECEIVED", "SUBSCRIBERS", "LOCAL", "SLOWEST", "LOST"),
		output.WideColumns("NETWORK", "BUFFERED"),
	)}
	t.Columns[8].Wide = !slices.ContainsFunc(doc.Topics, func(s admin.Topic) bool { return s.Network == admin.NetOpen })
	for _, s := range doc.Topics {
		slowest, lost := "-", "0"
		if s.Behind > 0 {
			slowest = fmt.Sprintf("%s, %d behind", s.Slowest, s.Behind)
		}
		if s.Gaps > 0 {
			lost = fmt.Sprintf("%d in %s", s.Lost, plural(int(s.Gaps), "gap"))
		}
		t.Row(s.Topic, fmt.Sprintf("%.1f/s", s.Rate), fmt.Sprint(s.Published), fmt.Sprint(s.Received), fmt.Sprint(s.Subscribers),
			fmt.Sprint(s.Subscriptions), slowest, lost, string(s.Network), formatBytes(s.Buffered))
	}
	if len(doc.Topics) == 0 {
		t.Notes = []string{"There are no topics. kith sub TOPIC subscribes to one, and kith pub TOPIC MESSAGE publishes"}
	}
	return t
}
