package p2p_test

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/deadline"
	"kith/internal/wiring"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

func TestWriteMsg_LimitIsForCustomProtocols(t *testing.T) {
	for _, tt := range []struct {
		name, proto string
		inCluster   bool
		readEvery   time.Duration
		fails       bool
	}{
		{"custom", "blocks", false, time.Hour, true},
		{"custom, with a slow reader", "blocks", false, deadline.WriteLimit - time.Second, false},
		{"topics", "kith-pub", false, time.Hour, false},
		{"ports", "port", false, time.Hour, false},
		{"custom in a cluster, with a name that Kith uses too", "relay", true, time.Hour, true},
		{"gossip in a cluster", "gossip", true, time.Hour, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				failed := make(chan error, 1)
				write := func(_ *p2p.Peer, rw p2p.MsgReadWriter) (err error) {
					for err == nil {
						err = rw.WriteMsg(p2p.Msg{Payload: make([]byte, 1000)})
					}
					failed <- err
					return err
				}
				net := new(p2ptest.Network)
				defer net.Close()
				a := net.Server("a", p2p.Protocol{Name: tt.proto, Version: 1, Length: 1, Run: write})
				b := net.Server("b", p2p.Protocol{Name: tt.proto, Version: 1, Length: 1, Run: readSlowly(tt.readEvery)})
				if tt.inCluster {
					wiring.Of(a).Builtin = func(c p2p.Cap) bool { return c.Name == "gossip" }
				}
				defer a.Close()
				defer b.Close()
				if err := errors.Join(a.Start(), b.Start()); err != nil {
					t.Fatal(err)
				}
				if _, err := a.Dial(t.Context(), b.Self()); err != nil {
					t.Fatal(err)
				}
				began := time.Now()
				select {
				case err := <-failed:
					if took := time.Since(began); !tt.fails || !errors.Is(err, os.ErrDeadlineExceeded) || took != deadline.WriteLimit {
						t.Errorf("WriteMsg() = %v after %v", err, took)
					}
				case <-time.After(5 * deadline.WriteLimit):
					if tt.fails {
						t.Error("WriteMsg still waits")
					}
				}
			})
		})
	}
}

func readSlowly(every time.Duration) func(*p2p.Peer, p2p.MsgReadWriter) error {
	return func(p *p2p.Peer, rw p2p.MsgReadWriter) error {
		for {
			select {
			case <-p.Session().Done():
				return nil
			case <-time.After(every):
			}
			if _, err := rw.ReadMsg(); err != nil {
				return err
			}
		}
	}
}
