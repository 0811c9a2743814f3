package p2p

import (
	"errors"
	"log/slog"

	"kith/rlp"
)

// warnAboutMisuse logs an error of a protocol that only this program can have caused. Other errors of protocols
// are logged at Debug in an open network, where such a program would disconnect every peer without a trace.
func (c *core) warnAboutMisuse(proto Cap, err error) {
	_, badType := errors.AsType[*rlp.TypeError](err)
	if !badType && !errors.Is(err, ErrBadCode) || c.peerLogLevel() > slog.LevelDebug {
		return
	}
	if times := c.countLog(proto.Name, err.Error()); times > 0 {
		c.cfg.log.Warn("a protocol uses a message that can never work; correct the program", "proto", proto.String(), "err", err, "times", times)
	}
}

// A watchedChannel lets Send report a misuse, because Run may drop the error or keep only its text. It hides the
// optional interfaces of a MsgReadWriter, so it is only for RLPx, which has none.
type watchedChannel struct {
	MsgReadWriter
	core  *core
	proto Cap
}
