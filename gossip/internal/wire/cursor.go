package wire

import (
	"encoding/binary"
	"fmt"
	"slices"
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

// A cursor parses fields one after the other. When there are not enough bytes, it sets short, and
// further fields are zero, so a parser can check for errors once, at its end.
type cursor struct {
	b     []byte
	short bool
}

// take returns the next n bytes. They share memory with the input, as do the results of sized and
// signature.
func (c *cursor) take(n int) []byte {
	if n < 0 || n > len(c.b) {
		c.short, c.b = true, nil
		return nil
	}
	out := c.b[:n:n]
	c.b = c.b[n:]
	return out
}

func (c *cursor) u8() uint8 {
	if b := c.take(1); b != nil {
		return b[0]
	}
	return 0
}

func (c *cursor) u16() uint16 {
	if b := c.take(2); b != nil {
		return binary.BigEndian.Uint16(b)
	}
	return 0
}

func (c *cursor) u32() uint32 {
	if b := c.take(4); b != nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

func (c *cursor) u64() uint64 {
	if b := c.take(8); b != nil {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}

// size parses an unsigned varint, which must not exceed the number of bytes left.
func (c *cursor) size() int {
	v, n := binary.Uvarint(c.b)
	if n <= 0 || v > uint64(len(c.b)-n) {
		c.short, c.b = true, nil
		return 0
	}
	c.b = c.b[n:]
	return int(v)
}

func (c *cursor) sized() []byte { return c.take(int(c.u8())) }

// signature is like sized, but limits the length to that of a signature.
func (c *cursor) signature() []byte {
	v := c.sized()
	if len(v) > MaxSignature {
		c.short, c.b = true, nil
		return nil
	}
	return v
}

func (c *cursor) done(what string) error {
	if c.short {
		return bad(what, "too short")
	}
	return nil
}

func (c *cursor) want() (m Want) {
	list := cursor{b: c.take(8 * int(c.u16()))}
	all := make([]uint64, 0, len(list.b)/8)
	for len(list.b) > 0 {
		all = append(all, list.u64())
	}
	if i := slices.Index(all, 0); i >= 0 {
		return Want{all[:i], all[i+1:]}
	}
	return Want{Rows: all}
}

func (c *cursor) digests() []Digest {
	list := cursor{b: c.take(digestSize * int(c.u16()))}
	out := make([]Digest, 0, len(list.b)/digestSize)
	for len(list.b) > 0 {
		d := Digest{Short: list.u64(), Generation: list.u64()}
		v := list.u32()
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
