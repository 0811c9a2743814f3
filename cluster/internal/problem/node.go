package problem

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"kith/gossip"
	"kith/internal/safetext"
)

func ownName(v *View) string { return cmp.Or(safetext.Line(v.Name, maxName), "this node") }

// node returns the problems of this node itself.
func (t *Tracker) node(v *View) (all []*Problem) {
	if v.JoinErr != nil {
		all = append(all, t.notJoined(v))
	}
	if p := t.certificate(v); p != nil {
		all = append(all, p)
	}
	all = append(all, t.authorities(v)...)
	all = append(all, t.credentials(v)...)
	// Other causes, such as a revoked certificate, have problems of their own.
	if err, ok := errors.AsType[*gossip.LimitError](cmp.Or(v.PortsErr, v.Cluster.Unpublished)); ok {
		all = t.warn(all, v, Limit, "other members have an outdated record of this node", sentence(err.Error())+
			" They keep its earlier ports, addresses or certificates until the new ones fit.")
	}
	if len(v.Unapplied) > 0 {
		all = t.warn(all, v, Config, "settings without an effect: "+safetext.Line(strings.Join(v.Unapplied, ", "), maxText),
			"The program has created this node with Config.Node, which cannot apply them. Remove them, or run the node with daemon.Run.")
	}
	for _, n := range v.Notices {
		all = t.warn(all, v, Config, n.Title, n.Why, Action{Command: n.Command})
	}
	for _, d := range v.Drifts {
		all = t.warn(all, v, Rules, d.Title, d.Why, Action{Command: "kith ports self"})
	}
	if since := t.unreachableSince(v); v.Now.Sub(since) >= relayTime {
		all = append(all, &Problem{
			Kind: Unreachable, Severity: Warning, Since: since, Title: "other members cannot reach " + ownName(v),
			Why: "They cannot dial this node, and it has found no member that relays. Open its port in the router or firewall, or let one " +
				"member that all can dial relay.",
			Do: []Action{{Command: "kith devp2p nat status"}},
		})
	}
	return all
}

// sentence returns an error as a sentence.
func sentence(text string) string {
	return strings.TrimSuffix(safetext.Line(text, maxText), ".") + "."
}

// relayTime is how long a node may need to find a relay.
const relayTime = 10 * time.Second

// unreachableSince returns the current time if other members can reach this node. A single other member has
// a session with it.
func (t *Tracker) unreachableSince(v *View) time.Time {
	if !v.Unreachable || v.Cluster.Alive <= 2 {
		return v.Now
	}
	return t.since("unreachable", v.Now)
}
