package examples

import (
	"context"
	"testing"
	"time"

	"kith/crypto"
	"kith/mesh"
	"kith/node"
	"kith/p2p"
)

// atHome is in docs/OPEN-NETWORKS.md.
func atHome(line string, key *crypto.PrivateKey, protocols ...p2p.Protocol) (*p2p.Server, error) {
	relay, err := node.Parse(line) // what kith relay has printed
	if err != nil {
		return nil, err
	}
	network := &mesh.Network{Relays: []*node.Node{relay}, Swarm: "my-app"}
	srv := &p2p.Server{PrivateKey: key, ListenAddr: ":0", Protocols: protocols, Mesh: network}
	return srv, nil
}

func TestAtHome_CopiesMeet(t *testing.T) {
	start := func(srv *p2p.Server, err error) *p2p.Server {
		if err != nil {
			t.Fatal(err)
		}
		if srv.PrivateKey, err = crypto.GenerateKey(); err != nil {
			t.Fatal(err)
		}
		srv.ListenAddr = "127.0.0.1:0"
		if err := srv.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { srv.Close() })
		return srv
	}
	line := start(&p2p.Server{Mesh: &mesh.Network{Serve: &mesh.Limits{}}}, nil).Self().String()
	answered, done := context.WithCancel(t.Context())
	defer done()
	asker := MyProtocol()
	asker.Run = func(peer *p2p.Peer, ws p2p.MsgReadWriter) error {
		if err := p2p.SendItems(ws, messageId, "foo"); err != nil {
			return err
		}
		if err := p2p.ExpectMsg(ws, messageId, []string{"bar"}); err != nil {
			return err
		}
		done()
		return nil
	}
	start(atHome(line, nil, MyProtocol()))
	start(atHome(line, nil, asker))
	select {
	case <-answered.Done():
	case <-time.After(5 * time.Minute):
		t.Error("no copy has answered foo with bar")
	}
}
