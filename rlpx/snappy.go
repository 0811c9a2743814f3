package rlpx

import (
	"encoding/binary"
	"slices"

	"github.com/golang/snappy"
)

// An encoding is the form of the payloads in a frame.
type encoding uint8

const (
	plain      encoding = iota // until both hellos are sent, and before version 5 of the base protocol
	compressed                 // with snappy
	literal                    // in the format of snappy, which the peer expects, but not compressed
)

// snappyEncoding returns the encoding for a peer that expects snappy. A secret connection does not compress, because an
// attacker who can put text beside a secret could test guesses by the size. TLS 1.3 has no compression for that reason.
func (c *Conn) snappyEncoding() encoding {
	if c.Secret() {
		return literal
	}
	return compressed
}

func (e encoding) append(b, data []byte) []byte {
	switch e {
	case compressed:
		b = slices.Grow(b, snappy.MaxEncodedLen(len(data)))
		return b[:len(b)+len(snappy.Encode(b[len(b):cap(b)], data))]
	case literal:
		b = appendLiteralHead(b, len(data))
	}
	return append(b, data...)
}

// appendLiteralHead begins a snappy block that consists of one literal of at most maxData bytes:
//
//	varint   the size
//	1 byte   62<<2, the tag of a literal whose size has three bytes; an empty block has no literal
//	3 bytes  the size minus 1, little-endian
func appendLiteralHead(b []byte, size int) []byte {
	b = binary.AppendUvarint(b, uint64(size))
	if size == 0 {
		return b
	}
	return binary.LittleEndian.AppendUint32(b, uint32(size-1)<<8|62<<2)
}
