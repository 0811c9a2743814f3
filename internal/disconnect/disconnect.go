// Package disconnect declares the reasons why sessions are closed.
package disconnect

import (
	"errors"
	"fmt"
)

// ErrFIN is wrapped, besides NetworkError, if the peer's machine has ended a direct TCP session with FIN and without
// a reason, as it does when the process is killed. A FIN from a proxy or a relay says nothing about the peer.
var ErrFIN = errors.New("connection closed by the peer")

// A Reason is the reason why a session was closed. Its value is the number in the Disconnect message of
// devp2p and of mutual TLS sessions. It is an error, to compare with errors.Is.
type Reason uint8

// The reasons that devp2p defines.
const (
	Requested           Reason = 0x00
	NetworkError        Reason = 0x01
	ProtocolError       Reason = 0x02
	UselessPeer         Reason = 0x03
	TooManyPeers        Reason = 0x04
	AlreadyConnected    Reason = 0x05
	IncompatibleVersion Reason = 0x06
	InvalidIdentity     Reason = 0x07
	Quitting            Reason = 0x08
	UnexpectedIdentity  Reason = 0x09
	Self                Reason = 0x0a
	ReadTimeout         Reason = 0x0b
	SubprotocolError    Reason = 0x10
)

// Further reasons, which are never sent over devp2p.
const (
	Idle       Reason = 0x20 // the session had neither leases nor traffic
	Superseded Reason = 0x21 // a newer generation of the same node has replaced this one
	Refused    Reason = 0x22 // the peer rejects our identity
	Unreadable Reason = 0xff // the peer's Disconnect message could not be parsed; never sent at all
)

var texts = map[Reason]string{
	Requested:           "disconnect requested",
	NetworkError:        "network error",
	ProtocolError:       "breach of protocol",
	UselessPeer:         "no shared protocol",
	TooManyPeers:        "too many peers",
	AlreadyConnected:    "already connected",
	IncompatibleVersion: "incompatible version",
	InvalidIdentity:     "invalid identity",
	Quitting:            "shutting down",
	UnexpectedIdentity:  "unexpected identity",
	Self:                "connected to ourselves",
	ReadTimeout:         "read timeout",
	SubprotocolError:    "protocol error",
	Idle:                "idle",
	Superseded:          "superseded by a newer generation",
	Refused:             "refused",
	Unreadable:          "unreadable reason",
}

// Error returns the reason as text.
func (r Reason) Error() string {
	if text, ok := texts[r]; ok {
		return text
	}
	return fmt.Sprintf("unknown reason %#02x", uint8(r))
}

// Devp2p reports whether devp2p defines r.
func (r Reason) Devp2p() bool {
	_, known := texts[r]
	return known && r <= SubprotocolError
}
