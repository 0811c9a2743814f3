package p2ptest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"kith/p2p"
	"kith/p2p/p2ptest"
)

// Tests are not in example_test.go, because go doc shows a whole file as an example only if it
// contains none.

func TestExample(t *testing.T) { testPing(t) }

// This is the test in the package comment.
func TestGreeting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		greet := p2p.Protocol{Name: "greet", Version: 1, Length: 1}
		greet.Run = func(peer *p2p.Peer, rw p2p.MsgReadWriter) error {
			go rw.WriteMsg(p2p.Msg{Payload: []byte("hello")})
			p2ptest.ExpectMsg(t, rw, 0, []byte("hello"))
			<-peer.Session().Done()
			return nil
		}
		net := &p2ptest.Network{Delay: 50 * time.Millisecond, Loss: 0.2}
		p2ptest.Pair(t, net, greet, greet)
		time.Sleep(time.Minute) // virtual time, which passes at once
	})
}
