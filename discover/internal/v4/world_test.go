package v4_test

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"kith/crypto"
	"kith/discover/internal/overlay"
	"kith/discover/internal/sim"
	"kith/discover/internal/table"
	"kith/discover/internal/v4"
	"kith/internal/seeded"
	"kith/node"
)

// A world is a simulated network of nodes that use discv4.
type world struct {
	*sim.Network
	t     testing.TB
	keys  *sim.Keys
	nodes []*host
}

type host struct {
	*v4.Machine
	*sim.Node
	self table.Contact
}

func newWorld(t testing.TB, seed uint64) *world {
	return &world{Network: sim.New(seeded.Scenario(t, seed)), t: t, keys: sim.NewKeys()}
}

// contact creates a key and a signed record with the address at.
func (w *world) contact(at netip.AddrPort) (table.Contact, *crypto.PrivateKey) {
	w.t.Helper()
	var seed [32]byte
	for i := range seed {
		seed[i] = byte(w.Rand.Uint32())
	}
	key, err := crypto.ParseKey(seed[:])
	if err != nil {
		w.t.Fatal(err)
	}
	r := new(node.Record)
	r.SetSeq(1)
	for k, v := range map[string]any{"ip": at.Addr(), "udp": at.Port(), "tcp": at.Port()} {
		if err := r.Set(k, v); err != nil {
			w.t.Fatal(err)
		}
	}
	if err := r.Sign(key); err != nil {
		w.t.Fatal(err)
	}
	c, ok := table.FromRecord(r, func(netip.AddrPort) bool { return true })
	if !ok {
		w.t.Fatalf("no contact from %v", r)
	}
	return c, key
}

func (w *world) randomAddr() netip.AddrPort {
	for {
		var ip [4]byte
		for i := range ip {
			ip[i] = byte(w.Rand.Uint32())
		}
		a := netip.AddrPortFrom(netip.AddrFrom4(ip), 30303)
		if table.Plausible(netip.MustParseAddr("8.8.8.8"), a) && !a.Addr().IsPrivate() {
			return a
		}
	}
}

func (w *world) join(boot ...*host) *host {
	c, key := w.contact(w.randomAddr())
	n, err := node.FromRecord(c.Record)
	if err != nil {
		w.t.Fatal(err)
	}
	loop := &overlay.Loop{Self: n}
	o := overlay.New(loop, rand.New(rand.NewPCG(w.Rand.Uint64(), 0)))
	var known []table.Contact
	for _, b := range boot {
		c := b.self
		c.Record = nil // an enode URL contains no record
		known = append(known, c)
	}
	o.Bootstrap(w.Now, known)
	m := v4.New(o, key)
	m.Key, m.Recover, m.Decode = w.keys.Of(key.Public()), w.keys.Recover, w.keys.Decode
	h := &host{Machine: m, self: c}
	h.Node = w.Add(c.Addr, loop)
	w.nodes = append(w.nodes, h)
	return h
}

func (w *world) nearest(target node.ID, n int) []node.ID {
	var ids []node.ID
	for _, h := range w.nodes {
		ids = append(ids, h.self.ID)
	}
	slices.SortFunc(ids, func(a, b node.ID) int {
		for i := range target {
			if x, y := a[i]^target[i], b[i]^target[i]; x != y {
				return int(x) - int(y)
			}
		}
		return 0
	})
	return ids[:min(n, len(ids))]
}

// A fakeNode sends what a test tells it to, from any address.
type fakeNode struct {
	w            *world
	self         table.Contact
	key          sim.Key
	packets      []v4.Packet // received packets in order
	answersPings bool
}

func (w *world) fakeNode() *fakeNode {
	c, key := w.contact(w.randomAddr())
	s := &fakeNode{w: w, self: c, key: w.keys.Of(key.Public())}
	s.listen(c.Addr)
	return s
}

type message interface {
	Append(dst []byte, key v4.Signer) ([]byte, v4.Hash)
}

func (s *fakeNode) listen(at netip.AddrPort) {
	s.w.Add(at, nil).Receive = func(from netip.AddrPort, b []byte) {
		p, err := v4.Open(b)
		if err != nil {
			s.w.t.Errorf("%v sent an invalid packet: %v", from, err)
			return
		}
		s.packets = append(s.packets, p)
		if s.answersPings && p.Kind == v4.PingKind {
			s.send(at, from, &v4.Pong{Ping: p.Hash, Expiry: s.expiry()})
		}
	}
}

func (s *fakeNode) expiry() v4.Expiry { return v4.ExpiryAt(s.w.Now.Add(20 * time.Second)) }

func (s *fakeNode) send(from, to netip.AddrPort, m message) v4.Hash {
	b, hash := m.Append(nil, s.key)
	s.w.Send(from, to, b)
	return hash
}

// responses returns the kinds of the responses since the last call. Requests are ignored, because
// the node may send some at any time.
func (s *fakeNode) responses() (kinds []v4.Kind) {
	s.w.Run(time.Second)
	for _, p := range s.packets {
		if p.Kind%2 == 0 {
			kinds = append(kinds, p.Kind)
		}
	}
	s.packets = nil
	return kinds
}

func (s *fakeNode) expect(t *testing.T, what string, want ...v4.Kind) {
	t.Helper()
	got := s.responses()
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(got, want) {
		t.Errorf("%s: responses of kinds %v, want %v", what, got, want)
	}
}

// bond proves the address of the fake node.
func (s *fakeNode) bond(t *testing.T, h *host) {
	t.Helper()
	s.answersPings = true
	s.send(s.self.Addr, h.self.Addr, &v4.Ping{Expiry: s.expiry()})
	s.expect(t, "first PING", v4.PongKind)
}

type rawMessage struct {
	kind v4.Kind
	data []byte
}

func (o rawMessage) Append(dst []byte, key v4.Signer) ([]byte, v4.Hash) {
	return v4.Seal(dst, o.kind, o.data, key)
}
