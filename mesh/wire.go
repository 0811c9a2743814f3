package mesh

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"net/netip"

	"kith/internal/cursor"
	"kith/node"
	"kith/p2p"
)

// The messages of kith-mesh/1. Each list begins with its length in one byte. Further codes, flags and bytes at the
// end are ignored.
//
//	0  welcome  flags 1: 01 the sender is a relay
//	1  card     flags 1: 01 a port for each peer, 02 no UDP, 04 no router · list of (length 1 · IP address · port 2)
//	2  dial     empty
//	3  swarms   list of (swarm 32)
//	4  members  swarm 32 · list of (ID 32)
//	5  ties     list of (swarm 32 · kind 1)
const (
	codeWelcome = iota
	codeCard
	codeDial
	codeSwarms
	codeMembers
	codeTies
	codes = 16
)

const (
	flagServes      = 1
	flagPortPerPeer = 1
	flagNoUDP       = 2
	flagNoRouter    = 4

	maxMessage = 4096
	maxHosts   = 6
	maxSwarms  = 32
	maxListed  = 16 // members in one message
)

// A swarmID stands for the name of a swarm, which is never sent.
type swarmID [32]byte

func swarmOf(name string) swarmID { return sha256.Sum256([]byte("kith swarm 1 " + name)) }

// A tie says what the sender needs a session for.
type tie struct {
	swarm swarmID
	kind  tieKind
}

type tieKind uint8

const (
	tieSpare    tieKind = 1 // the receiver is a random member
	tieRing     tieKind = 2 // it is the next member by ID
	tieDeclined tieKind = 3 // the receiver has sent a tie, but the sender is no member
)

// A message has the fields of its code.
type message struct {
	code    uint64
	flags   uint8
	hosts   []netip.AddrPort
	swarms  []swarmID
	swarm   swarmID
	members []node.ID
	ties    []tie
}

func (m *message) encode() p2p.Msg {
	var b []byte
	switch m.code {
	case codeWelcome:
		b = []byte{m.flags}
	case codeCard:
		b = appendList([]byte{m.flags}, m.hosts, appendHost)
	case codeSwarms:
		b = appendList(nil, m.swarms, appendID)
	case codeMembers:
		b = appendList(appendID(nil, m.swarm), m.members, appendID)
	case codeTies:
		b = appendList(nil, m.ties, func(b []byte, t tie) []byte { return append(appendID(b, t.swarm), byte(t.kind)) })
	}
	return p2p.Msg{Code: m.code, Payload: b}
}

func appendList[T any](b []byte, list []T, appendOne func([]byte, T) []byte) []byte {
	b = append(b, byte(len(list)))
	for _, v := range list {
		b = appendOne(b, v)
	}
	return b
}

func appendID[T ~[32]byte](b []byte, id T) []byte { return append(b, id[:]...) }

func appendHost(b []byte, at netip.AddrPort) []byte {
	ip := at.Addr().AsSlice()
	b = append(b, byte(len(ip)))
	return binary.BigEndian.AppendUint16(append(b, ip...), at.Port())
}

func parseMessage(msg p2p.Msg) (*message, error) {
	m := &message{code: msg.Code}
	c := cursor.New(msg.Payload)
	switch m.code {
	case codeWelcome:
		m.flags = c.Uint8()
	case codeCard:
		m.flags = c.Uint8()
		m.hosts = readList(&c, maxHosts, readHost)
	case codeSwarms:
		m.swarms = readList(&c, maxSwarms, readID[swarmID])
	case codeMembers:
		m.swarm = readID[swarmID](&c)
		m.members = readList(&c, maxListed, readID[node.ID])
	case codeTies: // those of the sender, and those that it declines
		m.ties = readList(&c, 2*maxSwarms, func(c *cursor.Cursor) tie { return tie{readID[swarmID](c), tieKind(c.Uint8())} })
	}
	if c.Failed() {
		return nil, fmt.Errorf("mesh: message %d is invalid at byte %d: %w", m.code, c.Offset(), p2p.DiscProtocolError)
	}
	return m, nil
}

func readList[T any](c *cursor.Cursor, limit int, readOne func(*cursor.Cursor) T) (list []T) {
	n := int(c.Uint8())
	if n > limit {
		c.Fail()
	}
	for len(list) < n && !c.Failed() {
		list = append(list, readOne(c))
	}
	return list
}

func readID[T ~[32]byte](c *cursor.Cursor) (id T) {
	copy(id[:], c.Bytes(len(id)))
	return id
}

func readHost(c *cursor.Cursor) netip.AddrPort {
	ip, ok := netip.AddrFromSlice(c.Bytes8())
	if !ok || ip.Is4In6() {
		c.Fail()
	}
	return netip.AddrPortFrom(ip, c.Uint16())
}
