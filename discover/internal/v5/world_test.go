package v5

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
	"kith/internal/seeded"
	"kith/node"
)

// A world is a simulated network of nodes that send nothing by themselves.
type world struct {
	*sim.Network
	t           testing.TB
	actors      map[netip.AddrPort]*testNode
	sentPackets []sentPacket // since the last call of flags
	drop        func(*sentPacket) bool
}

type sentPacket struct {
	from, to netip.AddrPort
	packet   []byte
}

type testNode struct {
	*Machine
	*sim.Node
	key     *crypto.PrivateKey
	contact table.Contact
	talks   []Talk
}

func newWorld(t testing.TB) *world {
	w := &world{Network: sim.New(seeded.Scenario(t, 1)), t: t, actors: make(map[netip.AddrPort]*testNode)}
	w.Delay, w.Jitter = 10*time.Millisecond, 0
	w.Watch = func(from, to netip.AddrPort, packet []byte) bool {
		if len(packet) < MinPacket || len(packet) > MaxPacket {
			t.Errorf("%v sent a packet of %d bytes", from, len(packet))
		}
		f := sentPacket{from, to, slices.Clone(packet)}
		w.sentPackets = append(w.sentPackets, f)
		return w.drop == nil || !w.drop(&f)
	}
	return w
}

// add creates a node, which depends only on n.
func (w *world) add(n byte) *testNode {
	w.t.Helper()
	secret := crypto.Keccak256([]byte{n})
	key, err := crypto.ParseKey(secret[:])
	if err != nil {
		w.t.Fatal(err)
	}
	a := &testNode{key: key}
	a.update(w.t, netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, n}), 30303), 1)
	w.boot(a)
	return a
}

func (w *world) boot(a *testNode) {
	self, err := node.FromRecord(a.contact.Record)
	if err != nil {
		w.t.Fatal(err)
	}
	loop := &overlay.Loop{Self: self}
	a.Machine = New(overlay.New(loop, rand.New(rand.NewPCG(1, 2))), a.key)
	a.Protocol = quietProtocol{a.Machine}
	a.Serve = func(_ time.Time, t *Talk) { a.talks = append(a.talks, *t) }
	a.Node = w.Add(a.contact.Addr, loop)
	w.actors[a.contact.Addr] = a
}

// A quietProtocol prevents the Overlay from sending requests.
type quietProtocol struct{ *Machine }

func (quietProtocol) Ping(time.Time, table.Contact, func(time.Time, error)) {}

func (quietProtocol) Find(time.Time, table.Contact, *overlay.Target, func(time.Time, []table.Contact, error)) {
}

func (quietProtocol) Record(time.Time, table.Contact, func(time.Time, *node.Record, error)) {}

func (a *testNode) update(t testing.TB, at netip.AddrPort, seq uint64) {
	t.Helper()
	r := new(node.Record)
	r.SetSeq(seq)
	for k, v := range map[string]any{"ip": at.Addr(), "udp": at.Port()} {
		if err := r.Set(k, v); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.Sign(a.key); err != nil {
		t.Fatal(err)
	}
	var ok bool
	if a.contact, ok = table.FromRecord(r, func(netip.AddrPort) bool { return true }); !ok {
		t.Fatal("a record without an address")
	}
	if a.Machine != nil {
		a.Loop().Self.Record = r
	}
}

// Loop resolves the ambiguity between Machine.Loop and Node.Loop.
func (a *testNode) Loop() *overlay.Loop { return a.Machine.Loop }

func (a *testNode) at() Endpoint { return Endpoint{a.contact.ID, a.contact.Addr} }

type result struct {
	times    int // how often it finished
	err      error
	took     time.Duration
	found    []table.Contact
	record   *node.Record
	response []byte
}

func (o *result) end(took time.Duration, err error) {
	o.times++
	o.took, o.err = took, err
}

func (a *testNode) ping(b *testNode) *result {
	o := new(result)
	a.Do(func(began time.Time) {
		a.Ping(began, b.contact, func(now time.Time, err error) { o.end(now.Sub(began), err) })
	})
	return o
}

func (a *testNode) ask(b *testNode, protocol string, request []byte) *result {
	o := new(result)
	a.Do(func(began time.Time) {
		a.Request(began, b.contact, protocol, request, func(now time.Time, response []byte, err error) {
			o.end(now.Sub(began), err)
			o.response = response
		})
	})
	return o
}

func (a *testNode) findNode(b *testNode, distances ...uint16) (*result, *call) {
	o := new(result)
	var asked *call
	a.Do(func(began time.Time) {
		a.Machine.findNode(began, b.contact, distances, func(now time.Time, c *call, err error) { o.end(now.Sub(began), err) })
		asked = a.calls[len(a.calls)-1]
	})
	return o, asked
}

func (w *world) run() { w.Run(3 * time.Second) }

// flags returns the flags of the packets sent since its last call.
func (w *world) flags() (all []byte) {
	w.t.Helper()
	for _, f := range w.sentPackets {
		h, _, err := w.actors[f.to].ring.mask.open(make([]byte, maxHeader), f.packet)
		if err != nil {
			w.t.Fatal(err)
		}
		all = append(all, h.flag())
	}
	w.sentPackets = nil
	return all
}

func (w *world) expect(what string, want ...byte) {
	w.t.Helper()
	if got := w.flags(); !slices.Equal(got, want) {
		w.t.Errorf("%s: packets with the flags %d, want %d", what, got, want)
	}
}

func (o *result) expectSuccess(t testing.TB, what string) {
	t.Helper()
	if o.times != 1 || o.err != nil {
		t.Errorf("%s ended %d times with %v, want once with nil", what, o.times, o.err)
	}
}
