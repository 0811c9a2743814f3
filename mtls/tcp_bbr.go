package mtls

import (
	"errors"
	"net"

	"kith/internal/bbr"
)

// useBBR applies Transport.BBR to the connection of a session. The session also works if that fails.
func (t *Transport) useBBR(cfg *config, conn net.Conn) {
	if web, ok := conn.(*webConn); ok {
		conn = web.Conn
	}
	socket := rawTCP(conn)
	if socket == nil { // a circuit, for example, which the session with its relay carries
		return
	}
	if _, err := bbr.Use(socket); err != nil && !errors.Is(err, net.ErrClosed) {
		t.warnBBR.Do(func() { cfg.log.Warn("sessions over TCP cannot use BBR", "err", err) })
	}
}
