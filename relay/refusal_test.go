package relay

import (
	"testing"
	"testing/synctest"
	"time"

	"kith/node"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

// insist returns the protocol of a peer that asks for circuits and uses them, whatever the answers are.
func insist(to node.ID) p2p.Protocol {
	return p2p.Protocol{Name: "relay", Version: 1, Length: codes, Run: func(_ *p2p.Peer, rw p2p.MsgReadWriter) error {
		go discard(rw)
		for id := range uint32(3) {
			for _, k := range []kind{kindOpen, kindAccept, kindData} {
				time.Sleep(time.Second)
				f := frame{id: id + 1, node: to}
				if k == kindData {
					f.data = []byte("refused")
				}
				if err := rw.WriteMsg(p2p.Msg{Code: uint64(k), Payload: f.bytes(k)}); err != nil {
					return err
				}
			}
		}
		return nil
	}}
}

func TestRefusal_OfACircuit(t *testing.T) {
	for name, test := range map[string]struct {
		relay *Relay
		to    string
		want  int // circuits
	}{
		"accepted":              {new(Relay), "b", 3},
		"not relaying":          {&Relay{NoRelay: true}, "b", 0},
		"no session":            {new(Relay), "alone", 0},
		"back to the same node": {new(Relay), "a", 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, new(p2ptest.Network), "b", "alone")
				r := w.start("r", test.relay)
				w.start("a", nil, insist(p2ptest.ID(test.to)))
				w.connect("r", "b", "a")
				time.Sleep(10 * time.Second)
				st := r.Stats()
				if int(st.Total) != test.want || int(st.Rejected) != 3-test.want || test.want == 0 && st.Bytes > 0 {
					t.Errorf("Stats() = %+v, want %d of 3 circuits forwarded", st, test.want)
				}
			})
		})
	}
}
