package kithgrpc

import (
	"encoding/binary"

	spb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"kith/internal/balance"
	"kith/internal/cursor"
)

// docs/internals/WIRE.md specifies the envelope. A text has an unsigned varint as its length. Metadata is a list of texts,
// key and value in turn, which an empty key ends.
//
//	request: version, method, user agent, metadata, message
//	reply:   version, flags, header, trailer, google.rpc.Status as a text (empty for OK), message
const version = 1

// The flags of a reply. A receiver ignores the other bits.
const (
	flagHeader = 1 << iota // the server has sent a header, which may be empty
	flagFailed             // the status blames the provider
)

const (
	maxHead  = 1 << 20 // bytes before the message
	maxPairs = 4096    // in one list of metadata

	// useHTTP2 is the code of a port.Error for a call that has not run and should be repeated over HTTP/2. It is
	// the answer to an unknown version, so a later one needs no negotiation.
	useHTTP2 = 256
)

var (
	errInvalidReply = status.Error(codes.Internal, "kithgrpc: the reply is not that of a gRPC server")
	errLargeHead    = status.Errorf(codes.Internal, "kithgrpc: the metadata and the status of a call exceed %d bytes or %d pairs", maxHead, maxPairs)
)

// A request shares memory with its encoding, except for md.
type request struct {
	method, userAgent []byte
	md                metadata.MD
	message           []byte
}

// appendRequestHead appends all but the message to an empty slice.
func appendRequestHead(b []byte, method string, md metadata.MD) ([]byte, error) {
	b = append(b, version)
	b = appendText(b, method)
	b = appendText(b, userAgent)
	return appendMetadata(b, md, requestSyntax)
}

func parseRequest(b []byte) (r request, ok bool) {
	c := openEnvelope(b)
	r.method = c.BytesVarint()
	r.userAgent = c.BytesVarint()
	r.md = readMetadata(&c, requestSyntax)
	r.message = b[c.Offset():]
	return r, !c.Failed() && requestSyntax.value.covers(string(r.userAgent))
}

// A reply shares the memory of message with its encoding.
type reply struct {
	hasHeader       bool
	header, trailer metadata.MD
	status          *status.Status // nil for OK
	message         []byte
}

// appendHead appends all but the message to an empty slice.
func (r *reply) appendHead(b []byte) ([]byte, error) {
	var flags byte
	if r.hasHeader {
		flags |= flagHeader
	}
	if blamesProvider(r.status.Code()) {
		flags |= flagFailed
	}
	b, err := appendMetadata(append(b, version, flags), r.header, replySyntax)
	if err != nil {
		return nil, err
	}
	if b, err = appendMetadata(b, r.trailer, replySyntax); err != nil {
		return nil, err
	}
	encoded, err := encodeStatus(r.status)
	if err != nil {
		return nil, err
	}
	return checkHead(appendText(b, encoded))
}

func encodeStatus(st *status.Status) (string, error) {
	if st.Code() == codes.OK {
		return "", nil
	}
	p := st.Proto()
	p.Message = string([]rune(p.Message)) // replaces each byte that is not UTF-8, as HTTP/2 does
	b, err := proto.Marshal(p)
	if err != nil {
		return "", status.Errorf(codes.Internal, "kithgrpc: encode the details of a status: %v", err)
	}
	return string(b), nil
}

// parseReply also adds the trailer in which HTTP/2 would carry the details of the status.
func parseReply(b []byte) (r reply, ok bool) {
	c := openEnvelope(b)
	r.hasHeader = c.Uint8()&flagHeader != 0
	r.header = readMetadata(&c, replySyntax)
	r.trailer = readMetadata(&c, replySyntax)
	if encoded := c.BytesVarint(); len(encoded) > 0 {
		p := new(spb.Status)
		if proto.Unmarshal(encoded, p) != nil || p.Code == 0 {
			return reply{}, false
		}
		r.status = status.FromProto(p)
		if len(p.Details) > 0 {
			r.trailer = with(r.trailer, detailsKey, string(encoded))
		}
	}
	r.message = b[c.Offset():]
	return r, !c.Failed()
}

// replyOutcome returns what an encoded reply shows about its provider.
func replyOutcome(b []byte) balance.Outcome {
	c := openEnvelope(b)
	flags := c.Uint8()
	skipMetadata(&c)
	skipMetadata(&c)
	hasStatus := len(c.BytesVarint()) > 0
	switch {
	case c.Failed(), flags&flagFailed != 0:
		return balance.Failed
	case hasStatus:
		return balance.Declined
	}
	return balance.Answered
}

// openEnvelope returns a cursor behind the version, which fails after maxHead bytes.
func openEnvelope(b []byte) cursor.Cursor {
	c := cursor.New(b[:min(len(b), maxHead)])
	if c.Uint8() != version {
		c.Fail()
	}
	return c
}

func checkHead(b []byte) ([]byte, error) {
	if len(b) > maxHead {
		return nil, errLargeHead
	}
	return b, nil
}

func appendText(b []byte, text string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

// The error of appendMetadata never has a value, which may be secret.
func appendMetadata(b []byte, md metadata.MD, s syntax) ([]byte, error) {
	pairs := 0
	for key, values := range md {
		if reserved(key) {
			continue
		}
		pairs += len(values)
		for _, value := range values {
			if !s.allows(key, value) {
				return nil, status.Errorf(codes.Internal, "kithgrpc: the metadata %.100q has an invalid character in its key or value", key)
			}
			b = appendText(appendText(b, key), value)
		}
	}
	if pairs > maxPairs {
		return nil, errLargeHead
	}
	return checkHead(append(b, 0))
}

// readMetadata returns nil for an empty list.
func readMetadata(c *cursor.Cursor, s syntax) (md metadata.MD) {
	for range maxPairs + 1 {
		key := string(c.BytesVarint())
		if key == "" {
			return md
		}
		value := string(c.BytesVarint())
		if reserved(key) || !s.allows(key, value) {
			break
		}
		if md == nil {
			md = make(metadata.MD)
		}
		md[key] = append(md[key], value)
	}
	c.Fail()
	return nil
}

func skipMetadata(c *cursor.Cursor) {
	for len(c.BytesVarint()) > 0 {
		c.BytesVarint()
	}
}
