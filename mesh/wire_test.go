package mesh

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"strings"
	"testing"

	"kith/node"
	"kith/p2p"
)

var zeros = strings.Repeat("00", 31)

var vectors = map[string]*message{
	"01":                          {code: codeWelcome, flags: flagServes},
	"030104c0000201765f":          {code: codeCard, flags: flagPortPerPeer | flagNoUDP, hosts: []netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:30303")}},
	"":                            {code: codeDial},
	"01aa" + zeros:                {code: codeSwarms, swarms: []swarmID{{0xaa}}},
	"aa" + zeros + "01bb" + zeros: {code: codeMembers, swarm: swarmID{0xaa}, members: []node.ID{{0xbb}}},
	"01aa" + zeros + "02":         {code: codeTies, ties: []tie{{swarmID{0xaa}, tieRing}}},
}

func TestMessage_Vectors(t *testing.T) {
	for want, m := range vectors {
		msg := m.encode()
		if got := hex.EncodeToString(msg.Payload); got != want {
			t.Errorf("encode(%+v) = %s, want %s", m, got, want)
		}
		for n := range msg.Payload {
			if _, err := parseMessage(p2p.Msg{Code: msg.Code, Payload: msg.Payload[:n]}); !errors.Is(err, p2p.DiscProtocolError) {
				t.Errorf("parseMessage of %d bytes of %s = %v, want a protocol error", n, want, err)
			}
		}
		msg.Payload = append(msg.Payload, "of a later version"...)
		if got, err := parseMessage(msg); !reflect.DeepEqual(got, m) {
			t.Errorf("parseMessage(%s) = %+v, %v, want %+v", want, got, err, m)
		}
	}
}

func TestMessage_TooLong(t *testing.T) {
	m := &message{code: codeSwarms, swarms: make([]swarmID, maxSwarms+1)}
	if _, err := parseMessage(m.encode()); !errors.Is(err, p2p.DiscProtocolError) {
		t.Errorf("parseMessage = %v, want a protocol error", err)
	}
}

// The expected values were computed with Python's hashlib, from the rules in docs/internals/WIRE.md.
func TestHomes_Vector(t *testing.T) {
	var relays relayList
	for i := range byte(9) {
		relays = append(relays, &node.Node{ID: node.ID{i + 1}})
	}
	swarm := swarmOf("chat")
	homes := relays.homes(swarm)
	if got, want := fmt.Sprintf("%x %d %d", swarm, homes[0][0], homes[1][0]), "0a3ee2383d9c052f91d063b26f95809a78d053bf05bdedfa03a957723eeed092 9 4"; got != want {
		t.Errorf("the swarm and its relays are %s, want %s", got, want)
	}
}

func FuzzParseMessage(f *testing.F) {
	for _, m := range vectors {
		f.Add(m.code, m.encode().Payload)
	}
	f.Fuzz(func(t *testing.T, code uint64, b []byte) {
		m, err := parseMessage(p2p.Msg{Code: code % codes, Payload: b})
		if err == nil && !bytes.HasPrefix(b, m.encode().Payload) {
			t.Errorf("encoding the parsed message = %x, want the beginning of %x", m.encode().Payload, b)
		}
	})
}
