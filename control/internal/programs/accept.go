package programs

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/control/internal/tunnel"
	"kith/internal/operr"
	"kith/port"
)

const (
	// acceptTimeout is how long a program has to take over a connection to its port.
	acceptTimeout = 10 * time.Second
	// maxUnaccepted is how many connections to a port may wait for that.
	maxUnaccepted = 1024
)

// An unaccepted is a connection to a port of a program, which has received its token. The goroutine that
// removes it from Server.unaccepted must use or reset the connection.
type unaccepted struct {
	conn  tunnel.Conn
	taken chan struct{} // closed when the program has it
}

// listen serves a port of mode stream until stop is called, and returns its number.
func (s *Server) listen(number uint16, g *portGroup) (_ uint16, stop func(), err error) {
	ln, err := s.Backend.Listen(g.terms.net, number, g.terms.name)
	if err != nil {
		return 0, nil, err
	}
	s.loop.Go(func() {
		tunnel.Serve(context.Background(), ln, maxUnaccepted, func(_ context.Context, conn tunnel.Conn) { g.offer(conn) })
	})
	return ln.Addr().(port.Addr).Port, func() { _ = ln.Close() }, nil // fails if the node has stopped
}

// offer resets a connection unless one of the programs takes it over. They can do so after the port is closed.
func (g *portGroup) offer(conn tunnel.Conn) {
	if err := g.try(func(p *programPort) error { return p.offer(conn) }); err != nil {
		tunnel.Fail(conn, err)
	}
}

// offer sends the program the token of a connection. If it returns nil, the program has taken it over.
func (p *programPort) offer(conn tunnel.Conn) error {
	c := p.conn
	ctx, cancel := context.WithTimeout(c.ctx, acceptTimeout)
	defer cancel()
	token := rand.Text()
	one := &unaccepted{conn, make(chan struct{})}
	c.server.unaccepted.Store(token, one)
	m := &port.Message{Data: []byte(token)}
	if from, ok := conn.(net.Conn).RemoteAddr().(port.Addr); ok {
		m.From, m.Caller, m.SPIFFEID = from.Node, from.Name, from.SPIFFEID
	}
	answer := make(chan delivered, 1)
	id, err := p.post(ctx, delivery{answer: answer}, m)
	if err != nil {
		c.server.unaccepted.Delete(token)
		return err
	}
	defer c.deliveries.end(id, delivered{})
	select {
	case <-one.taken:
	case a := <-answer:
		err = a.err
	case <-ctx.Done():
		if c.ctx.Err() != nil {
			err = port.ErrDraining // the program has exited, and another one can have the connection
		}
	}
	if _, waiting := c.server.unaccepted.LoadAndDelete(token); waiting {
		return cmp.Or(err, errNotAccepted)
	}
	return nil
}

var errNotAccepted = errors.New("the program that serves this port has not accepted the connection")

var errNoConnection = operr.New(fmt.Sprintf("no connection with this token waits; it must be accepted within %v", acceptTimeout), net.ErrClosed)

// accept answers the request with which a program takes over a connection to its port.
func (s *Server) accept(w http.ResponseWriter, r *http.Request) error {
	if err := admin.CheckUpgrade(r, admin.StreamProtocol); err != nil {
		return err
	}
	found, ok := s.unaccepted.LoadAndDelete(r.URL.Query().Get("connection"))
	if !ok {
		return exit.With(errNoConnection, exit.NotFound, "")
	}
	one := found.(*unaccepted)
	close(one.taken)
	return s.join(w, r, one.conn, new(tunnel.NoticeQueue))
}
