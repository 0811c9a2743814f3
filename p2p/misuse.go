package p2p

import (
	"errors"
	"log/slog"
	"reflect"
	"sync"

	"kith/rlp"
)

const misuseText = "a protocol uses a message that can never work; correct the program"

func isMisuse(err error) bool {
	_, badType := errors.AsType[*rlp.TypeError](err)
	return badType || errors.Is(err, ErrBadCode)
}

// misused has a key for each warning of warnOnce. The types of the program bound its size.
var misused sync.Map

// warnOnce logs a misuse where no Server is known, once for each operation and type of v. Many protocols drop the
// error of Decode, or replace it, because they expect only bad data from the peer.
func warnOnce(op string, v any, err error) {
	if !isMisuse(err) {
		return
	}
	type key struct {
		op  string
		typ reflect.Type
	}
	k := key{op, reflect.TypeOf(v)}
	if bad, ok := errors.AsType[*rlp.TypeError](err); ok {
		k.typ = bad.Type // v is the same []any in all calls of SendItems
	}
	if _, logged := misused.LoadOrStore(k, true); !logged {
		slog.Warn(misuseText, "op", op, "err", err)
	}
}

// warnAboutMisuse logs an error of a protocol that only this program can have caused. Other errors of protocols
// are logged at Debug in an open network, where such a program would disconnect every peer without a trace.
func (c *core) warnAboutMisuse(proto Cap, err error) {
	if !isMisuse(err) || c.peerLogLevel() > slog.LevelDebug {
		return
	}
	if times := c.countLog(proto.Name, err.Error()); times > 0 {
		c.cfg.log.Warn(misuseText, "proto", proto.String(), "err", err, "times", times)
	}
}

// A watchedChannel lets Send report a misuse, because Run may drop the error or keep only its text. It hides the
// optional interfaces of a MsgReadWriter, so it is only for RLPx, which has none.
type watchedChannel struct {
	MsgReadWriter
	core  *core
	proto Cap
}
