package p2p

import (
	"context"
	"errors"
	"io"
	"iter"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/node"
)

// A fakeSession stays open and transfers nothing.
type fakeSession struct {
	Session
	remote node.ID
	done   chan struct{}
}

func (s *fakeSession) Remote() node.ID            { return s.remote }
func (s *fakeSession) Done() <-chan struct{}      { return s.done }
func (s *fakeSession) Err() error                 { return nil }
func (s *fakeSession) Stats() SessionStats        { return SessionStats{} }
func (s *fakeSession) RemoteAddr() netip.AddrPort { return netip.AddrPort{} }

func newFakeSession(id node.ID) *fakeSession {
	return &fakeSession{remote: id, done: make(chan struct{})}
}

func testCore(self node.ID, edit func(*Server)) *core {
	s := &Server{Policy: OnDemand}
	if edit != nil {
		edit(s)
	}
	return &core{
		cfg:     s.config(),
		local:   node.NewLocal(self, node.Cert),
		conns:   make(map[node.ID]*conn),
		relayed: make(map[node.ID]*conn),
		slots:   newSlotTable(),
		dials:   make(map[target]*sharedDial),
		pending: make(map[*handshake]bool),
		trusted: make(map[node.ID]bool), open: make(map[*Peer]bool),
		changed: make(chan struct{}),
	}
}

func TestAdmit_Duplicate(t *testing.T) {
	small, large := node.ID{1}, node.ID{2}
	const in, out = true, false
	for _, tt := range []struct {
		name         string
		self, remote node.ID
		oldIn        bool
		oldEpoch     uint64
		oldStage     stage
		newIn        bool
		newEpoch     uint64
		want         error // nil: the new connection replaces the old one
	}{
		{"later run", small, large, in, 1, open, in, 2, nil},
		{"later run, we had dialled", small, large, out, 1, open, in, 2, nil},
		{"earlier run", small, large, in, 2, open, in, 1, DiscSuperseded},
		{"a check without a generation", small, large, in, 2, open, in, 0, DiscAlreadyConnected},
		{"same side again", small, large, in, 1, open, in, 1, nil},
		{"both dialled, theirs has the smaller id", large, small, out, 1, open, in, 1, nil},
		{"both dialled, ours has the smaller id", small, large, out, 1, open, in, 1, DiscAlreadyConnected},
		{"both dialled, theirs is older and smaller", large, small, in, 1, open, out, 1, DiscAlreadyConnected},
		{"both dialled, theirs is older and larger", small, large, in, 1, open, out, 1, nil},
		{"our hello is on its way, ours is smaller", small, large, out, 0, greeting, in, 7, DiscAlreadyConnected},
		{"our hello is on its way, theirs is smaller", large, small, out, 0, greeting, in, 7, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := testCore(tt.self, nil)
			old := &conn{session: newFakeSession(tt.remote), inbound: tt.oldIn, epoch: tt.oldEpoch, stage: tt.oldStage}
			c.conns[tt.remote] = old
			replaced, err := c.admit(&conn{session: newFakeSession(tt.remote), inbound: tt.newIn}, Hello{Epoch: tt.newEpoch})
			if !errors.Is(err, tt.want) || (tt.want == nil && err != nil) {
				t.Errorf("admit = %v, want %v", err, tt.want)
			}
			if replaced != old {
				t.Errorf("admit returned connection %v, want the old one", replaced)
			}
		})
	}
}

// Without epochs, as over RLPx, an open connection is never replaced. While the peer can still reject
// ours, the node with the larger id waits.
func TestAdmit_DuplicateWithoutEpochs(t *testing.T) {
	small, large := node.ID{1}, node.ID{2}
	for _, tt := range []struct {
		name         string
		self, remote node.ID
		oldIn, newIn bool
		age          time.Duration // since our hello
		want         error
	}{
		{"dialled twice", small, large, true, true, 0, DiscAlreadyConnected},
		{"we have dialled later", large, small, true, false, 0, DiscAlreadyConnected},
		{"crossing, ours has the smaller id", small, large, false, true, 0, DiscAlreadyConnected},
		{"crossing, theirs has the smaller id", large, small, false, true, crossingTime - time.Second, errCrossing},
		{"not rejected in time", large, small, false, true, crossingTime, DiscAlreadyConnected},
	} {
		synctest.Test(t, func(t *testing.T) {
			for stage := range open + 1 {
				c := testCore(tt.self, nil)
				c.conns[tt.remote] = &conn{session: newFakeSession(tt.remote), inbound: tt.oldIn, stage: stage, claimed: time.Now().Add(-tt.age)}
				if _, err := c.admit(&conn{session: newFakeSession(tt.remote), inbound: tt.newIn}, Hello{}); !errors.Is(err, tt.want) {
					t.Errorf("%s, stage %d: admit = %v, want %v", tt.name, stage, err, tt.want)
				}
			}
		})
	}
}

func TestAdmit_BothSidesKeepTheSameConnection(t *testing.T) {
	for _, ids := range [][2]node.ID{{{1}, {2}}, {{2}, {1}}, {{0xff}, {0xfe, 9}}} {
		a, b := ids[0], ids[1]
		keepsThatOfA := func(self, remote node.ID, oldIn bool) bool { // the connection that a has dialled
			c := testCore(self, nil)
			c.conns[remote] = &conn{session: newFakeSession(remote), inbound: oldIn, epoch: 5, stage: open}
			n := &conn{session: newFakeSession(remote), inbound: !oldIn}
			keepsInbound := oldIn
			if _, err := c.admit(n, Hello{Epoch: 5}); err == nil {
				keepsInbound = n.inbound
			}
			return keepsInbound == (self == b)
		}
		want := keepsThatOfA(a, b, true)
		for _, oldIn := range []bool{true, false} {
			if keepsThatOfA(a, b, oldIn) != want || keepsThatOfA(b, a, oldIn) != want {
				t.Errorf("%v and %v keep different connections", a.Short(), b.Short())
			}
		}
	}
}

func TestAdmit_RelayedAndDirect(t *testing.T) {
	const relayed, direct, in, out = true, false, true, false
	for _, tt := range []struct {
		name     string
		old, new bool // kind
		oldStage stage
		newIn    bool
		newEpoch uint64
		want     error
	}{
		{"a direct one replaces a relayed one", relayed, direct, open, in, 5, nil},
		{"the same, dialled by us", relayed, direct, open, out, 5, nil},
		{"a relayed one does not replace a direct one", direct, relayed, open, in, 5, DiscAlreadyConnected},
		{"the direct one is being opened", direct, relayed, opening, in, 5, DiscAlreadyConnected},
		{"the peer may still reject the direct one", direct, relayed, greeting, in, 5, nil},
		{"the peer has accepted ours before the direct one", direct, relayed, open, out, 5, nil},
		{"a later run, relayed", direct, relayed, open, in, 6, nil},
		{"an earlier run, direct", relayed, direct, open, in, 4, DiscSuperseded},
	} {
		c := testCore(node.ID{1}, nil)
		old := &conn{session: newFakeSession(node.ID{2}), relayed: tt.old, inbound: true, epoch: 5, stage: tt.oldStage}
		c.sameKind(old)[node.ID{2}] = old
		_, err := c.admit(&conn{session: newFakeSession(node.ID{2}), relayed: tt.new, inbound: tt.newIn}, Hello{Epoch: tt.newEpoch})
		if !errors.Is(err, tt.want) || tt.want == nil && err != nil {
			t.Errorf("%s: admit = %v, want %v", tt.name, err, tt.want)
		}
	}
}

func TestAdmit_DeadDuplicateIsReplaced(t *testing.T) {
	c := testCore(node.ID{1}, nil)
	dead := newFakeSession(node.ID{2})
	close(dead.done)
	c.conns[node.ID{2}] = &conn{session: dead, inbound: true, epoch: 9, stage: open}
	if _, err := c.admit(&conn{session: newFakeSession(node.ID{2}), inbound: true}, Hello{Epoch: 9}); err != nil {
		t.Errorf("admit = %v, want nil: the old session has ended", err)
	}
}

func TestAdmit_Rejects(t *testing.T) {
	run := func(*Peer, MsgReadWriter) error { return nil }
	edit := func(s *Server) {
		s.MaxPeers, s.Protocols = 2, []Protocol{{Name: "foo", Version: 1, Length: 1, Run: run}}
	}
	foo := []Cap{{"foo", 1}}
	fill := func(c *core) {
		for i := range 2 {
			id := node.ID{10 + byte(i)}
			c.conns[id] = &conn{session: newFakeSession(id), stage: open}
			c.occupyLocked(c.conns[id])
		}
	}
	for _, tt := range []struct {
		name   string
		remote node.ID
		caps   []Cap
		setup  func(*core)
		want   error
	}{
		{"self", node.ID{1}, foo, nil, DiscSelf},
		{"no shared protocol", node.ID{2}, []Cap{{"foo", 2}, {"eth", 68}}, nil, DiscUselessPeer},
		{"full", node.ID{2}, foo, fill, DiscTooManyPeers},
		{"closing", node.ID{2}, foo, func(c *core) { c.closing = true }, DiscQuitting},
		{"trusted and full", node.ID{2}, foo, func(c *core) { fill(c); c.trusted[node.ID{2}] = true }, nil},
		{"free slot", node.ID{2}, foo, nil, nil},
	} {
		c := testCore(node.ID{1}, edit)
		if tt.setup != nil {
			tt.setup(c)
		}
		_, err := c.admit(&conn{session: newFakeSession(tt.remote), inbound: true}, Hello{Caps: tt.caps})
		if !errors.Is(err, tt.want) || (tt.want == nil && err != nil) {
			t.Errorf("%s: admit = %v, want %v", tt.name, err, tt.want)
		}
	}
	c := testCore(node.ID{1}, edit)
	_, err := c.admit(&conn{session: newFakeSession(node.ID{2})}, Hello{Caps: []Cap{{"eth", 68}}})
	if want := "no shared protocol; offered: eth/68"; err == nil || err.Error() != want {
		t.Errorf("admit = %v, want %q", err, want)
	}
	var many []Cap
	for range 100 {
		many = append(many, Cap{"\x1b[2J\x00", 1})
	}
	if got, want := capText(many), strings.Repeat("?[2J?/1 ", 16)+"…"; got != want {
		t.Errorf("capText = %q, want %q", got, want)
	}
}

func TestAdmit_InboundLimit(t *testing.T) {
	none := func(*Server) {}
	discovery := func(s *Server) { s.Discovery = []Discovery{nil} }
	candidates := func(s *Server) {
		s.Protocols = []Protocol{{Name: "x", DialCandidates: func(context.Context) iter.Seq[*node.Node] { return nil }}}
	}
	noDial := func(s *Server) { discovery(s); s.NoDial = true }
	for _, tt := range []struct {
		name              string
		maxPeers, present int
		source            func(*Server)
		inbound           bool
		want              string // empty: admitted
	}{
		{"third inbound peer of 3", 3, 2, discovery, true, "too many peers: 2 of 2 inbound"},
		{"third inbound peer of 3, with DialCandidates", 3, 2, candidates, true, "too many peers: 2 of 2 inbound"},
		{"dialled", 3, 2, discovery, false, ""},
		{"dialled, full", 3, 3, discovery, false, "too many peers: 3 of 3"},
		{"no source", 3, 2, none, true, ""},
		{"NoDial", 3, 2, noDial, true, ""},
		{"no source, full", 3, 3, none, true, "too many peers: 3 of 3"},
		{"MaxPeers 1", 1, 0, discovery, true, ""},
	} {
		c := testCore(node.ID{1}, func(s *Server) {
			s.Policy, s.MaxPeers = Fill, tt.maxPeers
			tt.source(s)
		})
		for i := range tt.present {
			id := node.ID{10 + byte(i)}
			c.conns[id] = &conn{session: newFakeSession(id), inbound: true, stage: open}
			c.occupyLocked(c.conns[id])
		}
		const setting = " (max_sessions, open.max_peers, or MaxPeers in Go)"
		_, err := c.admit(&conn{session: newFakeSession(node.ID{2}), inbound: tt.inbound}, Hello{Caps: []Cap{{"x", 0}}})
		if (tt.want == "") != (err == nil) || err != nil && (err.Error() != tt.want+setting || !errors.Is(err, DiscTooManyPeers)) {
			t.Errorf("%s: admit = %v, want %q", tt.name, err, tt.want+setting)
		}
	}
}

func TestHasDuplicate(t *testing.T) {
	c := testCore(node.ID{1}, nil)
	id := node.ID{2}
	mine := &conn{session: newFakeSession(id)}
	if c.hasDuplicate(mine, io.EOF) || !c.hasDuplicate(mine, &DisconnectError{Reason: DiscAlreadyConnected, Remote: true}) {
		t.Error("without another connection, hasDuplicate does not depend on the peer's reason alone")
	}
	s := newFakeSession(id)
	c.conns[id] = &conn{session: s, inbound: true, stage: opening}
	if !c.hasDuplicate(mine, io.EOF) { // we have closed our session, which returns an error of the network
		t.Error("hasDuplicate = false with another connection")
	}
	close(s.done)
	if c.hasDuplicate(mine, io.EOF) {
		t.Error("hasDuplicate = true with a dead connection")
	}
}

func TestSetConn_OldPeerIsDownFirst(t *testing.T) {
	id := node.ID{2}
	for name, tt := range map[string]struct {
		closing *DisconnectError
		want    error
	}{"replaced": {nil, DiscSuperseded}, "closing": {newDisconnectError(DiscIdle), DiscIdle}} {
		c := testCore(node.ID{1}, nil)
		events := newEventQueue()
		c.events.Subscribe(t.Context(), events)
		old, n := &conn{session: newFakeSession(id), stage: open}, &conn{session: newFakeSession(id), stage: opening}
		old.peer = &Peer{core: c, session: old.session, closing: tt.closing}
		c.conns[id] = old
		c.setConnLocked(n, DiscSuperseded)
		e, ok := events.Take()
		if !ok || e.Kind != PeerDown || e.Peer != old.peer || !errors.Is(e.Err, tt.want) {
			t.Errorf("%s: event %v %v, want down %v", name, e.Kind, e.Err, tt.want)
		}
		if err := c.addPeer(old, old.peer); !errors.Is(err, DiscAlreadyConnected) || c.conns[id] != n {
			t.Errorf("%s: addPeer of the old connection = %v, want %v", name, err, DiscAlreadyConnected)
		}
	}
}

func TestShared(t *testing.T) {
	ours := []Protocol{{Name: "b", Version: 2}, {Name: "b", Version: 1}, {Name: "a", Version: 1}, {Name: "c", Version: 3}}
	got := shared(ours, []Cap{{"a", 1}, {"b", 1}, {"b", 2}, {"b", 3}, {"c", 4}})
	if len(got) != 2 || got[0].Cap() != (Cap{"a", 1}) || got[1].Cap() != (Cap{"b", 2}) {
		t.Errorf("shared = %v, want a/1 b/2", got)
	}
}
