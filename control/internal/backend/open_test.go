package backend

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster"
	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/control/internal/opennet"
	"kith/crypto"
	"kith/internal/parts"
	"kith/internal/tier"
	"kith/node"
	"kith/p2p"
	"kith/port"
)

func v4(t *testing.T, secret byte) *node.Node {
	t.Helper()
	b := [32]byte{31: secret}
	k, err := crypto.ParseKey(b[:])
	if err != nil {
		t.Fatal(err)
	}
	return node.NewV4(k.Public(), "127.0.0.1:1")
}

func TestFindNode(t *testing.T) {
	a, b, c, d := v4(t, 1), v4(t, 2), v4(t, 3), v4(t, 4)
	known := []namedNode{{"a", a}, {"twin", b}, {"twin", c}, {b.IDText()[:4], d}, {c.Short(), v4(t, 5)}}
	known = append(known, namedNode{a.IDText()[:7], d})
	key := strings.TrimPrefix(a.String(), "enode://")
	for _, test := range []struct {
		peer string
		want *node.Node
	}{
		{"a", a},
		{a.IDText(), a},
		{a.IDText()[:8], a},
		{key[:8], a}, // copied from the enode
		{b.IDText()[:8], b},
		{b.IDText()[:4], d}, // a name has priority over the beginning of an id
		{a.IDText()[:7], d},
		{a.ID.Short(), a},
		{c.Short(), nil}, // also the name of another node
		{c.IDText()[:9], c},
		{"twin", nil},
		{"nobody", nil},
		{c.IDText()[:2], nil}, // may be the name of a node that is away, such as db
		{key[:2], nil},
	} {
		got, err := findNode(test.peer, known)
		if got != test.want || (err == nil) != (test.want != nil) {
			t.Errorf("findNode(%q) = %v, %v; want %v", test.peer, got, err, test.want)
		}
		if test.want == nil && exit.CodeOf(err) != exit.NotFound {
			t.Errorf("findNode(%q) = %v, want not found", test.peer, err)
		}
	}
	_, err := findNode("twin", known)
	if !strings.Contains(err.Error(), b.IDText()) || !strings.Contains(err.Error(), c.IDText()) {
		t.Errorf("findNode(twin) = %v, want both ids", err)
	}
}

// openOnly creates the backend of a node without a cluster. It has not started.
func openOnly(t *testing.T) *Backend {
	t.Helper()
	key, err := crypto.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	conf := &cluster.Open{Name: "x", MaxPeers: 3, Protocols: []string{"foobar"}}
	o, err := opennet.New(conf, key, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { o.Close() })
	return New(nil, o, Info{})
}

func TestFind_WholeIDIsNoName(t *testing.T) {
	o, id := openOnly(t).open, v4(t, 1).ID
	for _, text := range []string{
		id.Hex(), "0x" + id.Hex(), strings.ToUpper(id.Hex()), id.Hex() + "/0", id.String(), id.String() + "/17", id.String() + "\r\n",
		id.Hex() + ".kith", id.Hex() + ".KITH.", id.Hex() + ".", id.String() + ".kith/17", id.String() + ".localhost", `"` + id.Hex() + `"`,
	} {
		o.node.Server.Name = text
		if got, err := o.find(text); err != nil || got.ID != id {
			t.Errorf("find(%q) = %v, %v; want the node with this id", text, got, err)
		}
	}
}

func TestFind_NameSelectsOnlyStaticOrTrustedPeer(t *testing.T) {
	o, far := openOnly(t).open, openOnly(t).open.node
	far.Server.Name, far.Server.ListenAddr = "bob", "127.0.0.1:0"
	noError(t, errors.Join(o.node.Start(), far.Start()))
	bob := far.Self()
	lease, err := o.node.Server.Dial(t.Context(), bob)
	noError(t, err)
	defer lease.Release()
	expect := func(role string, want bool) {
		t.Helper()
		for _, text := range []string{"bob", bob.Short(), bob.ID.Short(), bob.IDText()[:63]} {
			if got, err := o.find(text); (err == nil && got.ID == bob.ID) != want {
				t.Errorf("find(%q) of a %s = %v, %v; want found: %v", text, role, got, err, want)
			}
		}
	}
	expect("stranger", false)
	o.node.Server.Trust(bob.ID, true)
	expect("trusted peer", true)
	o.node.Server.Trust(bob.ID, false)
	noError(t, o.node.Server.AddPeer(bob))
	expect("static peer", true)
}

func TestFind_DamagedIDIsNoName(t *testing.T) {
	o, n := openOnly(t).open, v4(t, 1)
	hex, base58 := n.ID.Hex(), n.ID.String()
	key, _, _ := strings.Cut(strings.TrimPrefix(n.String(), "enode://"), "@")
	reachesNamesake := func(text string) bool {
		o.node.Server.Name = text
		got, err := o.find(text)
		return err == nil && got.ID == o.node.Self().ID
	}
	for _, text := range []string{
		"0X" + hex, hex + "/", hex + "/x", "[" + hex + "]", "ann@" + hex, hex + ".kith.kith", hex + ".service.kith", "22." + hex + ".localhost",
		`"` + base58 + `"`, "\ufeff" + base58, strings.ToLower(base58) + ".kith", strings.ToUpper(base58), key + ".kith", "0x" + key,
	} {
		if reachesNamesake(text) {
			t.Errorf("find(%q) returns the node with this name", text)
		}
	}
	for _, name := range []string{
		"app-g" + hex[:40], "app-" + hex, "app." + hex, "app/" + hex, hex + "-app", "for-" + base58,
		"paymentsreconciliationworkereuwest1prod001", strings.Repeat("a", 42), strings.Repeat("z", 44),
		"ann.kith", "ann.", "build-" + hex[:40], "Geth/v1.17.12-stable/linux-amd64/go1.26", strings.Repeat("long-", 20),
	} {
		if !reachesNamesake(name) {
			t.Errorf("find(%q) does not return the node with this name", name)
		}
	}
}

func TestFindNode_IDInAnyCaseIsNoName(t *testing.T) {
	namesake := v4(t, 1)
	for i := range 2000 {
		id := node.ID(crypto.Keccak256([]byte{byte(i), byte(i >> 8)}))
		clear(id[:i%4]) // shorter in base58
		for _, text := range []string{strings.ToLower(id.String()), strings.ToUpper(id.String()) + ".kith"} {
			if got, err := findNode(text, []namedNode{{text, namesake}}); err == nil || !strings.Contains(err.Error(), "not taken for a name") {
				t.Fatalf("findNode(%q) = %v, %v; want an error with the reason", text, got, err)
			}
		}
	}
}

func TestBackend_OpenNetworkOnly(t *testing.T) {
	n := openOnly(t)
	s := n.Status()
	if s.Network != admin.NetOpen || s.Open == nil || s.ID != s.Open.ID || s.Name != "x" || s.DaysLeft != nil ||
		s.Open.MaxPeers != 3 || len(s.Open.Protocols) != 3 {
		t.Errorf("Status = %+v, open %+v", s, s.Open)
	}
	ops := operations{Backend: n}
	for _, err := range []error{
		func() error { _, err := ops.peers(t.Context(), peersArgs{admin.NetCluster}); return err }(),
		func() error { _, err := n.Ports(admin.NetCluster, ""); return err }(),
		func() error {
			_, err := ops.ping(t.Context(), pingArgs{Net: admin.NetCluster, Peer: "self"})
			return err
		}(),
		func() error {
			_, err := n.Call(t.Context(), admin.Target{Network: admin.NetCluster, Peer: "self", Port: 1}, port.Send, nil)
			return err
		}(),
	} {
		if exit.CodeOf(err) != exit.NotFound || !strings.Contains(err.Error(), "not in a cluster") {
			t.Errorf("error = %v, want that the node is not in a cluster", err)
		}
	}
}

// The session sends its first ping after a second.
func TestPing_PeerWithoutPorts(t *testing.T) {
	tier.Slow(t)
	key, err := crypto.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	server := &p2p.Server{
		PrivateKey: key, ListenAddr: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
		Protocols: []p2p.Protocol{new(opennet.FooBar).Protocol()},
	}
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	n := openOnly(t)
	if err := n.open.node.Server.Start(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	pong, err := n.open.ping(ctx, server.Self().String())
	if err != nil || pong.RTT <= 0 {
		t.Errorf("Ping = %+v, %v; want a round trip", pong, err)
	}
}

func TestServe(t *testing.T) {
	n := openOnly(t)
	networkName := func(net admin.Network) port.Handler {
		return port.HandlerFunc(func(context.Context, *port.Message) ([]byte, error) { return []byte(net), nil })
	}
	if _, err := n.Serve("", 8080, "who", port.Request, networkName); exit.CodeOf(err) != exit.Usage {
		t.Fatalf("Serve without a network = %v, want a refusal", err)
	}
	stop, err := n.Serve(admin.NetOpen, 8080, "who", port.Request, networkName)
	if err != nil {
		t.Fatal(err)
	}
	reply, err := n.Call(t.Context(), admin.Target{Peer: "self", Port: 8080}, port.Request, nil)
	if err != nil || string(reply) != "open" {
		t.Errorf("Call = %q, %v; want open", reply, err)
	}
	_, err = n.Serve(admin.NetBoth, 8080, "", port.Send, networkName)
	if exit.CodeOf(err) != exit.Refused || !errors.Is(err, port.ErrInUse) {
		t.Errorf("Serve of a port in use = %v", err)
	}
	if _, err := n.Serve(admin.NetBoth, 0, "", port.Send, networkName); exit.CodeOf(err) != exit.Usage {
		t.Errorf("Serve of port 0 = %v", err)
	}
	if ports, err := n.Ports("", "self"); err != nil || len(ports) != 1 || ports[0].Network != admin.NetOpen {
		t.Errorf("Ports = %+v, %v", ports, err)
	}
	stop()
	if ports, err := n.Ports("", ""); err != nil || len(ports) != 0 {
		t.Errorf("Ports after stop = %+v, %v", ports, err)
	}
}

func TestServingNetwork_AdmitLeavesNoStrangers(t *testing.T) {
	key, err := crypto.GenerateKey()
	noError(t, err)
	o, err := opennet.New(&cluster.Open{Admit: []node.ID{v4(t, 1).ID}}, key, slog.New(slog.DiscardHandler))
	noError(t, err)
	if net, err := New(nil, o, Info{}).ServingNetwork("", 8080); net != admin.NetOpen || err != nil {
		t.Errorf("ServingNetwork = %q, %v; want open", net, err)
	}
}

func TestMerge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		every := func(ctx context.Context, d time.Duration, kind string) iter.Seq[admin.Event] {
			return func(yield func(admin.Event) bool) {
				for ctx.Err() == nil {
					select {
					case <-time.After(d):
						if !yield(admin.Event{Kind: kind}) {
							return
						}
					case <-ctx.Done():
					}
				}
			}
		}
		counts := make(map[string]int)
		began := time.Now()
		for e := range merge(stop, every(ctx, 2*time.Second, "a"), every(ctx, 3*time.Second, "b")) {
			if counts[e.Kind]++; time.Since(began) > time.Minute {
				break // this must stop the sources, otherwise synctest fails
			}
		}
		if counts["a"] < 29 || counts["b"] < 19 {
			t.Errorf("events in one minute: %v", counts)
		}

		ended, stop2 := context.WithCancel(t.Context())
		stop2()
		for e := range merge(stop2, every(ended, time.Second, "a"), every(ended, time.Second, "b")) {
			t.Errorf("ended sources returned %v", e)
		}
	})
}

func TestWatch_OpenNetworkOnly(t *testing.T) {
	n := openOnly(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	times := 0
	docs, err := operations{Backend: n}.members(ctx, membersArgs{Watch: true})
	if err != nil {
		t.Fatal(err)
	}
	for doc := range docs.(admin.Stream) {
		times++
		if m := doc.(admin.Members).Members; m == nil || len(m) != 0 {
			t.Errorf("Watch returned %v, want an empty list", m)
		}
		cancel()
	}
	if times != 1 {
		t.Errorf("Watch returned %d lists, want 1", times)
	}
}

func TestExposedChecks_FollowTheLastConnection(t *testing.T) {
	var o openNetwork
	service := o.exposed.Add(parts.Part{Kind: parts.Service, Port: 80, Address: "localhost:8000"})
	service.Set(nil)
	for _, err := range []error{nil, parts.ErrReset, nil} {
		service.CountConn(err)
		if got := o.exposedChecks(t.Context()); len(got) != 1 || got[0].OK != (err == nil) {
			t.Errorf("after a connection with the error %v, exposedChecks = %+v, want OK: %t", err, got, err == nil)
		}
	}
}
