package wire

import (
	"encoding/binary"
	"fmt"
	"slices"

	"kith/internal/cursor"
)

// An Error reports an invalid message.
type Error struct {
	What   string // the message or the part of it
	Reason string
}

func (e *Error) Error() string { return "gossip: parse " + e.What + ": " + e.Reason }

func bad(what, format string, args ...any) error {
	return &Error{what, fmt.Sprintf(format, args...)}
}

// A parser is a cursor that also reads the fields which several messages have.
type parser struct{ cursor.Cursor }

func newParser(b []byte) parser { return parser{cursor.New(b)} }

// signature is like Bytes8, but limits the length to that of a signature.
func (c *parser) signature() []byte {
	v := c.Bytes8()
	if len(v) > MaxSignature {
		c.Fail()
		return nil
	}
	return v
}

func (c *parser) done(what string) error {
	if c.Failed() {
		return bad(what, "too short")
	}
	return nil
}

func (c *parser) want() (m Want) {
	list := newParser(c.Bytes(8 * int(c.Uint16())))
	all := make([]uint64, 0, list.Len()/8)
	for list.Len() > 0 {
		all = append(all, list.Uint64())
	}
	if i := slices.Index(all, 0); i >= 0 {
		return Want{all[:i], all[i+1:]}
	}
	return Want{Rows: all}
}

func (c *parser) digests() []Digest {
	list := newParser(c.Bytes(digestSize * int(c.Uint16())))
	out := make([]Digest, 0, list.Len()/digestSize)
	for list.Len() > 0 {
		d := Digest{Short: list.Uint64(), Generation: list.Uint64()}
		v := list.Uint32()
		d.Incarnation, d.Status = v>>2, Status(v&3)+1
		out = append(out, d)
	}
	return out
}

var be = binary.BigEndian

func appendSized(b, v []byte) []byte { return append(append(b, byte(len(v))), v...) }

func appendShorts(b []byte, list []uint64) []byte {
	for _, s := range list {
		b = be.AppendUint64(b, s)
	}
	return b
}

func flagByte(v bool) byte {
	if v {
		return 1
	}
	return 0
}
