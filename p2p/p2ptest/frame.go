package p2ptest

import (
	"encoding/binary"
	"fmt"
	"net/netip"

	"kith/internal/cursor"
	"kith/internal/safetext"
	"kith/node"
	"kith/p2p"
)

// A frame is what a link carries. Numbers are big endian:
//
//	1 byte   kind
//	2 bytes  channel   of a message, datagram or end, otherwise 0
//	2 bytes  code      of a message, otherwise 0
//	4 bytes  length    of the payload
//	         payload
type frame struct {
	kind    kind
	channel uint16
	code    uint16
	payload []byte
}

type kind byte

const (
	kindID       kind = iota + 1 // payload: the sender's ID, 32 bytes
	kindHello                    // payload: see appendHello
	kindMsg                      // payload: the message
	kindClose                    // payload: reason 1 byte, text. The last frame
	kindReset                    // the sender's process was killed. The last frame
	kindDatagram                 // payload: the datagram
	kindAsk                      // asks the peer to open a carrier for datagrams
	kindAnswer                   // payload: the reason why there is none; empty if it is open
	kindEnd                      // payload: why the sender has closed the channel's protocol; empty without an error
)

const (
	headerSize = 9
	maxMessage = 16 << 20
	maxText    = 1024 // of the text in kindClose
	maxCaps    = 256
)

// A frameError has the offset at which a frame becomes invalid, and the reason.
type frameError struct {
	offset int
	reason string
}

func (e *frameError) Error() string {
	return fmt.Sprintf("p2ptest: invalid frame at byte %d: %s", e.offset, e.reason)
}

// errKind is for a kind that is not allowed at this time.
var errKind = &frameError{0, "unexpected kind"}

// more is appended to the payload.
func (f frame) bytes(more ...byte) []byte {
	b := make([]byte, 0, headerSize+len(f.payload)+len(more))
	b = append(b, byte(f.kind))
	b = binary.BigEndian.AppendUint16(b, f.channel)
	b = binary.BigEndian.AppendUint16(b, f.code)
	b = binary.BigEndian.AppendUint32(b, uint32(len(f.payload)+len(more)))
	return append(append(b, f.payload...), more...)
}

// The payload shares memory with b.
func parseFrame(b []byte) (f frame, err error) {
	if len(b) < headerSize {
		return f, &frameError{len(b), "the header needs 9 bytes"}
	}
	f = frame{
		kind:    kind(b[0]),
		channel: binary.BigEndian.Uint16(b[1:]),
		code:    binary.BigEndian.Uint16(b[3:]),
		payload: b[headerSize:len(b):len(b)],
	}
	switch n := binary.BigEndian.Uint32(b[5:]); {
	case f.kind < kindID || f.kind > kindEnd:
		return f, &frameError{0, "unknown kind"}
	case uint64(n) != uint64(len(f.payload)):
		return f, &frameError{5, "wrong length"}
	case n > maxMessage:
		return f, &frameError{5, "too long"}
	}
	return f, nil
}

func closeFrame(reason p2p.DiscReason, text string) []byte {
	return frame{kind: kindClose, payload: []byte{byte(reason)}}.bytes([]byte(safetext.Clip(text, maxText))...)
}

func parseClose(b []byte) (*p2p.DisconnectError, error) {
	if len(b) < 1 || len(b) > 1+maxText {
		return nil, &frameError{headerSize, "invalid reason"}
	}
	return &p2p.DisconnectError{Reason: p2p.DiscReason(b[0]), Text: string(b[1:]), Remote: true}, nil
}

func parseID(b []byte) (id node.ID, err error) {
	if len(b) != len(id) {
		return id, &frameError{headerSize, "invalid ID"}
	}
	return node.ID(b), nil
}

// appendHello encodes a hello:
//
//	1 byte   length of the name, then the name
//	6 bytes  version
//	2 bytes  listen port
//	8 bytes  epoch
//	1 byte   length of the address: 0, 4 or 16
//	         the address and 2 bytes port, unless the length is 0
//	2 bytes  number of capabilities, each with
//	         1 byte length of the name, the name, 8 bytes version
func appendHello(b []byte, h p2p.Hello) ([]byte, error) {
	if len(h.Name) > 255 || len(h.Caps) > maxCaps {
		return nil, fmt.Errorf("p2ptest: hello with a name of %d bytes and %d capabilities: %w", len(h.Name), len(h.Caps), p2p.ErrTooLarge)
	}
	b = append(append(b, byte(len(h.Name))), h.Name...)
	for _, v := range h.Version {
		b = binary.BigEndian.AppendUint16(b, v)
	}
	b = binary.BigEndian.AppendUint16(b, h.ListenPort)
	b = binary.BigEndian.AppendUint64(b, h.Epoch)
	addr := h.You.Addr().Unmap().AsSlice()
	b = append(append(b, byte(len(addr))), addr...)
	if len(addr) > 0 {
		b = binary.BigEndian.AppendUint16(b, h.You.Port())
	}
	b = binary.BigEndian.AppendUint16(b, uint16(len(h.Caps)))
	for _, c := range h.Caps {
		if len(c.Name) > 255 {
			return nil, fmt.Errorf("p2ptest: capability with a name of %d bytes: %w", len(c.Name), p2p.ErrTooLarge)
		}
		b = append(append(b, byte(len(c.Name))), c.Name...)
		b = binary.BigEndian.AppendUint64(b, uint64(c.Version))
	}
	return b, nil
}

func parseHello(b []byte) (h p2p.Hello, err error) {
	c := cursor.New(b)
	h.Name = string(c.Bytes8())
	h.Version = [3]uint16{c.Uint16(), c.Uint16(), c.Uint16()}
	h.ListenPort = c.Uint16()
	h.Epoch = c.Uint64()
	if addr := c.Bytes8(); len(addr) > 0 {
		ip, ok := netip.AddrFromSlice(addr)
		if !ok || ip.Is4In6() {
			return h, &frameError{c.Offset(), "invalid address"}
		}
		h.You = netip.AddrPortFrom(ip, c.Uint16())
	}
	n := c.Uint16()
	if n > maxCaps {
		return h, &frameError{c.Offset(), "too many capabilities"}
	}
	for range n {
		name := string(c.Bytes8())
		h.Caps = append(h.Caps, p2p.Cap{Name: name, Version: uint(c.Uint64())})
	}
	if c.Failed() {
		return h, &frameError{c.Offset(), "unexpected end"}
	}
	if c.Len() > 0 {
		return h, &frameError{c.Offset(), "data after the hello"}
	}
	return h, nil
}
