package opennet_test

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"kith/cluster"
	"kith/control/internal/opennet"
	"kith/lan"
	"kith/node"
	"kith/port"
)

func TestLoadKey(t *testing.T) {
	path := filepath.Join(t.TempDir(), "node.key")
	first, created, err := opennet.LoadKey(path)
	if err != nil || !created {
		t.Fatalf("LoadKey of a missing file: created %v, %v", created, err)
	}
	again, created, err := opennet.LoadKey(path)
	if err != nil || created || !again.Public().Equal(first.Public()) {
		t.Errorf("LoadKey of an existing file: created %v, %v; want the same key", created, err)
	}
	none, created, err := opennet.LoadKey("")
	if err != nil || created || none.Public().Equal(first.Public()) {
		t.Errorf("LoadKey without a path: created %v, %v; want another key that is not stored", created, err)
	}
	if err := os.WriteFile(path+"x", []byte("nonsense"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, created, err = opennet.LoadKey(path + "x"); err == nil || created {
		t.Errorf("LoadKey of an invalid file: created %v, %v", created, err)
	}
}

func start(t *testing.T, conf *cluster.Open) *opennet.Node {
	t.Helper()
	key, _, err := opennet.LoadKey("")
	if err != nil {
		t.Fatal(err)
	}
	conf.ListenAddr, conf.MaxPeers = "127.0.0.1:0", 5
	n, err := opennet.New(conf, key, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	if err := n.Server.Start(); err != nil {
		t.Fatal(err)
	}
	return n
}

func TestNode(t *testing.T) {
	a := start(t, &cluster.Open{Name: "a", Protocols: []string{"foobar"}})
	upper := func(_ context.Context, m *port.Message) ([]byte, error) {
		return append([]byte("from a: "), m.Data...), nil
	}
	if err := a.Ports.Handle(8080, "say", port.Request, port.HandlerFunc(upper)); err != nil {
		t.Fatal(err)
	}
	b := start(t, &cluster.Open{Name: "b", Protocols: []string{"foobar"}, StaticNodes: []*node.Node{a.Self()}})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c, err := b.Connect(ctx, a.Self(), 8080)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if reply, err := c.Request(ctx, []byte("x")); err != nil || string(reply) != "from a: x" {
		t.Errorf("Request = %q, %v", reply, err)
	}
	p := b.Server.Peer(a.Self().ID)
	if p == nil || p.Name() != "a" || !p.Static() || !p.Runs("MyProtocol") || !p.Runs("port") {
		t.Errorf("b has the peer %v, want a as a static peer", p)
	}
	if protocols, addr := a.Server.Protocols, a.Server.Addr(); len(protocols) != 3 || addr == nil {
		t.Errorf("a has %d protocols and listens at %v, want 3 and an address", len(protocols), addr)
	}
}

func TestNode_BeforeStartAndAfterClose(t *testing.T) {
	key, _, err := opennet.LoadKey("")
	if err != nil {
		t.Fatal(err)
	}
	if n, err := opennet.New(&cluster.Open{Protocols: []string{"eth"}}, key, nil); err == nil {
		t.Errorf("New with an unknown protocol = %v, want an error", n)
	}
	n, err := opennet.New(&cluster.Open{Name: "a"}, key, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	if n.Self().ID != node.V4ID(key.Public()) || n.Server.Addr() != nil || len(n.Server.Peers()) != 0 {
		t.Errorf("before Start: %v at %v", n.Self(), n.Server.Addr())
	}
	for range 2 {
		if err := n.Close(); err != nil {
			t.Errorf("Close = %v", err)
		}
	}
	if err := n.Server.Start(); err == nil {
		t.Error("Start after Close = nil")
	}
	if _, err := n.Connect(t.Context(), node.NewV4(key.Public()), 1); err == nil {
		t.Error("Connect after Close = nil")
	}
}

func TestNew_LANIsOptionalBesideRelays(t *testing.T) {
	key, _, err := opennet.LoadKey(filepath.Join(t.TempDir(), "node.key"))
	if err != nil {
		t.Fatal(err)
	}
	for _, relays := range [][]*node.Node{nil, {{ID: node.ID{1}}}} {
		n, err := opennet.New(&cluster.Open{Discover: []string{"lan"}, Relays: relays}, key, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		if got, want := n.Server.Discovery[0].(*lan.Discovery).Optional, relays != nil; got != want {
			t.Errorf("with %d relays, Optional = %t, want %t", len(relays), got, want)
		}
	}
}
