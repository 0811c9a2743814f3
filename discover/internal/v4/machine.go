// Package v4 implements discv4, the older discovery protocol of open networks. The specification is
// discv4.md of https://github.com/ethereum/devp2p, with EIP-8 and EIP-868.
//
// A [Machine] is the state machine of a node. The files in reading order:
//
//	machine.go  receives packets and checks their senders
//	ping.go     PING and PONG, which prove the addresses of both sides
//	query.go    FINDNODE and ENRREQUEST: sends the requests and answers those of other nodes
//	message.go  the wire format
//
// [Open] checks only the hash of a packet. [Packet.Signer] verifies the signature after all cheaper
// checks, because that takes several hundred times as long.
package v4

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"kith/crypto"
	"kith/discover/internal/overlay"
	"kith/discover/internal/table"
	"kith/node"
)

// A Machine implements discv4 as an overlay.Protocol.
//
// A node answers a request only after the sender has proved its address with a PONG (an endpoint
// proof):
//
//	PING      ────>
//	          <────  PONG: proves the node's address to us
//	          <────  PING, unless we have proved our address in the last 12 hours
//	PONG      ────>  proves our address to the node
//	FINDNODE  ────>
//	          <────  NEIGHBORS, one or more packets
type Machine struct {
	// Key signs packets, and Recover returns their signer: a *crypto.PrivateKey and crypto.Recover,
	// or faster replacements in a simulation.
	Key     Signer
	Recover Recover
	// Decode decodes and verifies a record: node.DecodeRecord.
	Decode func([]byte) (*node.Record, error)
	*overlay.Overlay

	Count Count
	// Late is the number of PONGs in a row that have expired by our clock.
	Late int

	pings     map[requestKey][]*ping // several for one key if they are identical packets
	pinged    map[peer]*ping
	finds     map[netip.AddrPort][]*find // the first one has been sent, the others wait for it
	requests  map[requestKey]*request
	waiting   map[peer][]func(now time.Time) // requests that wait until the peer has our PONG
	bonds     bonds
	handled   replays
	turn      uint8
	buf       []byte
	neighbors Neighbors
}

// A Count counts received packets. The last five fields count dropped ones.
type Count struct {
	Received uint64 // packets with a valid hash
	Expired  uint64 // too old, or too far in the future; if there are many, our clock is wrong
	Unasked  uint64 // unsolicited responses
	Unproven uint64 // requests from an address that the sender has not proved
	Refused  uint64 // duplicates, and packets beyond a rate limit
	Broken   uint64 // invalid packets and signatures
}

// New returns a Machine and makes it the Protocol of the Overlay.
func New(o *overlay.Overlay, key *crypto.PrivateKey) *Machine {
	m := &Machine{
		Key: key, Recover: crypto.Recover, Decode: node.DecodeRecord, Overlay: o,
		pings: make(map[requestKey][]*ping), pinged: make(map[peer]*ping), finds: make(map[netip.AddrPort][]*find),
		requests: make(map[requestKey]*request), waiting: make(map[peer][]func(time.Time)),
	}
	o.Protocol = m
	return m
}

// Receive implements overlay.Protocol.
func (m *Machine) Receive(now time.Time, from netip.AddrPort, b []byte) bool {
	p, err := Open(b)
	if err != nil {
		return false
	}
	m.Count.Received++
	switch p.Kind {
	case PingKind:
		err = m.onPing(now, from, &p)
	case PongKind:
		err = m.onPong(now, from, &p)
	case FindNodeKind:
		err = m.onFindNode(now, from, &p)
	case NeighborsKind:
		err = m.onNeighbors(now, from, &p)
	case RecordRequestKind:
		err = m.onRecordRequest(now, from, &p)
	case RecordResponseKind:
		err = m.onRecordResponse(now, from, &p)
	default:
		err = errKind
	}
	m.count(err)
	return true
}

const (
	answerTimeout = 500 * time.Millisecond
	// retryTime is when an unanswered PING or FINDNODE is sent again, because packets can be lost.
	retryTime = 250 * time.Millisecond
	// gapTimeout is how long to wait for further packets of a response, which do not contain their
	// number.
	gapTimeout = 100 * time.Millisecond
	// validFor is how long our packets are valid.
	validFor = 20 * time.Second
	// maxAhead is how far in the future a received packet may expire. Clocks may differ, but a
	// packet must not stay valid for so long that it can be replayed later.
	maxAhead = 10 * time.Minute
)

var errNoAnswer = fmt.Errorf("%w within %v", overlay.ErrNoAnswer, answerTimeout)

var errBusy = errors.New("too many requests to one node")

// errOther means that another node signed the PONG.
var errOther = errors.New("another node answered")

// These errors are the reasons for dropping a packet. Invalid packets cause others.
var (
	errExpired  = errors.New("expired")
	errUnasked  = errors.New("unsolicited")
	errUnproven = errors.New("unproved address")
	errRefused  = errors.New("duplicate or rate limit exceeded")
	errKind     = errors.New("unknown packet type")
)

type peer struct {
	id node.ID
	at netip.AddrPort
}

func (m *Machine) count(err error) {
	switch err {
	case nil:
	case errExpired:
		m.Count.Expired++
	case errUnasked:
		m.Count.Unasked++
	case errUnproven:
		m.Count.Unproven++
	case errRefused:
		m.Count.Refused++
	default:
		m.Count.Broken++
	}
}

func valid(now time.Time, e Expiry) error {
	if e.Before(now) || !e.Before(now.Add(maxAhead)) {
		return errExpired
	}
	return nil
}

// verifyRequest returns the sender of a request, unless it is a duplicate or exceeds the rate limit
// for verifying signatures.
func (m *Machine) verifyRequest(now time.Time, from netip.AddrPort, p *Packet) (c table.Contact, err error) {
	if !m.Loop.Allowed(from.Addr()) || (p.Kind != PingKind && m.handled.has(now, p.Hash)) || !m.Loop.AllowVerify(now, from.Addr(), m.bonds.proved(now, anyID, from)) {
		return c, errRefused
	}
	c.Key, err = p.Signer(m.Recover)
	if err != nil {
		return c, err
	}
	if p.Kind != PingKind { // two PINGs in the same second can be identical
		m.handled.add(p.Hash)
	}
	c.ID, c.Addr = node.V4ID(c.Key), from
	if c.ID == m.Loop.Self.ID {
		return c, errRefused
	}
	return c, nil
}

// maxResponses is how many packets are verified for one response, because a peer can send any
// number of them.
const maxResponses = 20

// verifyResponse checks the signature. received counts the packets for the request.
func (m *Machine) verifyResponse(p *Packet, c *table.Contact, received *int) error {
	if *received++; *received > maxResponses {
		return errRefused
	}
	key, err := p.Signer(m.Recover)
	if err == nil && *key != *c.Key {
		err = crypto.ErrBadSignature
	}
	return err
}

// expiry returns different values within the same second. Otherwise two requests could be
// identical, and the receiver would drop the second as a replay.
func (m *Machine) expiry(now time.Time) Expiry {
	m.turn++
	return ExpiryAt(now.Add(validFor)) + Expiry(m.turn%8)
}

func (m *Machine) seq() uint64 {
	if r := m.Loop.Self.Record; r != nil {
		return r.Seq()
	}
	return 0
}

func endpointOf(a netip.AddrPort) Endpoint { return Endpoint{a.Addr(), a.Port(), 0} }
