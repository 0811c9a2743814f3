package daemon

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"kith/cluster"
	"kith/control/internal/exit"
	"kith/control/internal/ownfiles"
	"kith/control/internal/sockets"
	"kith/crypto"
	"kith/internal/wiring"
	"kith/lan"
	"kith/node"
)

// samples has a value for each key that differs from that in base and in others. PROGRAM and ENODE are replaced.
var samples = map[string]string{
	"ca_cert_file": `"./ca.pem"`, "cert_file": `"./a.crt"`, "key_file": `"./a.key"`, "local_host": `"127.0.0.1:2"`,
	"seed_host": `"127.0.0.1:3"`, "seed_host_name": `"b"`, "seeds": `["127.0.0.1:4"]`, "advertise": `"127.0.0.1:5"`,
	"phi_threshold": `3`, "sampling_window_size": `20`, "max_interval": `20000`, "initial_interval": `700`,
	"unlive_node_grace_period": `90000`, "connect_timeout": `700`, "version": `[2, 0, 0]`, "seed_amount": `2`,
	"not_seed_amount": `2`, "sync_timeout": `700`, "heartbeat_interval": `700`, "collect_interval": `700`,
	"profile": `"seed"`, "nat": `"extip:192.0.2.1"`, "relay": `false`, "light": `true`, "http_proxy": `"env"`,
	"web_proxies": `["127.0.0.1/32"]`, "open.web_proxies": `["127.0.0.1/32"]`, "bbr": `true`,
	"ca_key_file": `"./ca.key"`, "ca_passphrase_file": `"secret"`, "crl_file": `"ca.crl"`, "state_file": `"state"`, "access_log": `"log"`,
	"renew_expired_days": `7`, "joins_per_minute": `600`, "accept_joins": `false`, "accept_missing_eku": `true`, "process_keys": `"use"`,
	"invitation": `"kith1_"`, "invitation_file": `"secret"`, "invitation_name": `"db-0", "invitation": "kith1_"`,
	"admin": `"a.sock"`, "dash": `"127.0.0.1:6"`, "dash_token_file": `"secret"`, "dash_hosts": `["kith.example"]`,
	"proxy": `"127.0.0.1:10"`, "proxy_users": `["4711"]`,
	"allow": `{"7": []}`, "providers": `{"web": []}`, "serve": `[{"port": 7, "mode": "send", "command": PROGRAM}]`,
	"forward": `[{"listen": "127.0.0.1:0", "to": "b:7"}]`, "resume_timeout": `700`, "max_resume_timeout": `0`, "workers": `9`, "adaptive_limit": `false`,
	"max_sessions": `9`, "max_handshakes": `9`, "max_circuits": `9`, "drain_timeout": `700`, "open.http_proxy": `"env"`,
	"allow_topics": `{"orders.*": {"publish": ["b"]}}`, "open.allow_topics": `{"chat": {"publish": []}}`,
	"open.key_file": `"other.key"`, "open.listen": `"127.0.0.1:8"`, "open.name": `"x"`, "open.max_peers": `3`,
	"open.static_nodes": `[ENODE]`, "open.boot_nodes": `[ENODE]`, "open.trusted_nodes": `[ENODE]`,
	"open.discover": `["v5"]`, "open.nodes_file": `"nodes"`, "open.nat": `"extip:192.0.2.1"`,
	"open.net_restrict": `["10.0.0.0/8"]`, "open.protocols": `["foobar"]`,
	"open.advertise": `"example.org:1"`, "open.relays": `[ENODE]`, "open.relay": `true`, "open.swarm": `"x"`, "open.rlpx": `true`,
	"open.relay_sessions": `3`, "open.relay_circuits": `3`, "open.relay_rate": `3000`,
	"open.relay_all_circuits": `3`, "open.relay_all_rate": `3000`,
	"open.admit": `["VmvoecS91YdyzncoXp94iFgkmCu82SitFTfFYT4DeKR"]`,
	"open.serve": `[{"port": 7, "mode": "send", "command": PROGRAM}]`,
}

// others are the keys on which some samples depend. Nothing is started with them.
const others = `"profile": "fast", "seed_host": "127.0.0.1:1", "ca_key_file": "ca.key", "dash": "127.0.0.1:0",
	"proxy": "127.0.0.1:0", "proxy_users": ["all"],
	"open": {"key_file": "open.key", "discover": ["v4"]}`

func TestEveryKeyIsApplied(t *testing.T) {
	_, err := enter(t).Revoke("b")
	must(t, err)
	write(t, "secret", "0123456789abcdef")
	key, err := crypto.GenerateKey()
	must(t, err)
	peer := node.NewV4(key.Public(), "127.0.0.1:9")
	fill := strings.NewReplacer("PROGRAM", program(t), "ENODE", fmt.Sprintf("%q", peer))
	without := prepared(t)
	if again := prepared(t); again != without {
		t.Fatalf("the same configuration has two results:\n%s\n%s", without, again)
	}
	_, noOwner := sockets.ParseUsers(nil)
	for _, k := range wiring.Of(new(cluster.Config)).Keys() {
		sample, ok := samples[k.Name]
		set := fmt.Sprintf("%q: %s", strings.TrimPrefix(k.Name, "open."), fill.Replace(sample))
		if k.Open {
			set = `"open": {` + set + `}`
		}
		switch {
		case k.Name == "original_path": // it changes other keys while the file is read
		case !ok:
			t.Errorf("the key %s has no value in samples", k.Name)
		case k.Name == "admin": // it is applied only when the socket is opened
			d := newDaemon(t, set)
			must(t, d.Start(t.Context()))
			_, err := os.Stat("a.sock")
			must(t, err)
		case k.Name == "forward": // so are its sockets
			d := newDaemon(t, set)
			must(t, d.Start(t.Context()))
			if got := d.Backend.Status().Forwards; len(got) != 1 || got[0].To != "b:7" {
				t.Errorf("%s starts the forwards %v", set, got)
			}
		case strings.HasPrefix(k.Name, "invitation"): // they are applied before the start; invite.txtar has valid ones
			s := &Supervisor{Template: *newDaemon(t, set)}
			if err := s.awaitIdentity(t.Context()); exit.CodeOf(err) != exit.Usage {
				t.Errorf("%s: Join = %v, want that the token is rejected", set, err)
			}
		case k.Name == "proxy_users" && noOwner != nil: // a system other than Linux accepts only "all"
			if err := newDaemon(t, others, set).prepare(); !errors.Is(err, noOwner) {
				t.Errorf("%s: prepare = %v, want %v", set, err, noOwner)
			}
		case slices.Contains([]string{"open.swarm", "open.rlpx", "open.web_proxies", "open.http_proxy"}, k.Name) || strings.HasPrefix(k.Name, "open.relay_"):
			const relay = `"open": {"relay": true}`
			if prepared(t, relay, set) == prepared(t, relay) {
				t.Errorf("%s is not applied to a relay", set)
			}
		case k.Name == "bbr":
			d := newDaemon(t, `"open": {"relay": true}`, set)
			must(t, d.prepare())
			if !d.Cluster.BBR || !d.Open.Mesh.BBR {
				t.Errorf("%s: BBR is %v in the cluster and %v in the mesh", set, d.Cluster.BBR, d.Open.Mesh.BBR)
			}
		case k.Name == "light", k.Name == "process_keys":
			const noSigner = `"ca_key_file": null`
			if prepared(t, noSigner, set) == prepared(t, noSigner) {
				t.Errorf("%s is not applied", set)
			}
		case prepared(t, set) == without:
			t.Errorf("%s is applied neither by cluster.Config.Node nor by the daemon", set)
		}
	}
}

// prepared describes everything that the daemon would start.
func prepared(t *testing.T, keys ...string) string {
	t.Helper()
	d := newDaemon(t, append([]string{others}, keys...)...)
	must(t, d.prepare())
	return describe(reflect.ValueOf([]any{d.Cluster, d.Cluster.Ports(), d.Cluster.Invitations(), d.drainTimeout(), d.dash, d.proxy.Addr, fmt.Sprint(d.proxy.Users), d.Open, d.Open.Ports.Ports(), d.Open.Self().IDText()}))
}

// describe returns the exported fields of a value, at any depth, without addresses.
func describe(v reflect.Value) string {
	text := ""
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			text = describe(v.Elem())
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() {
				text += f.Name + ":" + describe(v.Field(i))
			}
		}
	case reflect.Slice:
		for i := range v.Len() {
			text += describe(v.Index(i))
		}
	case reflect.Func:
		text = fmt.Sprint(v.IsNil())
	default:
		text = fmt.Sprint(v)
	}
	return "(" + text + ")"
}

// Prepare is all that kith run adds to the node of a script.
func TestPrepare_SearchesTheLAN(t *testing.T) {
	enter(t)
	conf, err := parse(`"seeds": ["lan"]`)
	must(t, err)
	n := conf.Node()
	n.Logger = slog.New(slog.DiscardHandler)
	must(t, Prepare(n, conf, new(ownfiles.Set)))
	if len(n.Finders) != 1 || len(n.Finders[0].(*lan.Discovery).Cluster) != 32 {
		t.Errorf("Finders = %v, want the LAN with a hash of the CA", n.Finders)
	}
}
