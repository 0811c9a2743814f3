package invite

import "encoding/binary"

// appendText appends a field with a length of one byte, and appendBlock one with a length of two. The caller
// limits the length.
func appendText(b []byte, text string) []byte { return append(append(b, byte(len(text))), text...) }

func appendBlock(b, block []byte) []byte {
	return append(binary.BigEndian.AppendUint16(b, uint16(len(block))), block...)
}
