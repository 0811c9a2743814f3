//go:build !nosecp256k1

package config_test

import (
	"fmt"
	"strings"
	"testing"
)

// withRelay returns a section "open" in which RELAY is a node.
func withRelay(keys string) string {
	const relay = `"enode://79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798` +
		`483ada7726a3c4655da4fbfc0e1108a8fd17b448a68554199c47d08ffb10d4b8@127.0.0.1:1"`
	return `{"open": {` + strings.ReplaceAll(keys, "RELAY", relay) + `}}`
}

func TestMesh_Defaults(t *testing.T) {
	for keys, want := range map[string]string{
		`"relays": [], "relay": false, "swarm": ""`:           "50 [v4 v5]",
		`"relays": [RELAY]`:                                   "50 []",
		`"relays": [RELAY], "boot_nodes": [RELAY]`:            "50 [v4 v5]",
		`"relay": true, "max_peers": null`:                    "4096 []",
		`"relay": true, "max_peers": 50, "discover": ["lan"]`: "50 [lan]",
	} {
		c := mustRead(t, withRelay(keys))
		if got := fmt.Sprint(c.Open.MaxPeers, c.Open.Discover); got != want || c.Text("open.max_peers") != fmt.Sprint(c.Open.MaxPeers) {
			t.Errorf("%s: max_peers and discover = %s, shown as %s; want %s", keys, got, c.Text("open.max_peers"), want)
		}
	}
}

func TestMesh_Problems(t *testing.T) {
	for keys, want := range map[string]string{
		`"swarm": "x"`:             "needs open.relays",
		`"relays": [RELAY, RELAY]`: "is listed twice",
		`"relays": [` + strings.Repeat("RELAY,", 64) + `RELAY]`: "limit of 64",
		`"relays": ["example.org:1"]`:                           "must start with enode://",
		`"relays": [RELAY], "net_restrict": ["10.0.0.0/8"]`:     "relayed nodes have no address",
		`"relays": [RELAY], "swarm": "x", "max_peers": 1`:       "at least 2",
		`"relay": true, "listen": ""`:                           "needs an address",
		`"admit": null`:                                         "omit the key to admit all nodes",
		`"admit": []`:                                           "omit the key to admit all nodes",
		`"admit": ["3f9a01c2"]`:                                 "entry 1 is not a whole id",
		`"admit": ["*"]`:                                        "entry 1 is not a whole id",
		`"relay": "true"`:                                       "without quotes",
		`"relay": true, "relay_rate": 0`:                        "from 1000 to 2000000000",
		`"advertise": "0.0.0.0:30303"`:                          "open.advertise",
	} {
		if _, err := read(withRelay(keys)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: the error is %v, want %q", keys, err, want)
		}
	}
}

func TestOpen_ListsTakeEnodeURLs(t *testing.T) {
	open := mustRead(t, withRelay(`"static_nodes": [RELAY], "admit": [RELAY], "allow_topics": {"t": {"publish": [RELAY]}}`)).Open
	want := open.StaticNodes[0].ID
	if len(open.Admit) != 1 || open.Admit[0] != want {
		t.Errorf("Admit = %v, want %v", open.Admit, want)
	}
	if got := open.AllowTopics["t"].Publish; len(got) != 1 || got[0] != want.Hex() {
		t.Errorf("the publishers are %q, want %s", got, want.Hex())
	}
}

func TestMesh_Warnings(t *testing.T) {
	for keys, want := range map[string]string{
		`"relay": true`:      "another URL after each start",
		`"relay_rate": 5000`: "has no effect without open.relay",
		`"relay": true, "key_file": "k", "relay_rate": 5000`: "[]",
	} {
		if got := fmt.Sprint(mustRead(t, withRelay(keys)).Warnings); !strings.Contains(got, want) {
			t.Errorf("%s: the warnings are %s, want %q", keys, got, want)
		}
	}
}

func TestFromLayers_WarnsOfPunctuationAfterURL(t *testing.T) {
	const member = `{"ca_cert_file": "ca", "cert_file": "c", "key_file": "k", `
	for _, pattern := range []string{
		member + `"seed_host": "URL"}`, member + `"seeds": ["URL"]}`, member + `"advertise": "URL"}`,
		withRelay(`"relay": true, "advertise": "URL"`),
		strings.Replace(withRelay(`"relays": [RELAY]`), `"]`, `?web=URL"]`, 1),
	} {
		for path, want := range map[string]bool{"/kith.": true, "/kith)": true, "/v1.0": false, "/": false, ".": false} {
			text := strings.Replace(pattern, "URL", "wss://example.org"+path, 1)
			if got := fmt.Sprint(mustRead(t, text).Warnings); strings.Contains(got, path+" ends with") != want {
				t.Errorf("%s: the warnings are %s; want one about the path: %v", text, got, want)
			}
		}
	}
}
