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
	"kith/internal/safetext"
)

type peersCmd struct {
	Net  netFlag `help:"The network: cluster or open (default: both)." placeholder:"NETWORK"`
	Sort string  `enum:"name,rtt,for,in,out" default:"name" help:"The column to sort by; the highest value comes first." placeholder:"COLUMN"`
	watchFlag
}

func (peersCmd) Help() string {
	return `
Lists the nodes to which the running node has a connection now. Members of a cluster only connect when
they have something to send, so not every member is a peer. ADDRESS and CARRIER show the path: directly
over TCP or QUIC, or through a relay. "not secret" marks an RLPx session that an eavesdropper can read.

Example:

    kith peers
    kith peers --net open -o json
    kith peers --watch --sort rtt
`
}

func (c *peersCmd) Run(a *app, client *admin.Client) error {
	get := func(ctx context.Context) (admin.Peers, error) {
		doc, err := admin.Query[admin.Peers](ctx, client, "peers", url.Values{"net": {string(c.Net)}})
		if compare := peerOrders[c.Sort]; compare != nil {
			slices.SortStableFunc(doc.Peers, compare)
		}
		return doc, err
	}
	return show(a, c.watchFlag, get, func(doc admin.Peers) *output.Table { return peersTable(doc.Peers, time.Now()) })
}

// peerOrders are the values of --sort except name, by which nodes sort the list.
var peerOrders = map[string]func(a, b admin.Peer) int{
	"rtt": func(a, b admin.Peer) int { return compareOptional(a.RTT, b.RTT, descending) },
	"for": func(a, b admin.Peer) int { return a.Since.Compare(b.Since) },
	"in":  func(a, b admin.Peer) int { return cmp.Compare(b.BytesIn, a.BytesIn) },
	"out": func(a, b admin.Peer) int { return cmp.Compare(b.BytesOut, a.BytesOut) },
}

// Limits for texts that peers choose, in characters.
const (
	maxName   = 32
	maxCaps   = 200
	maxReason = 200
)

func peersTable(peers []admin.Peer, now time.Time) *output.Table {
	t := &output.Table{Columns: append(
		output.Columns("NETWORK", "NAME", "ID", "ADDRESS", "DIALLED", "PROTOCOLS", "RTT", "FOR", "CARRIER"),
		output.WideColumns("CAPABILITIES", "IN", "OUT", "KEPT", "WHOLE ID", "ENODE")...,
	), Spare: []string{"ID", "DIALLED", "PROTOCOLS", "NETWORK", "CARRIER"}}
	counts := make(map[admin.Network]int)
	for _, p := range peers {
		counts[p.Network]++
		dialled := "by us"
		if p.Inbound {
			dialled = "by them"
		}
		t.Row(
			string(p.Network),
			safetext.Line(p.Name, maxName),
			shortPeerID(p.Network, p.ID),
			cmp.Or(viaText(p.Relayed), p.Address),
			dialled,
			safetext.Line(strings.Join(p.Protocols, ","), maxCaps),
			optional(p.RTT, formatMillis),
			formatDuration(now.Sub(p.Since)),
			carrierText(p),
			safetext.Line(strings.Join(p.Capabilities, ","), maxCaps),
			strconv.FormatUint(p.BytesIn, 10),
			strconv.FormatUint(p.BytesOut, 10),
			keptText(p),
			p.ID,
			p.Enode,
		)
	}
	addSPIFFEColumn(t, peers, func(p *admin.Peer) (name, label string) { return p.Name, admin.Label(p.Name, p.SPIFFEID, p.ID) })
	summary := plural(len(peers), "peer")
	var parts []string
	if n := counts[admin.NetCluster]; n > 0 {
		parts = append(parts, fmt.Sprintf("%d in the cluster", n))
	}
	if n := counts[admin.NetOpen]; n > 0 {
		parts = append(parts, fmt.Sprintf("%d in the open network", n))
	}
	if len(parts) > 0 {
		summary += ": " + strings.Join(parts, ", ")
	}
	t.Notes = []string{summary + "."}
	if slices.ContainsFunc(peers, isNotSecret) {
		t.Spare = slices.DeleteFunc(t.Spare, func(column string) bool { return column == "CARRIER" })
	}
	for _, p := range peers {
		if text := noDirectText("", p.Relayed); text != "" {
			t.Notes = append(t.Notes, admin.Label(safetext.Line(p.Name, maxName), p.SPIFFEID, p.ID)+": "+text)
		}
	}
	return t
}

func isNotSecret(p admin.Peer) bool { return !p.Secret }

func carrierText(p admin.Peer) string {
	if isNotSecret(p) {
		return p.Carrier + " (not secret)"
	}
	return p.Carrier
}

// viaText names the member through which a session runs. It is empty for a direct session.
func viaText(r admin.Relayed) string {
	if r.Relay == "" {
		return ""
	}
	return "via " + safetext.Line(r.Relay, maxName)
}

// noDirectText says after prefix why a relayed session is not direct. It is empty if that is not known.
func noDirectText(prefix string, r admin.Relayed) string {
	if r.NoDirect == "" {
		return ""
	}
	return prefix + "no direct path: " + safetext.Line(r.NoDirect, maxReason)
}

func keptText(p admin.Peer) string {
	var words []string
	if p.Static {
		words = append(words, "static")
	}
	if p.Trusted {
		words = append(words, "trusted")
	}
	return strings.Join(words, ",")
}
