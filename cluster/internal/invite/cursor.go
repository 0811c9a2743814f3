package invite

import "encoding/binary"

// A cursor reads the fields of a message. After the end it returns zeros, so that a parser checks short
// only once.
type cursor struct {
	b     []byte
	short bool
}

// take returns a field of a fixed size.
func (c *cursor) take(n int) []byte {
	if b := c.next(n); !c.short {
		return b
	}
	return make([]byte, n)
}

func (c *cursor) next(n int) (b []byte) {
	c.short = c.short || n > len(c.b)
	if !c.short {
		b, c.b = c.b[:n:n], c.b[n:]
	}
	return b
}

// text reads a field with a length of one byte, and block one with a length of two.
func (c *cursor) text() string  { return string(c.next(int(c.take(1)[0]))) }
func (c *cursor) block() []byte { return c.next(int(binary.BigEndian.Uint16(c.take(2)))) }

// appendText and appendBlock are their inverses. The caller limits the length.
func appendText(b []byte, text string) []byte { return append(append(b, byte(len(text))), text...) }

func appendBlock(b, block []byte) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(block))), block...)
}
