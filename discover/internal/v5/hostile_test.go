package v5

import (
	"bytes"
	"encoding/binary"
	"errors"
	"net/netip"
	"testing"
	"time"

	"kith/discover/internal/overlay"
	"kith/node"
	"kith/rlp"
)

// fakeEndpoint returns the n-th endpoint of an attacker. 256 consecutive ones have different
// addresses.
func fakeEndpoint(n uint32) Endpoint {
	var id node.ID
	binary.BigEndian.PutUint32(id[:], n)
	ip := [4]byte{20, byte(n >> 8), byte(n >> 16), byte(n)}
	return Endpoint{id, netip.AddrPortFrom(netip.AddrFrom4(ip), 30303)}
}

// randomPacket returns the shortest possible ordinary packet, which cannot be decrypted.
func randomPacket(from node.ID, to node.ID) []byte {
	return finish(appendOrdinary(nil, randomIV(), randomNonce(), from), 0, newMask(to), nil, nil)
}

// deliver passes a packet to the node. It returns the packets that the node sends, and the reason
// if it drops the packet.
func (a *testNode) deliver(w *world, from netip.AddrPort, packet []byte) ([]overlay.Packet, error) {
	a.Loop().Take(overlay.Out{})
	h, sealed, err := a.ring.mask.open(a.header, packet)
	if err == nil {
		err = a.receive(w.Now, from, h, sealed)
	}
	return a.Loop().Take(overlay.Out{}).Packets, err
}

// A node sends at most as many bytes to forged addresses as it receives from them, and few packets
// to any single one.
func TestReceive_NoAmplification(t *testing.T) {
	const each = 30_000
	w := newWorld(t)
	a := w.add(1)
	var in, out int
	flood := func(from Endpoint) {
		packet := randomPacket(from.ID, a.contact.ID)
		in += len(packet)
		sent, _ := a.deliver(w, from.Addr, packet)
		for _, s := range sent {
			out += len(s.Bytes)
			if s.To != from.Addr || len(s.Bytes) > len(packet) {
				t.Fatalf("%d bytes from %v caused %d bytes to %v", len(packet), from.Addr, len(s.Bytes), s.To)
			}
		}
	}
	for n := range uint32(each) {
		w.Now = w.Now.Add(10 * time.Microsecond)
		flood(fakeEndpoint(n))
	}
	if out == 0 || out > in {
		t.Errorf("sent %d bytes for %d received", out, in)
	}
	if n := len(a.ring.challenges.at); n > maxChallenges {
		t.Errorf("%d pending challenges, want at most %d", n, maxChallenges)
	}
	if nodes, _ := a.Table.Len(); nodes+len(a.ring.sessions.at)+len(a.calls) > 0 {
		t.Error("the node stores endpoints that have proved nothing")
	}
	in, out = 0, 0
	victim, seconds := fakeEndpoint(0), 10
	for n := range uint32(each) {
		w.Now = w.Now.Add(time.Duration(seconds) * time.Second / each)
		victim.ID = fakeEndpoint(n).ID
		flood(victim)
	}
	if most := (limitBurst + seconds*limitRate) * MinPacket; out > most {
		t.Errorf("sent %d bytes to one address in %d seconds, want at most %d", out, seconds, most)
	}
}

func TestPing_NewNodeDuringFlood(t *testing.T) {
	w := newWorld(t)
	a, b := w.add(1), w.add(2)
	next := uint32(0)
	w.drop = func(f *sentPacket) bool {
		for range 1000 { // for each packet of the two nodes
			next++
			from := fakeEndpoint(next)
			b.Machine.Receive(w.Now, from.Addr, randomPacket(from.ID, b.contact.ID))
		}
		b.Loop().Take(overlay.Out{})
		return false
	}
	a.ping(b).runAndExpectSuccess(w, "a ping")
}

func TestSession_OneAddress(t *testing.T) {
	w, a, b := connected(t)
	packet, _, ok := a.ring.seal(nil, b.at(), (&Ping{}).Append(nil))
	if !ok {
		t.Fatal("no session")
	}
	elsewhere := w.add(9).contact.Addr
	out, err := b.deliver(w, elsewhere, packet)
	if !errors.Is(err, errUnproven) || len(out) != 1 || out[0].To != elsewhere || len(out[0].Bytes) != MinPacket {
		t.Errorf("from another address: %v, reply %+v, want a challenge", err, out)
	}
	if _, err := b.deliver(w, a.contact.Addr, packet); err != nil {
		t.Errorf("from its own address: %v", err)
	}
}

// A replayed packet has no effect, at once or later, except that a random packet causes a
// challenge.
func TestReceive_Replays(t *testing.T) {
	w, a, b := connected(t)
	for range 3 {
		a.ping(b)
		a.ask(b, "p", nil)
		a.findNode(b, 0)
		w.run()
	}
	recorded, talks := w.sentPackets, len(b.talks)
	for _, after := range []time.Duration{0, time.Second, 24 * time.Hour} {
		w.Now = w.Now.Add(after)
		for i, f := range recorded {
			out, err := w.actors[f.to].deliver(w, f.from, f.packet)
			if err == nil {
				t.Errorf("packet %d was accepted again after %v", i, after)
			}
			for _, s := range out {
				if len(s.Bytes) > len(f.packet) {
					t.Errorf("packet %d caused a reply of %d bytes after %v", i, len(s.Bytes), after)
				}
			}
		}
	}
	if len(b.talks) != talks {
		t.Errorf("%d requests were served again", len(b.talks)-talks)
	}
	w.flags()
	a.ping(b).runAndExpectSuccess(w, "a ping")
	w.expect("session after the replays", ordinary, ordinary)
}

// Hundreds of IDs in one /24 get at most ten places.
func TestTable_ManyIDsInOneNetwork(t *testing.T) {
	const ids = 200
	w := newWorld(t)
	a := w.add(1)
	for i := range ids {
		attacker := w.add(byte(2 + i))
		attacker.update(t, netip.AddrPortFrom(netip.AddrFrom4([4]byte{20, 1, 1, byte(i)}), 30303), 1)
		w.boot(attacker)
		attacker.ping(a)
		w.Run(100 * time.Millisecond)
	}
	if n := len(a.ring.sessions.at); n != ids {
		t.Errorf("%d sessions, want %d", n, ids)
	}
	if n := len(a.Table.All()); n == 0 || n > 10 {
		t.Errorf("%d nodes of one network are in the table, want 1 to 10", n)
	}
}

func TestChallenge_RepeatedWhilePending(t *testing.T) {
	w := newWorld(t)
	a := w.add(1)
	attacker := fakeEndpoint(1)
	dared := func() []byte {
		t.Helper()
		out, _ := a.deliver(w, attacker.Addr, randomPacket(attacker.ID, a.contact.ID))
		if len(out) != 1 {
			t.Fatalf("%d packets, want a challenge", len(out))
		}
		return out[0].Bytes
	}
	first := dared()
	w.Now = w.Now.Add(challengeTimeout - 1)
	if again := dared(); !bytes.Equal(again, first) {
		t.Errorf("reply to the second packet = %x, want %x", again, first)
	}
	w.Now = w.Now.Add(1)
	if later := dared(); bytes.Equal(later, first) {
		t.Error("the challenge is the same after its timeout")
	}
}

func TestAcceptHandshake_Invalid(t *testing.T) {
	w := newWorld(t)
	a, b, other := w.add(1), w.add(2), w.add(9)
	// A forgery contains the inputs of a handshake.
	type forgery struct {
		ring    *keyring
		h       header
		record  *node.Record
		corrupt int // index, from the end, of the byte of the packet that is changed
	}
	for name, c := range map[string]struct {
		change func(l *forgery)
		want   error
	}{
		"honest":                {func(*forgery) {}, nil},
		"another node's record": {func(l *forgery) { l.record = other.contact.Record }, errOtherRecord},
		"no record":             {func(l *forgery) { binary.BigEndian.PutUint64(l.h[authAt+16:], 1<<40) }, errNoRecord},
		"another challenge":     {func(l *forgery) { l.h[0] ^= 1 }, errBadSignature},
		"another key": {func(l *forgery) {
			l.ring = newKeyring(other.key)
			l.ring.id = a.contact.ID
		}, errBadSignature},
		"a changed message": {func(l *forgery) { l.corrupt = 1 }, errBadMessage},
		"a changed record":  {func(l *forgery) { l.corrupt = tagSize + len((&Ping{}).Append(nil)) + 1 }, node.ErrBadRecord},
	} {
		t.Run(name, func(t *testing.T) {
			w.boot(b)
			out, _ := b.deliver(w, a.contact.Addr, randomPacket(a.contact.ID, b.contact.ID))
			h, _, err := a.ring.mask.open(make([]byte, maxHeader), out[0].Bytes)
			if err != nil {
				t.Fatal(err)
			}
			l := forgery{a.ring, h, a.contact.Record, 0}
			c.change(&l)
			answer, _ := l.ring.answerChallenge(nil, &b.contact, other.key, l.h, l.record, (&Ping{}).Append(nil))
			if l.corrupt > 0 {
				answer[len(answer)-l.corrupt] ^= 1
			}
			if _, err = b.deliver(w, a.contact.Addr, answer); !errors.Is(err, c.want) {
				t.Errorf("%v, want %v", err, c.want)
			}
			if n := len(b.ring.sessions.at); (n == 1) != (c.want == nil) {
				t.Errorf("%d sessions after %v", n, err)
			}
			if out, err := b.deliver(w, a.contact.Addr, answer); !errors.Is(err, errUnasked) || len(out) > 0 {
				t.Errorf("the same handshake again: %v, %d packets, want %v and none", err, len(out), errUnasked)
			}
		})
	}
}

// Challenges for packets that were not sent, or not to that address, are ignored.
func TestOnChallenge_Unsolicited(t *testing.T) {
	w := newWorld(t)
	a, b := w.add(1), w.add(2)
	a.ping(b)
	a.ping(b) // is waiting and has no nonce yet
	for name, c := range map[string]struct {
		nonce Nonce
		from  netip.AddrPort
	}{
		"no nonce":        {Nonce{}, b.contact.Addr},
		"another nonce":   {randomNonce(), b.contact.Addr},
		"another address": {a.calls[0].nonce, fakeEndpoint(1).Addr},
	} {
		packet := finish(appendChallenge(nil, randomIV(), c.nonce, [16]byte{}, 0), 0, newMask(a.contact.ID), nil, nil)
		if out, err := a.deliver(w, c.from, packet); !errors.Is(err, errUnasked) || len(out) > 0 {
			t.Errorf("%s: %v, %d packets, want %v and none", name, err, len(out), errUnasked)
		}
	}
}

func TestOnResponse_Unsolicited(t *testing.T) {
	w, a, b := connected(t)
	c := w.add(3)
	a.ping(c).runAndExpectSuccess(w, "a ping")
	_, asked := a.findNode(b, 0)
	for name, m := range map[string]struct {
		from   *testNode
		answer message
	}{
		"another id":   {b, &Nodes{Total: 1, Records: []rlp.Raw{rawOf(t, c.contact.Record)}}},
		"another kind": {b, &Pong{ID: asked.id, To: a.contact.Addr}},
		"another node": {c, &Nodes{ID: asked.id, Total: 1}},
	} {
		packet, _, _ := m.from.ring.seal(nil, a.at(), m.answer.Append(nil))
		if _, err := a.deliver(w, m.from.contact.Addr, packet); !errors.Is(err, errUnasked) {
			t.Errorf("%s: %v, want %v", name, err, errUnasked)
		}
	}
}

// A node claims with every PING that it has a newer record, but never returns one.
func TestRequestRecord_OneAtATime(t *testing.T) {
	w := newWorld(t)
	a, b := w.add(1), w.add(2)
	b.update(t, fakeEndpoint(1).Addr, 1) // another address than the real one, so that the newer record is needed
	b.contact.Addr = b.Node.Addr
	b.ping(a).runAndExpectSuccess(w, "a ping")
	for n := range uint64(100) {
		b.send(a, &Ping{Seq: 1000 + n})
	}
	w.Run(15 * time.Millisecond)
	if len(a.calls) != 1 {
		t.Errorf("%d calls, want 1", len(a.calls))
	}
	w.run()
	if len(a.calls) != 0 {
		t.Errorf("%d calls did not end", len(a.calls))
	}
}

func TestReceive_PacketSizes(t *testing.T) {
	w := newWorld(t)
	a := w.add(1)
	junk := make([]byte, 2000)
	for i := range junk {
		junk[i] = byte(w.Rand.Uint32())
	}
	for _, size := range []int{0, 1, MinPacket - 1, MinPacket, MaxPacket, MaxPacket + 1, len(junk)} {
		if a.Machine.Receive(w.Now, fakeEndpoint(1).Addr, junk[:size]) {
			t.Errorf("Receive accepted %d random bytes", size)
		}
		long := append(randomPacket(fakeEndpoint(1).ID, a.contact.ID), junk...)[:max(size, 71)]
		if got := a.Machine.Receive(w.Now, fakeEndpoint(1).Addr, long); got != (size <= MaxPacket) {
			t.Errorf("Receive of a packet of %d bytes = %v", len(long), got)
		}
	}
	if want := (Count{Received: 5, Unproven: 5}); a.Count != want {
		t.Errorf("Count = %+v, want %+v", a.Count, want)
	}
}

func TestLimit_ClockSetBack(t *testing.T) {
	l, now := newLimit(), time.Unix(1766000000, 0)
	to := fakeEndpoint(1).Addr.Addr()
	for l.allow(now, to) {
	}
	if now = now.Add(-time.Hour); !l.allow(now, to) {
		t.Error("allow = false after the clock was set back")
	}
}

// The request is too long for a handshake, so a PING is sent first.
func TestOnChallenge_DuplicateIgnored(t *testing.T) {
	w := newWorld(t)
	a, b := w.add(1), w.add(2)
	var pendingChallenge *sentPacket
	w.drop = func(f *sentPacket) bool {
		if f.from == b.contact.Addr && pendingChallenge == nil {
			c := *f
			pendingChallenge = &c
		}
		return f.from == b.contact.Addr
	}
	o := a.ask(b, "test", make([]byte, MaxTalk-4))
	w.Run(100 * time.Millisecond)
	if pendingChallenge == nil {
		t.Fatal("received no challenge")
	}
	out := 0
	for range 100 {
		sent, _ := a.deliver(w, b.contact.Addr, pendingChallenge.packet)
		out += len(sent)
	}
	if out > 1 || len(a.calls) > 2 {
		t.Errorf("100 copies of a challenge caused %d handshakes and %d calls", out, len(a.calls))
	}
	w.run()
	if o.times != 1 {
		t.Errorf("the request ended %d times, want once", o.times)
	}
}

func TestPing_KnownNodeDuringFlood(t *testing.T) {
	w := newWorld(t)
	a, b := w.add(1), w.add(2)
	b.Table.MarkLive(w.Now, a.contact)
	b.Node.Receive = func(from netip.AddrPort, packet []byte) {
		b.Do(func(now time.Time) {
			for n := uint32(0); b.Loop().AllowVerify(now, fakeEndpoint(n).Addr.Addr(), false); n += 256 {
			}
			b.Loop().Receive(now, from, packet)
		})
	}
	a.ping(b).runAndExpectSuccess(w, "a ping")
}
