package topic

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"kith/crypto"
	"kith/node"
)

// A kind is the first byte of a record. A frame is a sequence of whole records; docs/internals/WIRE.md specifies
// them. Streams have the numbers of the side that offers them.
type kind uint8

const (
	// From the side that reads a stream.
	kindWant   kind = iota + 1 // name: a pattern
	kindUnwant                 // name
	kindSynced                 // round: all changes of patterns before that ask have been sent
	kindFollow                 // stream, next or 0, clock, credit
	kindAck                    // stream, next, credit
	kindStop                   // stream, reason: a stopMode

	// From the side that offers it.
	kindAsk   // round
	kindOpen  // stream, epoch, clock, name: a stream of the sender, in a cluster
	kindOffer // stream, epoch, clock, name, origin: a stream in an open network
	kindDeny  // stream, epoch, name
	kindHave  // stream, first, next
	kindProbe // stream, next: acknowledge this position on reaching it
	kindStart // stream, first or 0, next, reason: the messages from first to before next are lost
	kindEnd   // stream
	kindData  // see parseBatch
)

// A stopMode says what the sender of a stream does after a stop.
type stopMode uint8

const (
	stopPause   stopMode = iota + 1 // it may announce the stream again
	stopForget                      // it may open the stream again
	stopDecline                     // it sends nothing more, and expects no acknowledgement
)

// A record has the fields that its kind lists.
type record struct {
	kind                                      kind
	stream, epoch, round, first, next, credit uint64
	reason                                    uint64
	clock                                     uint64 // milliseconds on the clock of the offering side
	name                                      string
	origin                                    node.Ref
	data                                      []byte // a whole record of kindData
}

const (
	// MaxFrame is the largest message of the protocol.
	MaxFrame = MaxMessage + 1024

	maxNumber   = 1<<62 - 1
	maxPosition = maxNumber / 2 // of a batch, so that the positions after it are valid numbers
	maxClock    = 1<<42 - 1     // 139 years, which fit in a time.Duration

	dataHead    = 1 + 4 + 4 + 8 + 2
	signedFrom  = 1 + 4 + 4
	sigSize     = 65
	trailerSize = 8 + sigSize
)

var (
	errViolation = errors.New("topic: protocol violation")
	be           = binary.BigEndian
)

func violation(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errViolation, fmt.Sprintf(format, args...))
}

// A codec appends fields to b, or parses them from it. After invalid input it sets bad.
type codec struct {
	b            []byte
	parsing, bad bool
}

func (c *codec) number(v *uint64, most uint64) {
	if !c.parsing {
		c.b = binary.AppendUvarint(c.b, *v)
		return
	}
	x, n := binary.Uvarint(c.b)
	if n <= 0 || x > most {
		c.bad = true
		return
	}
	*v, c.b = x, c.b[n:]
}

func (c *codec) numbers(list ...*uint64) {
	for _, v := range list {
		c.number(v, maxNumber)
	}
}

func (c *codec) bytes(v []byte) {
	switch {
	case !c.parsing:
		c.b = append(c.b, v...)
	case len(c.b) < len(v):
		c.bad = true
	default:
		c.b = c.b[copy(v, c.b):]
	}
}

func (c *codec) name(v *string, check func(string) error) {
	size := uint64(len(*v))
	c.number(&size, MaxTopic)
	var buf [MaxTopic]byte
	copy(buf[:], *v)
	c.bytes(buf[:size])
	if c.parsing {
		*v = string(buf[:size])
		c.bad = c.bad || check(*v) != nil
	}
}

// fields has the layout of every kind but kindData, for both directions.
func (r *record) fields(c *codec) {
	switch r.kind {
	case kindWant, kindUnwant:
		c.name(&r.name, CheckPattern)
	case kindAsk, kindSynced:
		c.numbers(&r.round)
	case kindFollow:
		c.numbers(&r.stream, &r.next)
		c.number(&r.clock, maxClock)
		c.numbers(&r.credit)
	case kindAck:
		c.numbers(&r.stream, &r.next, &r.credit)
	case kindStop:
		c.numbers(&r.stream)
		c.number(&r.reason, uint64(stopDecline))
	case kindOpen, kindOffer, kindDeny:
		c.numbers(&r.stream, &r.epoch)
		if r.kind != kindDeny {
			c.number(&r.clock, maxClock)
		}
		c.name(&r.name, CheckTopic)
		if r.kind == kindOffer {
			c.bytes(r.origin.ID[:])
			c.numbers(&r.origin.Generation)
		}
	case kindHave:
		c.numbers(&r.stream, &r.first, &r.next)
	case kindProbe:
		c.numbers(&r.stream, &r.next)
	case kindStart:
		c.numbers(&r.stream, &r.first, &r.next)
		c.number(&r.reason, uint64(Unreachable))
	case kindEnd:
		c.numbers(&r.stream)
	default:
		c.bad = true
	}
}

func (r record) append(b []byte) []byte {
	c := codec{b: append(b, byte(r.kind))}
	r.fields(&c)
	return c.b
}

// parseRecord parses the first record of b, which is not empty. r.data shares memory with b.
func parseRecord(b []byte) (r record, rest []byte, err error) {
	r.kind = kind(b[0])
	if r.kind == kindData {
		if len(b) < dataHead || be.Uint32(b[5:]) < dataHead || uint64(be.Uint32(b[5:])) > uint64(len(b)) {
			return r, nil, violation("a batch has the wrong size")
		}
		size := be.Uint32(b[5:])
		r.stream, r.data = uint64(be.Uint32(b[1:])), b[:size:size]
		return r, b[size:], nil
	}
	c := codec{b: b[1:], parsing: true}
	r.fields(&c)
	if c.bad {
		return r, nil, violation("invalid record of kind %d", r.kind)
	}
	return r, c.b, nil
}

// parseBatch parses the data of a record, with which the batch shares memory:
//
//	 1 byte   kindData
//	 4 bytes  stream
//	 4 bytes  size of the record
//	 8 bytes  position of the first message
//	 2 bytes  number of messages, at least 1
//	          for each message: uvarint size · data
//	 8 bytes  if signed: milliseconds since 1970
//	65 bytes  if signed: the signature
func parseBatch(rec []byte, signed bool) (*batch, error) {
	end := len(rec)
	if signed {
		end -= trailerSize
	}
	if end < dataHead {
		return nil, violation("a batch is too short")
	}
	b := &batch{first: be.Uint64(rec[9:]), count: uint64(be.Uint16(rec[17:])), rec: rec, body: rec[dataHead:end:end]}
	var count uint64
	for rest := b.body; len(rest) > 0; count++ {
		size, n := binary.Uvarint(rest)
		if n <= 0 || size > uint64(len(rest)-n) {
			return nil, violation("a message is longer than its batch")
		}
		b.data, rest = b.data+int(size), rest[n+int(size):]
	}
	if count != b.count || count == 0 || b.first == 0 || b.first > maxPosition {
		return nil, violation("a batch at %d has %d of %d messages", b.first, count, b.count)
	}
	return b, nil
}

// cutMessage splits a valid body after its first message.
func cutMessage(body []byte) (data, rest []byte) {
	size, n := binary.Uvarint(body)
	end := n + int(size)
	return body[n:end:end], body[end:]
}

// encode completes the record of a batch of this node, except for the signature.
func (b *batch) encode(stream uint32, signed bool, at time.Time) {
	end := len(b.rec)
	if signed {
		b.rec = append(be.AppendUint64(b.rec, uint64(at.UnixMilli())), make([]byte, sigSize)...)
	}
	b.body, b.rec[0] = b.rec[dataHead:end:end], byte(kindData)
	b.renumber(stream)
	be.PutUint32(b.rec[5:], uint32(len(b.rec)))
	be.PutUint64(b.rec[9:], b.first)
	be.PutUint16(b.rec[17:], uint16(b.count))
}

func (b *batch) renumber(stream uint32) { be.PutUint32(b.rec[1:], stream) }

func (b *batch) signedAt() time.Time {
	return time.UnixMilli(int64(be.Uint64(b.rec[len(b.rec)-trailerSize:])))
}

func (b *batch) signature() *[sigSize]byte { return (*[sigSize]byte)(b.rec[len(b.rec)-sigSize:]) }

func (b *batch) digest(k *streamKey) (d [32]byte) {
	head := append([]byte("kith pub 1 batch\x00"), k.origin.ID[:]...)
	head = be.AppendUint64(be.AppendUint64(head, k.origin.Generation), k.epoch)
	sum := sha256.New()
	sum.Write(append(append(head, byte(len(k.name))), k.name...))
	sum.Write(b.rec[signedFrom : len(b.rec)-sigSize])
	sum.Sum(d[:0])
	return d
}

// sign signs a batch of this node once for all readers.
func (b *batch) sign(k *streamKey, key *crypto.PrivateKey) {
	b.signing.Do(func() { *b.signature() = key.Sign(b.digest(k)) })
}

// verify always uses Recover. Verify rejects some signatures that Recover accepts, so with a cached key
// a node would disconnect a neighbour that has forwarded one in good faith.
func (b *batch) verify(k *streamKey) error {
	if key, err := crypto.Recover(b.digest(k), *b.signature()); err != nil || node.V4ID(key) != k.origin.ID {
		return violation("a batch of %q has a wrong signature", k.name)
	}
	return nil
}
