package p2p

import (
	"errors"
	"fmt"
	"net"
	"strings"

	"kith/internal/disconnect"
	"kith/internal/operr"
	"kith/node"
)

// Errors to compare with errors.Is. ErrClosed wraps net.ErrClosed.
var (
	ErrNoTransport   = errors.New("p2p: no Transport: set PrivateKey for RLPx, or Transport")
	ErrTwoTransports = errors.New("p2p: PrivateKey and Transport are both set: PrivateKey is for RLPx alone")
	ErrClosed        = operr.New("p2p: server closed", net.ErrClosed)
	ErrNotRunning    = errors.New("p2p: server not started")
	ErrNoAddress     = errors.New("no address known")
	ErrBackOff       = errors.New("backing off after a failed dial")
	ErrTooLarge      = errors.New("message too large")
	ErrBadCode       = errors.New("message code out of range")
	ErrPendingLimit  = errors.New("too many pending handshakes")
	ErrThrottled     = errors.New("address throttled")
	ErrRestricted    = errors.New("address outside NetRestrict")
	ErrNoDial        = errors.New("NoDial is set")
)

// A DiscReason is the reason why a session was closed: the number in devp2p's Disconnect message, or
// from 0x20 on one of Kith's own. It is an error, to compare with errors.Is.
type DiscReason = disconnect.Reason

// Reasons why a session was closed.
const (
	DiscRequested           DiscReason = disconnect.Requested
	DiscNetworkError        DiscReason = disconnect.NetworkError
	DiscProtocolError       DiscReason = disconnect.ProtocolError // the peer has violated the transport's rules
	DiscUselessPeer         DiscReason = disconnect.UselessPeer
	DiscTooManyPeers        DiscReason = disconnect.TooManyPeers
	DiscAlreadyConnected    DiscReason = disconnect.AlreadyConnected
	DiscIncompatibleVersion DiscReason = disconnect.IncompatibleVersion
	DiscInvalidIdentity     DiscReason = disconnect.InvalidIdentity
	DiscQuitting            DiscReason = disconnect.Quitting
	DiscUnexpectedIdentity  DiscReason = disconnect.UnexpectedIdentity
	DiscSelf                DiscReason = disconnect.Self
	DiscReadTimeout         DiscReason = disconnect.ReadTimeout
	DiscSubprotocolError    DiscReason = disconnect.SubprotocolError // a Run returned an error without a reason
	// DiscIdle: the session had neither leases nor traffic.
	DiscIdle DiscReason = disconnect.Idle
	// DiscSuperseded: a newer generation of the node has replaced this one.
	DiscSuperseded DiscReason = disconnect.Superseded
	// DiscRefused: the peer rejects our identity; the text gives the reason.
	DiscRefused DiscReason = disconnect.Refused
	// DiscUnreadable: the peer sent a Disconnect message that cannot be parsed.
	DiscUnreadable DiscReason = disconnect.Unreadable
)

// A DisconnectError reports which side closed a session, and why.
type DisconnectError struct {
	Reason DiscReason
	// Text is what that side has added to the reason, or empty.
	Text string
	// Remote is set if the peer closed the session.
	Remote bool
}

func (e *DisconnectError) Error() string {
	text := e.Reason.Error()
	if e.Text != "" && e.Text != text {
		if (e.Reason == DiscRefused || e.Reason == DiscSubprotocolError) && !strings.HasPrefix(e.Text, text) {
			text += ": " + e.Text
		} else {
			text = e.Text
		}
	}
	if e.Remote {
		return "peer said: " + text
	}
	return text
}

// Unwrap returns the DiscReason.
func (e *DisconnectError) Unwrap() error { return e.Reason }

// ErrUnconfirmed matches Peer.Err if a session has waited in vain for its last messages, after a Run had returned nil or at
// Server.Close, which then returns it too.
// Like any end of that kind, it is a *DisconnectError with DiscQuitting.
var ErrUnconfirmed error = &DisconnectError{Reason: DiscQuitting, Text: "shutting down: the peer has not confirmed the last messages, which may be lost"}

// unconfirmed returns an error that matches both ErrUnconfirmed and the reason why a session was closed.
func unconfirmed(reason error) error {
	if d, ok := errors.AsType[*DisconnectError](reason); ok && *d == (DisconnectError{Reason: DiscQuitting}) {
		return ErrUnconfirmed // not wrapped, because programs assert the type of Peer.Err
	}
	return fmt.Errorf("%w; %w", reason, ErrUnconfirmed)
}

// A RejectedError is the result of Pending.Handshake if the peer has proved an identity that was valid once
// or will be, for example with a revoked certificate. The Server counts such failures for the node, not
// for its address, which other nodes may share.
type RejectedError struct {
	ID  node.ID
	Err error // the reason
}

func (e *RejectedError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *RejectedError) Unwrap() error { return e.Err }

// Disconnection returns what to send to the peer when a session is closed for reason: the code and
// text of a *DisconnectError, or a wrapped DiscReason or else DiscSubprotocolError with the text of
// reason. For nil it returns DiscRequested.
func Disconnection(reason error) (DiscReason, string) {
	if reason == nil {
		return DiscRequested, ""
	}
	var d *DisconnectError
	if errors.As(reason, &d) && !d.Remote {
		return d.Reason, d.Text
	}
	if code, ok := errors.AsType[DiscReason](reason); ok {
		if _, bare := reason.(DiscReason); !bare {
			return code, reason.Error()
		}
		return code, ""
	}
	return DiscSubprotocolError, reason.Error()
}

func newDisconnectError(reason error) *DisconnectError {
	code, text := Disconnection(reason)
	return &DisconnectError{Reason: code, Text: text}
}
