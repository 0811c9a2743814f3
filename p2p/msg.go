package p2p

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"kith/rlp"
)

// A Msg is one message of a protocol.
type Msg struct {
	// Code is the kind of message, from 0 to the protocol's Length - 1.
	Code uint64
	// Payload is the content. ReadMsg returns one that belongs to the caller; WriteMsg copies it.
	Payload []byte
}

// A MsgReader returns the messages of a protocol in the order in which they were sent.
type MsgReader interface {
	// ReadMsg waits for a message. An error is final. io.EOF means that only this protocol is closed,
	// because the peer's Run has returned; any other error says why the session was closed, often as a
	// *DisconnectError. Only one goroutine may read.
	ReadMsg() (Msg, error)
}

// A MsgWriter sends messages of a protocol.
type MsgWriter interface {
	// WriteMsg queues a message, and waits while the peer reads too slowly. A nil error does not
	// mean that the message has arrived. After ErrTooLarge and ErrBadCode, which concern this
	// message, the session continues; any other error is final, as for ReadMsg. io.EOF is returned
	// only when the last messages of the peer have been read. Several goroutines may call it.
	//
	// If the peer reads nothing for 20 seconds while a write waits, the write fails with an error that
	// matches os.ErrDeadlineExceeded, and so does ReadMsg. Over RLPx, the peer must accept 64 KiB in that time.
	WriteMsg(Msg) error
}

// A MsgReadWriter is one protocol on one session. It may also implement [Direct] and [Datagrams];
// check with a type assertion.
type MsgReadWriter interface {
	MsgReader
	MsgWriter
}

// Direct is an optional interface of a MsgReadWriter for protocols with their own queueing, flow
// control and fairness. It saves a goroutine switch and a copy for each message. A protocol uses
// either this or ReadMsg and WriteMsg.
type Direct interface {
	// Attach is called once, before anything is read. From then on the session's reader calls
	// deliver with the messages that have arrived together, in order, until the protocol or the session
	// closes. A last call may still be running when Run returns. deliver must not block, and batch and
	// its payloads are only valid until it returns. ReadMsg waits for the end.
	//
	// The session's writer calls fill when it has room after a Wake. fill must not block, and calls
	// put for each message to send. put copies the message, or returns false if there is no room
	// left; then fill returns, and will be called again without another Wake. Messages sent by put
	// may overtake those sent by Post, so if the order of two matters, send both in the same way.
	Attach(deliver func(batch []Msg), fill func(put func(code uint64, head, body []byte) bool))
	// Post queues a message whose payload is head followed by body, together at most MaxPost bytes,
	// and copies both. It waits while the queue is full, and fails like WriteMsg.
	Post(code uint64, head, body []byte) error
	// TryPost is like Post, but returns false instead of waiting, or if the session is closed.
	TryPost(code uint64, head, body []byte) bool
	// Wake makes the writer call fill soon, or after Attach if that has not been called. It never waits.
	Wake()
	// MaxPost returns the maximum size of head and body together, in Post and put: at least 8 KiB,
	// but not more than the Protocol's MaxMessage.
	MaxPost() int
}

// Datagrams is an optional interface of a MsgReadWriter for messages that may be lost, duplicated
// or reordered, and never delay others.
type Datagrams interface {
	// OpenDatagrams dials a connection for datagrams unless there is one. If that fails, the
	// session continues.
	OpenDatagrams(ctx context.Context) error
	// HaveDatagrams reports whether there is a connection for datagrams that seems to work.
	HaveDatagrams() bool
	// MaxDatagram returns the maximum size of head and body together, with or without a connection.
	MaxDatagram() int
	// SendDatagram queues a copy of head followed by body. It never waits, and returns false if
	// there was no connection or no room.
	SendDatagram(head, body []byte) bool
	// OnDatagram is called once. From then on f is called for each received datagram. f must not
	// block, and b is only valid until it returns. Earlier datagrams are lost.
	OnDatagram(f func(b []byte))
}

// Send writes a message whose payload is v in RLP; package rlp lists the supported types. The peer
// decodes it into a variable of the same type.
func Send(w MsgWriter, code uint64, v any) error {
	err := encodeAndWrite(w, code, v)
	if err == nil {
		return nil
	}
	if ch, ok := w.(*watchedChannel); ok {
		ch.core.warnAboutMisuse(ch.proto, err)
	} else {
		warnOnce("send", v, err)
	}
	return err
}

func encodeAndWrite(w MsgWriter, code uint64, v any) error {
	payload, err := rlp.Marshal(v)
	if err != nil {
		return fmt.Errorf("p2p: send message %d: %w", code, err)
	}
	return w.WriteMsg(Msg{Code: code, Payload: payload})
}

// SendItems writes a message whose payload is the RLP list of the items, even for one item or none.
// The peer decodes it into an array, slice or struct: SendItems(w, 0, "foo") into a [1]string.
func SendItems(w MsgWriter, code uint64, items ...any) error {
	if items == nil {
		items = []any{}
	}
	return Send(w, code, items)
}

// Decode decodes the whole payload, which must be RLP, into the variable that v points to. If one
// side uses SendItems and the other a plain value, the error says how to fix it. A type that can never be decoded
// is also logged once to slog.Default, because a Msg does not know its Server.
func (m Msg) Decode(v any) error {
	err := rlp.Unmarshal(m.Payload, v)
	if err == nil {
		return nil
	}
	warnOnce("decode", v, err)
	if hint := sendItemsHint(err); hint != "" {
		return fmt.Errorf("p2p: decode message %d: %w; %s", m.Code, err, hint)
	}
	return fmt.Errorf("p2p: decode message %d: %w", m.Code, err)
}

func sendItemsHint(err error) string {
	var d *rlp.DecodeError
	if !errors.As(err, &d) || d.Path != "" {
		return ""
	}
	switch {
	case errors.Is(d.Err, rlp.ErrExpectedString):
		return fmt.Sprintf("SendItems sends its items as a list: decode into an array (var v [1]%s), or send with Send", d.Type)
	case errors.Is(d.Err, rlp.ErrExpectedList):
		item, array := strings.CutPrefix(d.Type, "[1]")
		if !array {
			return "Send sends a plain value without a list: decode into a variable of its type, or send with SendItems"
		}
		return fmt.Sprintf("Send sends a plain value without a list: decode into one (var v %s), or send with SendItems", item)
	}
	return ""
}
