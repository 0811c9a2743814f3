package programs

import (
	"context"
	"net"
)

// ServePipe serves a program until it closes conn, with credit as on a Unix socket. Tests on virtual time cannot use one.
func (s *Server) ServePipe(conn net.Conn) {
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	c := s.newProgramConn(ctx, conn)
	c.socket = new(socketReader)
	c.serve(cancel, conn, conn)
}
