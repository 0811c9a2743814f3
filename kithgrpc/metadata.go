package kithgrpc

import (
	"net/url"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// The metadata that the transport of grpc-go adds.
const (
	authorityKey   = ":authority"
	contentTypeKey = "content-type"
	userAgentKey   = "user-agent"
	detailsKey     = "grpc-status-details-bin"

	contentType = "application/grpc"
	userAgent   = "grpc-go/" + grpc.Version
)

// authority returns the host name for a service.
func authority(name string) string { return url.PathEscape(name) }

// reserved reports whether a key belongs to the transport. Like grpc-go, the fast path does not send these, so a
// handler can pass its incoming metadata on.
func reserved(key string) bool {
	switch key {
	case contentTypeKey, userAgentKey, "te", "grpc-encoding", "grpc-message", "grpc-message-type", "grpc-status", "grpc-timeout":
		return true
	}
	return strings.HasPrefix(key, ":")
}

// A charset has the bytes that a text may contain.
type charset [256]bool

// newCharset takes the first and the last byte of each range.
func newCharset(ranges ...string) *charset {
	set := new(charset)
	for _, r := range ranges {
		for c := int(r[0]); c <= int(r[1]); c++ {
			set[c] = true
		}
	}
	return set
}

func (set *charset) covers(text string) bool {
	for i := range len(text) {
		if !set[text[i]] {
			return false
		}
	}
	return true
}

// A syntax decides which metadata is valid. Values of keys that end in "-bin" may contain any bytes.
type syntax struct{ key, value *charset }

// grpc-go applies the rules of gRPC to the metadata of a client, but only those of HTTP/2 to that of a unary handler.
var (
	requestSyntax = syntax{newCharset("az", "09", "-.", "__"), newCharset(" ~")}
	replySyntax   = syntax{newCharset("^z", "09", "-.", "!!", "#'", "*+", "||", "~~"), newCharset(" ~", "\t\t", "\x80\xff")}
)

func (s syntax) allows(key, value string) bool {
	return key != "" && s.key.covers(key) && (strings.HasSuffix(key, "-bin") || s.value.covers(value))
}

// suitsRequest reports whether the fast path treats outgoing metadata as HTTP/2 would. It leaves half of each
// limit to credentials and stats handlers.
func suitsRequest(md metadata.MD) bool {
	pairs, size := 0, 0
	for key, values := range md {
		for _, value := range values {
			invalid := !reserved(key) && !requestSyntax.allows(key, value)
			if invalid || key == "host" || key == "connection" {
				return false
			}
			pairs++
			size += len(key) + len(value)
		}
	}
	return pairs <= maxPairs/2 && size <= maxHead/2
}

// with sets a key of md, which may be nil.
func with(md metadata.MD, key, value string) metadata.MD {
	if md == nil {
		md = make(metadata.MD)
	}
	md[key] = []string{value}
	return md
}
