package relay

import (
	"net"
	"testing"

	"kith/node"
	"kith/p2p"
)

// A sink is a session that accepts everything that is sent, or nothing.
type sink struct {
	full  bool
	woken bool
}

func (*sink) Attach(func([]p2p.Msg), func(func(uint64, []byte, []byte) bool)) {}
func (*sink) Post(uint64, []byte, []byte) error                               { return nil }
func (*sink) TryPost(uint64, []byte, []byte) bool                             { return true }
func (*sink) MaxPost() int                                                    { return maxFrame }
func (s *sink) Wake()                                                         { s.woken = true }

// FuzzPeers lets three peers send any messages to a node in any order, which relays for them and
// accepts circuits itself. Whatever they do, memory stays within the windows, and nothing remains
// when their sessions are closed.
func FuzzPeers(f *testing.F) {
	open := func(from, id, to byte) []byte { return []byte{from, byte(kindOpen), id, to} }
	step := func(from, id byte, k kind, n byte) []byte { return []byte{from, byte(k), id, n} }
	var normal []byte
	for _, s := range [][]byte{
		open(0, 1, 1), step(1, 0x81, kindAccept, 0), step(1, 0x81, kindCredit, 40), step(0, 1, kindData, 100), step(1, 0, kindAck, 50),
		step(0, 1, kindData, 100), step(0, 1, kindFinish, 0), step(1, 0x81, kindEnd, 0), open(2, 1, 0), step(0, 0x81, kindEnd, 1),
		{0, byte(kindIncoming), 9, 1},
		step(0, 0, kinds, 0), step(0, 9, kindData, 1), step(0, 9, kindCredit, 9),
		step(0, 0, kinds, 0), step(0, 9, kindEnd, 1),
	} {
		normal = append(normal, s...)
	}
	f.Add(normal)
	f.Fuzz(func(t *testing.T, script []byte) {
		r := new(Relay)
		var links []*link
		var conns []net.Conn
		for i := range 3 {
			l := r.newLink(nil, node.ID{byte(i)}, new(sink))
			r.addLink(l)
			links = append(links, l)
		}
		for ; len(script) >= 4; script = script[4:] {
			l, k, n := links[script[0]%3], kind(script[1]%byte(kinds+1)), int(script[3])
			if k == kinds { // the session's writer runs or is blocked, and the application works
				l.direct.(*sink).full = n%2 == 1
				conns = useConns(r, conns)
			}
			if k < kinds {
				fr := frame{id: uint32(script[2]&0x7f) | uint32(script[2]&0x80)<<24, node: node.ID{byte(n)}, n: uint32(n) << 8, reason: Reason(n)}
				if k == kindData {
					fr.data = make([]byte, 1+n*64)
				}
				l.deliver([]p2p.Msg{{Code: uint64(k), Payload: fr.bytes(k)}})
			}
			for _, l := range links {
				if s := l.direct.(*sink); !s.full {
					l.fill(func(_ uint64, _, _ []byte) bool { return true })
				}
			}
			checkMemory(t, r)
		}
		for _, l := range links {
			r.removeLink(l)
		}
		for _, c := range conns {
			c.Close()
		}
		r.Close()
		if len(r.circuits) != 0 || len(r.backlog) != 0 || r.own != 0 || r.budget.Used() != 0 {
			t.Errorf("left: %d circuits, %d in the backlog, %d own, budget %+v", len(r.circuits), len(r.backlog), r.own, r.budget.Used())
		}
	})
}

func useConns(r *Relay, conns []net.Conn) []net.Conn {
	if len(r.backlog) > 0 {
		if c, err := r.Accept(); err == nil {
			conns = append(conns, c)
		}
	}
	for _, c := range conns {
		if c.(*conn).in.size > 0 {
			c.Read(make([]byte, 3000))
		}
		if c.(*conn).leg.out.size < 1000 {
			c.Write(make([]byte, 3000))
		}
	}
	return conns
}

func checkMemory(t *testing.T, r *Relay) {
	t.Helper()
	for c := range r.circuits {
		for _, g := range []*leg{c.a, c.b} {
			if g.out.size > max(g.next.in.size, minWindow) {
				t.Fatalf("%d bytes wait, with a window of %d", g.out.size, g.next.in.size)
			}
			if g.link.opened < 0 || g.link.rejecting < 0 || g.link.inFlight.size < 0 {
				t.Fatalf("link %+v", g.link)
			}
		}
	}
}
