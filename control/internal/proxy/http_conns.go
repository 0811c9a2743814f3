package proxy

import (
	"io"
	"net"
	"sync"
)

// This file fits the proxy's connections to package http.

// An httpConn returns the first byte again, and reports when the server has closed it.
type httpConn struct {
	Conn
	in     io.Reader
	closed func()
}

func (c *httpConn) Read(b []byte) (int, error) { return c.in.Read(b) }

func (c *httpConn) Close() error {
	defer c.closed()
	return c.Conn.Close()
}

// A oneConn is a listener with a single connection.
type oneConn struct {
	conn net.Conn
	addr net.Addr
}

func (l *oneConn) Accept() (conn net.Conn, err error) {
	if conn, l.conn = l.conn, nil; conn == nil {
		return nil, net.ErrClosed
	}
	return conn, nil
}

func (l *oneConn) Close() error   { return nil }
func (l *oneConn) Addr() net.Addr { return l.addr }

// A memberConn returns the error of a write only when reading has ended. A service that refuses an upload answers and
// closes, and a Transport would report the failed write instead of that answer.
type memberConn struct {
	Conn
	unreadable chan struct{}
	endReading func()
	switched   bool // to another protocol, so package http must not read any more
}

func newMemberConn(conn Conn) *memberConn {
	unreadable := make(chan struct{})
	return &memberConn{Conn: conn, unreadable: unreadable, endReading: sync.OnceFunc(func() { close(unreadable) })}
}

func (c *memberConn) Read(b []byte) (int, error) {
	if c.switched {
		return 0, io.EOF
	}
	n, err := c.Conn.Read(b)
	if err != nil {
		c.endReading()
	}
	return n, err
}

func (c *memberConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if err != nil {
		<-c.unreadable
	}
	return n, err
}

// takeBack returns the connection after a 101 response, and the bytes that the body of that response has read ahead.
func (c *memberConn) takeBack(body io.Reader) (Conn, []byte) {
	c.switched = true
	early, _ := io.ReadAll(body) // only its buffer is left, which never fails
	return c.Conn, early
}

func (c *memberConn) Close() error {
	c.endReading()
	return c.Conn.Close()
}
