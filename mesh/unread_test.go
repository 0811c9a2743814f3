//go:build !nosecp256k1

package mesh

import (
	"errors"
	"net/netip"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/deadline"
	"kith/internal/netsim"
	"kith/node"
	"kith/p2p"
)

func TestWriteMsg_FailsIfThePeerDoesNotRead(t *testing.T) {
	for _, path := range []string{"direct", "relayed"} {
		t.Run(path, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testUnreadPeer(t, path == "relayed") })
		})
	}
}

func testUnreadPeer(t *testing.T, relayed bool) {
	sim := netsim.New(1)
	from, to := sim.Boot(netip.MustParseAddr("198.51.100.1")), sim.Boot(netip.MustParseAddr("198.51.100.2"))
	var relays []*node.Node
	if relayed {
		relay := startSimulated(t, "relay", &Network{Net: sim.Boot(netip.MustParseAddr("198.51.100.3")), Serve: &Limits{}}, nil)
		relays = append(relays, relay.Self())
		sim.Block(from, to)
	}
	stuck := startSimulated(t, "stuck", &Network{Net: to, Relays: relays}, func(p *p2p.Peer, _ p2p.MsgReadWriter) error {
		<-p.Session().Done()
		return nil
	})
	writers := make(chan p2p.MsgWriter, 8)
	sender := startSimulated(t, "sender", &Network{Net: from, Relays: relays}, func(_ *p2p.Peer, rw p2p.MsgReadWriter) error {
		writers <- rw
		_, err := rw.ReadMsg()
		return err
	})
	time.Sleep(5 * time.Second)
	lease, err := sender.Dial(t.Context(), stuck.Self())
	if err != nil {
		t.Fatal(err)
	}
	defer time.AfterFunc(time.Minute, func() { sender.Close() }).Stop()
	w, began := <-writers, time.Now()
	for err == nil {
		err = w.WriteMsg(p2p.Msg{Payload: make([]byte, 64<<10)})
	}
	if took := time.Since(began); !errors.Is(err, os.ErrDeadlineExceeded) || took.Truncate(time.Second) != deadline.WriteLimit {
		t.Fatalf("WriteMsg() = %v after %v, want a timeout after %v", err, took, deadline.WriteLimit)
	}
	select {
	case <-lease.Peer().Done():
	case <-time.After(5 * time.Second):
		t.Error("the peer is still connected, unlike over RLPx")
	}
}
