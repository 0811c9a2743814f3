package config

import (
	"fmt"
	"slices"
	"strings"

	"kith/internal/httpproxy"
	"kith/node"
)

const (
	// meshOrigin is the origin of the values of applyMeshDefaults.
	meshOrigin = "default with relays"
	// maxRelays is the limit of package mesh, which a cluster does not link.
	maxRelays = 64
)

// meshKeys are the keys of the section "open" that describe a mesh.Network.
var meshKeys = []Key{
	{
		Name: "open.relays", Type: "list of texts", Default: "[]", Empty: "none",
		Meaning: "the relays through which nodes behind routers reach each other by their ids, the same on all nodes; sessions then use TLS instead of RLPx",
		rule:    "must be a list of at most 64 lines that kith relay has printed, each enode://<128 hex digits>@host:port",
		each:    (*reader).relays,
	},
	{
		Name: "open.swarm", Type: "text", Default: `""`, Empty: "none",
		Meaning: "a name; the relays introduce the nodes with the same one, which stay connected and so can share topics",
		rule:    "must be a text",
		at:      func(c *Config) any { return &c.Open.Swarm },
		clean:   func(s string) (string, error) { return s, nil },
	},
	{
		Name: "open.http_proxy", Type: "text", Default: `""`, Empty: "nodes are dialled directly, whatever http_proxy and the environment say",
		Meaning: "like http_proxy, for the dials of relays and peers; needs relays or relay, and excludes rlpx",
		rule:    httpproxy.Rule,
		at:      func(c *Config) any { return &c.Open.HTTPProxy }, clean: httpProxy,
	},
	{
		Name: "open.rlpx", Type: "boolean", Default: "false",
		Meaning: "whether a node with relays or relay also uses RLPx, for go-ethereum and nodes without these keys; it then dials enode URLs with RLPx",
		rule:    booleanRule,
		at:      func(c *Config) any { return &c.Open.RLPx },
	},
	{
		Name: "open.relay", Type: "boolean", Default: "false",
		Meaning: "whether this node is a relay for any node that knows its enode URL; it cannot read what they send, and uses TLS instead of RLPx",
		rule:    booleanRule,
		at:      func(c *Config) any { return &c.Open.Relay },
	},
	{
		Name: "open.relay_sessions", Type: "whole number", Default: "0", Max: 100_000, Zero: "64, but at most half of max_peers",
		Meaning: "how many nodes of one IPv4 address or IPv6 /64 may connect to this relay",
		at:      func(c *Config) any { return &c.Open.RelaySessions },
	},
	{
		Name: "open.relay_circuits", Type: "whole number", Default: "0", Max: 100_000, Zero: "64, but at most half of relay_all_circuits",
		Meaning: "how many sessions the nodes of one address may open through this relay",
		at:      func(c *Config) any { return &c.Open.RelayCircuits },
	},
	{
		Name: "open.relay_rate", Type: "whole number", Default: "1000000", Min: 1000, Max: 2_000_000_000,
		Meaning: "the bytes per second that the nodes of one address may send through this relay; further data is delayed",
		at:      func(c *Config) any { return &c.Open.RelayRate },
	},
	{
		Name: "open.relay_all_circuits", Type: "whole number", Default: "2048", Min: 1, Max: 100_000,
		Meaning: "like relay_circuits, for all addresses together",
		at:      func(c *Config) any { return &c.Open.RelayTotalCircuits },
	},
	{
		Name: "open.relay_all_rate", Type: "whole number", Default: "10000000", Min: 1000, Max: 2_000_000_000,
		Meaning: "like relay_rate, for all addresses together",
		at:      func(c *Config) any { return &c.Open.RelayTotalRate },
	},
}

func (r *reader) relays(entries []field) {
	o := r.config.Open
	if len(entries) > maxRelays {
		r.reject(entries[maxRelays], fmt.Sprintf("exceeds the limit of %d relays", maxRelays))
		return
	}
	for _, e := range entries {
		for _, n := range r.nodes([]field{e}, toDial) {
			if slices.ContainsFunc(o.Relays, func(other *node.Node) bool { return other.ID == n.ID }) {
				r.reject(e, "is listed twice; for a relay with several addresses, use a host name")
			}
			o.Relays = append(o.Relays, n)
		}
	}
}

// checkMesh checks the rules between meshKeys and the other keys, if all are valid by themselves.
func (r *reader) checkMesh() {
	o := r.config.Open
	if o == nil || len(r.problems) > 0 {
		return
	}
	hasMesh := o.Relay || len(o.Relays) > 0
	for _, f := range r.config.fields {
		switch {
		case value(f.raw).null() || string(f.raw) == lookup(f.key).Default: // a default breaks no rule
		case f.key == "open.swarm" && !hasMesh:
			r.reject(f, "needs open.relays, which introduce the nodes; kith relay runs one")
		case f.key == "open.web_proxies" && len(o.WebProxies) > 0 && (!hasMesh || o.ListenAddr == ""):
			r.reject(f, "needs open.listen, and open.relay or open.relays, because RLPx passes no web server")
		case f.key == "bbr" && r.config.BBR && !r.config.InCluster() && !hasMesh:
			r.reject(f, "needs a cluster, open.relays or open.relay, because RLPx keeps the system's congestion control")
		case f.key == "open.http_proxy" && (!hasMesh || o.RLPx):
			r.reject(f, "needs open.relays or open.relay, without open.rlpx, because RLPx would bypass the proxy")
		case f.key == "open.max_peers" && o.Swarm != "" && o.MaxPeers < 2:
			r.reject(f, "must be at least 2 with open.swarm")
		case f.key == "open.net_restrict" && hasMesh && len(o.NetRestrict) > 0:
			r.reject(f, "cannot be used with open.relays or open.relay, because relayed nodes have no address; open.admit selects nodes by their ids")
		case f.key == "open.relay" && o.ListenAddr == "":
			r.reject(f, "needs an address in open.listen")
		case f.key == "open.relay" && o.KeyFile == "":
			r.warn(f, "without open.key_file the relay has another URL after each start, and its nodes lose it")
		case strings.HasPrefix(f.key, "open.relay_") && !o.Relay:
			r.warn(f, "has no effect without open.relay")
		}
	}
	if hasMesh {
		r.applyMeshDefaults()
	}
}

// applyMeshDefaults gives a relay room for its nodes. It turns off a discovery that has nowhere to start, and that no
// node could find either, because QUIC has taken its port.
func (r *reader) applyMeshDefaults() {
	o := r.config.Open
	if o.Relay {
		r.setMeshDefault("open.max_peers", "4096")
	}
	if len(o.BootNodes) == 0 && o.NodesFile == "" {
		r.setMeshDefault("open.discover", "[]")
	}
}

func (r *reader) setMeshDefault(key, text string) {
	f := field{origin: meshOrigin, key: key, raw: []byte(text)}
	if r.config.setDefault(f) {
		r.value(lookup(key), f)
	}
}
