package discover_test

import (
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"kith/crypto"
	"kith/discover"
	"kith/internal/proctest"
	"kith/node"
	"kith/p2p"
)

var (
	_ p2p.Discovery = (*discover.Discovery)(nil)
	_ p2p.Resolver  = (*discover.Discovery)(nil)
	_ p2p.Searcher  = (*discover.Discovery)(nil)
	_ p2p.Inheritor = (*discover.Discovery)(nil)
)

// The servers know only a third one.
func TestServer_FindsPeersByDiscovery(t *testing.T) {
	quiet := slog.New(slog.DiscardHandler)
	serve := func(boot ...*node.Node) (*p2p.Server, chan node.ID) {
		key, err := crypto.GenerateKey()
		if err != nil {
			t.Fatal(err)
		}
		met := make(chan node.ID, 16)
		d := discover.New(boot...)
		d.Logger = quiet
		srv := &p2p.Server{
			PrivateKey: key, ListenAddr: "127.0.0.1:0", Logger: quiet, Discovery: []p2p.Discovery{d},
			Protocols: []p2p.Protocol{{Name: "discover", Version: 1, Length: 1, Run: func(p *p2p.Peer, rw p2p.MsgReadWriter) error {
				met <- p.ID()
				_, err := rw.ReadMsg()
				return err
			}}},
		}
		if err := srv.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { srv.Close() })
		return srv, met
	}
	boot, _ := serve()
	a, _ := serve(boot.Self())
	_, met := serve(boot.Self())
	for id := range met {
		if id == a.Self().ID {
			break
		}
	}
}

func TestServer_PassesOnItsSettings(t *testing.T) {
	start := func(srv *p2p.Server, d *discover.Discovery) *p2p.Server {
		key, err := crypto.GenerateKey()
		if err != nil {
			t.Fatal(err)
		}
		srv.PrivateKey, srv.ListenAddr, srv.Discovery = key, "127.0.0.1:0", []p2p.Discovery{d}
		if err := srv.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { srv.Close() })
		return srv
	}
	boot := start(&p2p.Server{Logger: slog.New(slog.DiscardHandler), NoDial: true}, discover.New()).Self()
	elsewhere := []netip.Prefix{netip.MustParsePrefix("127.0.0.2/32")}
	for name, tt := range map[string]struct {
		discovery *discover.Discovery
		restrict  []netip.Prefix
		finds     bool
		log       string
	}{
		"boot nodes":            {discover.New(), nil, true, "discovery started"},
		"NetRestrict":           {discover.New(), elsewhere, false, ""},
		"own NetRestrict":       {&discover.Discovery{NetRestrict: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}}, elsewhere, true, ""},
		"own boot node outside": {discover.New(boot), elsewhere, true, "set Discovery.NetRestrict"},
		"own boot node, no key": {discover.New(node.NewV4(new(crypto.PublicKey), boot.Hosts...)), nil, false, "without a public key"},
	} {
		var log strings.Builder
		srv := start(&p2p.Server{
			BootstrapNodes: []*node.Node{boot}, NetRestrict: tt.restrict, NoDial: true, Logger: slog.New(slog.NewTextHandler(&log, nil)),
		}, tt.discovery)
		if tt.finds && !proctest.Poll(time.Minute, func() bool { return tt.discovery.Stats().Live > 0 }) {
			t.Errorf("%s: the boot node was not contacted", name)
		}
		if !tt.finds && tt.restrict != nil {
			if _, err := tt.discovery.Ping(t.Context(), boot); err == nil {
				t.Errorf("%s: Ping of an excluded node = nil", name)
			}
		}
		srv.Close()
		if !strings.Contains(log.String(), tt.log) {
			t.Errorf("%s: the log is %q, want %q", name, &log, tt.log)
		}
	}
}
