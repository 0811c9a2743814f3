package gossip_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kith/gossip"
	"kith/p2p"
	"kith/p2p/p2ptest"
)

// stranger connects a node that is not a member to n0 and calls run instead of the protocol.
func (r *rig) stranger(name string, run func(*p2p.Peer, p2p.MsgReadWriter) error) *p2p.Server {
	r.t.Helper()
	g := gossip.Gossip{}
	proto := g.Protocol()
	proto.Run = run
	srv := r.net.Server(name, proto)
	if err := srv.Start(); err != nil {
		r.t.Fatal(err)
	}
	if _, err := srv.Dial(r.t.Context(), r.net.Transport("n0").Node(p2ptest.Port)); err != nil {
		r.t.Fatal(err)
	}
	return srv
}

// An invalid message closes its session with an error that names the problem, and changes no state.
func TestRun_InvalidMessages(t *testing.T) {
	short := func(kind uint64, n int) p2p.Msg { return p2p.Msg{Code: kind, Payload: make([]byte, n)} }
	entry := func(kind byte, body []byte) p2p.Msg {
		return p2p.Msg{Code: 8, Payload: append(binary.AppendUvarint([]byte{kind}, uint64(len(body))), body...)}
	}
	for name, c := range map[string]struct {
		msg  p2p.Msg
		want string
	}{
		"a length without data":          {p2p.Msg{Code: 8, Payload: []byte{1, 0xff, 0xff, 0xff, 0xff, 0x0f}}, "gossip: parse entries: entry 0 is cut off"},
		"a truncated heartbeat":          {short(0, 7), "gossip: parse heartbeat: too short"},
		"a truncated vote":               {short(5, 10), "gossip: parse vote: too short"},
		"a want with too large a count":  {p2p.Msg{Code: 9, Payload: []byte{0xff, 0xff}}, "gossip: parse want: too short"},
		"digests with too large a count": {p2p.Msg{Code: 11, Payload: append(make([]byte, 8), 0xff, 0xff)}, "gossip: parse digests: too short"},
		"too large a message":            {short(8, 64<<10+1), "gossip: size of a news message is 65537, the limit is 65536"},
		"too large a record":             {entry(1, make([]byte, 16<<10+1)), "gossip: record size is 16385, the limit is 16384"},
		"an empty record":                {entry(1, nil), "gossip: parse record: no signature"},
		"a record without a signature":   {entry(1, append(append([]byte{64}, make([]byte, 64)...), bytes.Repeat([]byte{1}, 45)...)), "cert: wrong signature"},
		"a record without an id":         {entry(1, append(append([]byte{64}, make([]byte, 64)...), append([]byte{1}, make([]byte, 44)...)...)), "gossip: parse record: no id"},
		"too high an incarnation":        {entry(1, append(append([]byte{0, 1}, bytes.Repeat([]byte{1}, 40)...), 0xff, 0xff, 0xff, 0xff)), "gossip: incarnation is 4294967295, the limit is 1073741823"},
		"a verdict with too many votes":  {entry(3, append(make([]byte, 24), 17)), "gossip: number of votes is 17, the limit is 16"},
		"a claim with an invalid status": {entry(2, append(make([]byte, 24), 9, 0)), "gossip: parse claim: status 9 is neither alive nor left"},
	} {
		runCluster(t, 2, lan(t), func(t *testing.T, r *rig) {
			ended := make(chan error, 1)
			srv := r.stranger("evil", func(_ *p2p.Peer, rw p2p.MsgReadWriter) error {
				err := rw.WriteMsg(c.msg)
				for err == nil {
					_, err = rw.ReadMsg()
				}
				ended <- err
				return err
			})
			defer srv.Close()
			select {
			case err := <-ended:
				if !errors.Is(err, p2p.DiscSubprotocolError) || !strings.Contains(err.Error(), c.want) {
					t.Errorf("%s: the session ended with %v, want a protocol error: %s", name, err, c.want)
				}
			case <-time.After(time.Second):
				t.Errorf("%s: the session has not ended", name)
			}
			if got := len(r.nodes[0].g.Members()); got != 2 || !r.allSeeAlive(2)() {
				t.Errorf("%s: %d members, want 2", name, got)
			}
		})
	}
}

// A later version may have added kinds of messages.
func TestRun_IgnoresUnknownKinds(t *testing.T) {
	runCluster(t, 2, lan(t), func(t *testing.T, r *rig) {
		var sent, ended error
		srv := r.stranger("later", func(_ *p2p.Peer, rw p2p.MsgReadWriter) error {
			for _, code := range []uint64{30, 31} {
				sent = errors.Join(sent, rw.WriteMsg(p2p.Msg{Code: code, Payload: []byte("of a later version")}))
			}
			_, ended = rw.ReadMsg() // n0 requests its record
			for ended == nil {
				_, ended = rw.ReadMsg()
			}
			return ended
		})
		defer srv.Close()
		time.Sleep(5 * time.Second)
		if synctest.Wait(); sent != nil || ended != nil {
			t.Errorf("WriteMsg = %v, the session ended with %v; want it to continue", sent, ended)
		}
	})
}

// Such a peer takes a limited amount of memory and does not disturb others.
func TestOutbox_PeerDoesNotRead(t *testing.T) {
	runCluster(t, 3, lan(t), func(t *testing.T, r *rig) {
		srv := r.stranger("slow", func(p *p2p.Peer, rw p2p.MsgReadWriter) error {
			want := make([]byte, 2+8*8000)
			want[0], want[1] = 8000>>8, 8000&0xff
			id := p2ptest.ID("n1")
			for i := range 8000 {
				copy(want[2+8*i:], id[:8])
			}
			for range 200 { // each requests as many records as fit into a message
				if err := rw.WriteMsg(p2p.Msg{Code: 9, Payload: want}); err != nil {
					return err
				}
			}
			<-p.Done()
			return nil
		})
		defer srv.Close()
		time.Sleep(30 * time.Second)
		if q := r.nodes[0].g.Stats().Queued; q > 64<<20 {
			t.Errorf("%d bytes queued, want <= 64 MiB", q)
		}
		if !r.allSeeAlive(3)() {
			t.Error("a peer that does not read has disturbed the members")
		}
		start := time.Now()
		r.nodes[0].srv.Close()
		if d := time.Since(start); d > 4*time.Second {
			t.Errorf("Close took %v with a peer that does not read", d)
		}
	})
}

// Heartbeats travel as datagrams once a protocol has opened them.
func TestHeartbeats_AsDatagrams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, net: lan(t)}
		defer r.close()
		r.startWithDatagrams("n0", "n1")
		time.Sleep(time.Minute)
		if s := r.nodes[0].srv.Peers()[0].Stats(); s.DatagramsIn < 50 || s.DatagramsOut < 50 {
			t.Errorf("%d datagrams in and %d out in a minute, want one each second", s.DatagramsIn, s.DatagramsOut)
		}
		if !r.allSeeAlive(2)() {
			t.Error("the nodes do not see each other")
		}
	})
}

func TestHeartbeat_EmptyIfUnchanged(t *testing.T) {
	const heartbeat, brief = 0, 19
	runCluster(t, 1, lan(t), func(t *testing.T, r *rig) {
		x := r.make("n1")
		sizes := make(chan int, 64)
		var requests atomic.Int32
		run := x.srv.Protocols[0].Run
		x.srv.Protocols[0].Run = func(p *p2p.Peer, rw p2p.MsgReadWriter) error {
			return run(p, tap{rw, func(m p2p.Msg) bool { return m.Code != brief }, func(m p2p.Msg) {
				switch m.Code {
				case heartbeat:
					sizes <- len(m.Payload)
				case brief:
					requests.Add(1)
				}
			}})
		}
		r.nodes = append(r.nodes, x)
		if err := x.srv.Start(); err != nil {
			t.Fatal(err)
		}
		if size := <-sizes; size != 8 {
			t.Errorf("the first heartbeat has %d bytes, want 8", size)
		}
		for range 4 {
			<-sizes
		}
		if size := <-sizes; size != 0 {
			t.Errorf("a heartbeat of an unchanged table has %d bytes, want 0", size)
		}
		if n := requests.Load(); n != 1 {
			t.Errorf("the peer has asked %d times for empty heartbeats, want once, which 0.9.0 needs", n)
		}
		if err := r.nodes[0].g.SetMeta("k", []byte("v")); err != nil {
			t.Fatal(err)
		}
		if size := <-sizes; size != 8 {
			t.Errorf("the heartbeat after a change has %d bytes, want 8", size)
		}
		repairs := x.g.Stats().Repairs
		time.Sleep(20 * time.Second)
		if now := x.g.Stats().Repairs; now != repairs || !r.allSeeAlive(2)() {
			t.Errorf("%d repairs and the states %v, want none and two living members", now-repairs, x.states())
		}
	})
}

// A tap filters the messages that are written, and shows those that are read.
type tap struct {
	p2p.MsgReadWriter
	passes func(p2p.Msg) bool
	read   func(p2p.Msg)
}

func (t tap) WriteMsg(m p2p.Msg) error {
	if !t.passes(m) {
		return nil
	}
	return t.MsgReadWriter.WriteMsg(m)
}

func (t tap) ReadMsg() (p2p.Msg, error) {
	m, err := t.MsgReadWriter.ReadMsg()
	if err == nil {
		t.read(m)
	}
	return m, err
}
