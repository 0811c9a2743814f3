package v5

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/subtle"
	"encoding/binary"
	"errors"

	"kith/node"
)

// A packet consists of
//
//	16 bytes  masking IV, random
//	 8 bytes  "discv5" and the version 0001
//	 1 byte   flag
//	12 bytes  nonce, unique within a session
//	 2 bytes  size of the authdata
//	          authdata
//	          message: encrypted with AES-GCM, which also authenticates everything before it;
//	                   absent in a challenge
//
// The bytes from "discv5" to the end of the authdata are masked with the ID of the receiver. The
// authdata depends on the flag:
//
//	0 ordinary   32 bytes  ID of the sender
//	1 challenge  16 bytes  ID nonce, random
//	(WHOAREYOU)   8 bytes  sequence number of the receiver's record that the sender has, or 0
//	2 handshake  32 bytes  ID of the sender
//	              2 bytes  64 and 33, the sizes of the next two fields
//	             64 bytes  ID signature
//	             33 bytes  ephemeral key, compressed
//	                       record, if the number in the challenge is lower than that of the record
const (
	ordinary  = 0
	challenge = 1
	handshake = 2

	versionAt = 16
	flagAt    = versionAt + 8
	nonceAt   = flagAt + 1
	sizeAt    = nonceAt + 12
	authAt    = sizeAt + 2

	challengeAuth = 16 + 8
	ordinaryAuth  = 32
	sizesAt       = 32
	signatureAt   = sizesAt + 2
	ephemeralAt   = signatureAt + 64
	recordAt      = ephemeralAt + 33
)

const (
	// MinPacket is the size in bytes of a challenge, the shortest packet.
	MinPacket = authAt + challengeAuth
	// MaxPacket is the maximum size of a packet in bytes.
	MaxPacket = 1280

	maxHeader = authAt + recordAt + node.MaxRecord
)

const version = "discv5\x00\x01"

// These errors are constants, because a flood of invalid packets must not cause allocations.
var (
	// errNotV5 means that the packet belongs to another protocol, such as discv4, or to another
	// node.
	errNotV5 = errors.New("v5: not a packet of discv5")

	errHeader = errors.New("v5: invalid packet header")
)

// A Nonce identifies a packet. The receiver repeats it in a challenge if it cannot decrypt the
// packet.
type Nonce [12]byte

// A header contains the unmasked bytes before the message.
type header []byte

func (h header) flag() byte { return h[flagAt] }

func (h header) nonce() Nonce { return Nonce(h[nonceAt:]) }

func (h header) auth() []byte { return h[authAt:] }

// seq returns the sequence number of our record that the sender of a challenge has.
func (h header) seq() uint64 { return binary.BigEndian.Uint64(h[authAt+16:]) }

// A mask hides headers from observers that do not know the receiver's ID. It has its own buffers,
// so only one goroutine may use it.
type mask struct {
	block           cipher.Block
	counter, stream [aes.BlockSize]byte
}

func newMask(of node.ID) *mask {
	block, err := aes.NewCipher(of[:16])
	if err != nil {
		panic(err) // cannot happen with 16 bytes
	}
	return &mask{block: block}
}

// apply masks or unmasks b with AES in counter mode. block is the number of 16-byte blocks between
// the IV and b.
func (m *mask) apply(iv, b []byte, block uint64) {
	high, low := binary.BigEndian.Uint64(iv), binary.BigEndian.Uint64(iv[8:])
	for ; len(b) > 0; block++ {
		n := low + block
		carry := uint64(0)
		if n < low {
			carry = 1
		}
		binary.BigEndian.PutUint64(m.counter[:], high+carry)
		binary.BigEndian.PutUint64(m.counter[8:], n)
		m.block.Encrypt(m.stream[:], m.counter[:])
		b = b[subtle.XORBytes(b, b, m.stream[:]):]
	}
}

// open splits a packet into its header, which it unmasks into buf, and the encrypted message. It
// does not modify the packet. buf must have a capacity of maxHeader.
func (m *mask) open(buf, packet []byte) (h header, sealed []byte, err error) {
	const first = 2 * aes.BlockSize // every header has at least these: 23 bytes and the shortest authdata
	if len(packet) < MinPacket || len(packet) > MaxPacket {
		return nil, nil, errNotV5
	}
	h = append(buf[:0], packet[:versionAt+first]...)
	m.apply(packet, h[versionAt:], 0)
	if string(h[versionAt:flagAt]) != version {
		return nil, nil, errNotV5
	}
	end := authAt + int(binary.BigEndian.Uint16(h[sizeAt:]))
	if end < MinPacket || end > len(packet) || end > maxHeader {
		return nil, nil, errHeader
	}
	h = append(h, packet[len(h):end]...)
	m.apply(packet, h[versionAt+first:], 2)
	if !h.valid() || (h.flag() == challenge && end != len(packet)) {
		return nil, nil, errHeader
	}
	return h, packet[end:], nil
}

// valid checks the size of the authdata.
func (h header) valid() bool {
	auth := h.auth()
	switch h.flag() {
	case ordinary:
		return len(auth) == ordinaryAuth
	case challenge:
		return len(auth) == challengeAuth
	case handshake:
		return len(auth) >= recordAt && auth[sizesAt] == 64 && auth[sizesAt+1] == 33
	}
	return false
}

// beginPacket appends the header without the authdata.
func beginPacket(dst []byte, iv [16]byte, flag byte, nonce Nonce, auth int) []byte {
	dst = append(dst, iv[:]...)
	dst = append(dst, version...)
	dst = append(dst, flag)
	dst = append(dst, nonce[:]...)
	return binary.BigEndian.AppendUint16(dst, uint16(auth))
}

func appendChallenge(dst []byte, iv [16]byte, nonce Nonce, idNonce [16]byte, seq uint64) []byte {
	dst = beginPacket(dst, iv, challenge, nonce, challengeAuth)
	dst = append(dst, idNonce[:]...)
	return binary.BigEndian.AppendUint64(dst, seq)
}

func appendOrdinary(dst []byte, iv [16]byte, nonce Nonce, from node.ID) []byte {
	return append(beginPacket(dst, iv, ordinary, nonce, ordinaryAuth), from[:]...)
}

// A proof contains the fields of a handshake that prove the sender's ID.
type proof struct {
	signature [64]byte
	ephemeral [33]byte
	record    []byte // empty if the receiver has it
}

func appendHandshake(dst []byte, iv [16]byte, nonce Nonce, from node.ID, p *proof) []byte {
	dst = beginPacket(dst, iv, handshake, nonce, recordAt+len(p.record))
	dst = append(dst, from[:]...)
	dst = append(dst, 64, 33)
	dst = append(dst, p.signature[:]...)
	dst = append(dst, p.ephemeral[:]...)
	return append(dst, p.record...)
}

// finish encrypts the message after the header that begins at start, and masks the header.
func finish(b []byte, start int, to *mask, key cipher.AEAD, plain []byte) []byte {
	end := len(b)
	h := header(b[start:end])
	if key != nil {
		b = key.Seal(b, h[nonceAt:sizeAt], plain, h)
	}
	to.apply(b[start:], b[start+versionAt:end], 0)
	return b
}
