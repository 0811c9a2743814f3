package lan_test

import (
	"context"
	"errors"
	"log"
	"log/slog"
	"net"
	"net/netip"
	"testing"

	"go.uber.org/goleak"

	"kith/crypto"
	"kith/lan"
	"kith/node"
	"kith/p2p"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var _ p2p.Discovery = (*lan.Discovery)(nil)

// The tests use the loopback interface, so that they send nothing to other machines. There may be
// other nodes on this one.
func loopback(t testing.TB) []string {
	t.Helper()
	all, err := net.Interfaces()
	if err != nil {
		t.Fatal(err)
	}
	for _, ifi := range all {
		if ifi.Flags&net.FlagLoopback != 0 {
			return []string{ifi.Name}
		}
	}
	t.Fatal("no loopback interface")
	return nil
}

func newKey(t testing.TB) *crypto.PrivateKey {
	t.Helper()
	key, err := crypto.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func TestDiscovery_SameMachine(t *testing.T) {
	quiet := slog.New(slog.DiscardHandler)
	met := make(chan node.ID, 16)
	run := func(p *p2p.Peer, _ p2p.MsgReadWriter) error {
		met <- p.ID()
		<-p.Done()
		return nil
	}
	keys := []*crypto.PrivateKey{newKey(t), newKey(t)}
	protocol := node.V4ID(keys[0].Public()).String() // which no other node on this machine has
	want := make(map[node.ID]bool)
	for _, key := range keys {
		want[node.V4ID(key.Public())] = true
		srv := &p2p.Server{
			PrivateKey: key, ListenAddr: "127.0.0.1:0", Logger: quiet,
			Discovery: []p2p.Discovery{&lan.Discovery{Interfaces: loopback(t), Logger: quiet}},
			Protocols: []p2p.Protocol{{Name: protocol, Version: 1, Length: 1, Run: run}},
		}
		if err := srv.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { srv.Close() })
	}
	for len(want) > 0 {
		delete(want, <-met)
	}
}

func TestStartClose_AnyOrder(t *testing.T) {
	for _, stage := range []struct {
		name  string
		setup func(d *lan.Discovery, self *node.Local) error // returns the error of Start
		want  error
	}{
		{"not started", func(*lan.Discovery, *node.Local) error { return nil }, nil},
		{"started", func(d *lan.Discovery, self *node.Local) error { return d.Start(self) }, nil},
		{"started after a failure", func(d *lan.Discovery, self *node.Local) error {
			if err := d.Start(node.NewLocal(node.ID{1}, node.Cert)); err == nil {
				return errors.New("Start with a node without a record succeeds, want an error")
			}
			return d.Start(self)
		}, nil},
		{"closed", func(d *lan.Discovery, self *node.Local) error { return errors.Join(d.Start(self), d.Close()) }, nil},
		{"closed first", func(d *lan.Discovery, self *node.Local) error { d.Close(); return d.Start(self) }, net.ErrClosed},
	} {
		t.Run(stage.name, func(t *testing.T) {
			self := node.NewLocalV4(newKey(t))
			self.SetListen(netip.MustParseAddrPort("127.0.0.1:1"))
			d := &lan.Discovery{Interfaces: loopback(t)}
			if err := stage.setup(d, self); !errors.Is(err, stage.want) {
				t.Errorf("Start = %v, want %v", err, stage.want)
			}
			if stage.name == "started" && d.Start(self) == nil {
				t.Error("the second Start succeeds, want an error")
			}
			ctx, cancel := context.WithCancel(t.Context())
			cancel()
			for n := range d.Nodes(ctx) {
				t.Logf("another node on this machine: %v", n)
			}
			ended := make(chan bool)
			go func() {
				for range d.Nodes(context.Background()) {
				}
				close(ended)
			}()
			if err := errors.Join(d.Close(), d.Close()); err != nil {
				t.Errorf("Close = %v", err)
			}
			<-ended
			if err := d.Start(self); !errors.Is(err, lan.ErrClosed) {
				t.Errorf("Start after Close = %v, want ErrClosed", err)
			}
		})
	}
}

// This server finds its peers on the local networks.
func Example() {
	key, err := crypto.GenerateKey()
	if err != nil {
		log.Fatal(err)
	}
	protocols := []p2p.Protocol{} // your protocols
	srv := p2p.Server{PrivateKey: key, ListenAddr: ":30303", Protocols: protocols, Discovery: []p2p.Discovery{&lan.Discovery{}}}
	if err := srv.Start(); err != nil {
		log.Fatal(err)
	}
	defer srv.Close()
}

func TestResolve_DialByIDAfterStart(t *testing.T) {
	var servers []*p2p.Server
	for range 2 {
		srv := &p2p.Server{
			PrivateKey: newKey(t), ListenAddr: "127.0.0.1:0", Policy: p2p.OnDemand, Logger: slog.New(slog.DiscardHandler),
			Discovery: []p2p.Discovery{&lan.Discovery{Interfaces: loopback(t)}},
		}
		if err := srv.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { srv.Close() })
		servers = append(servers, srv)
	}
	if _, err := servers[1].Dial(t.Context(), &node.Node{ID: servers[0].Self().ID}); err != nil {
		t.Errorf("Dial = %v", err)
	}
}
