// Package cursor reads the fields of a binary message. Integers are big endian.
package cursor

import "encoding/binary"

// A Cursor reads one field after the other. If the input is too short for a field, the Cursor fails, and that
// field and all later ones are zero. So a parser checks Failed only once, at its end. Slices share memory with
// the input.
type Cursor struct {
	rest   []byte
	offset int
	failed bool
}

// New returns a Cursor at the beginning of b.
func New(b []byte) Cursor { return Cursor{rest: b} }

// Fail discards the unread bytes, as if the input were too short.
func (c *Cursor) Fail() {
	c.failed = true
	c.rest = nil
}

// Failed reports whether a field was incomplete, or Fail was called.
func (c *Cursor) Failed() bool { return c.failed }

// Offset returns the number of bytes that have been read.
func (c *Cursor) Offset() int { return c.offset }

// Len returns the number of unread bytes.
func (c *Cursor) Len() int { return len(c.rest) }

// Rest returns the unread bytes, and does not advance.
func (c *Cursor) Rest() []byte { return c.rest }

// Bytes reads n bytes, and returns nil after a failure. It never allocates, so n may come from a peer.
func (c *Cursor) Bytes(n int) []byte {
	if n < 0 || n > len(c.rest) {
		c.Fail()
		return nil
	}
	b := c.rest[:n:n]
	c.rest = c.rest[n:]
	c.offset += n
	return b
}

// Fixed is like Bytes, but returns n zeros after a failure, so that the result can be converted to an array.
// n must not come from a peer.
func (c *Cursor) Fixed(n int) []byte {
	if b := c.Bytes(n); b != nil {
		return b
	}
	return make([]byte, n)
}

// Bytes8 reads a length of one byte, and that many bytes.
func (c *Cursor) Bytes8() []byte { return c.Bytes(int(c.Uint8())) }

// Bytes16 reads a length of two bytes, and that many bytes.
func (c *Cursor) Bytes16() []byte { return c.Bytes(int(c.Uint16())) }

// BytesVarint reads a length as an unsigned varint, and that many bytes.
func (c *Cursor) BytesVarint() []byte {
	length, n := binary.Uvarint(c.rest)
	if n <= 0 || length > uint64(len(c.rest)-n) {
		c.Fail()
		return nil
	}
	return c.Bytes(n + int(length))[n:]
}

// Uint8 reads one byte.
func (c *Cursor) Uint8() uint8 { return c.Fixed(1)[0] }

// Uint16 reads two bytes.
func (c *Cursor) Uint16() uint16 { return binary.BigEndian.Uint16(c.Fixed(2)) }

// Uint32 reads four bytes.
func (c *Cursor) Uint32() uint32 { return binary.BigEndian.Uint32(c.Fixed(4)) }

// Uint64 reads eight bytes.
func (c *Cursor) Uint64() uint64 { return binary.BigEndian.Uint64(c.Fixed(8)) }
