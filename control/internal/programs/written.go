package programs

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"kith/control/internal/tunnel"
	"kith/port"
)

// Written says how much of a program's data the node has passed on to the peer of a connection. The rest is still in
// the local socket.
type Written struct {
	Bytes uint64 `json:"bytes"`
	Ended bool   `json:"ended"`
}

// countedConns are the open connections of programs. The zero value is ready to use.
type countedConns struct {
	last atomic.Uint64
	open sync.Map // *countedConn by its number
}

type countedConn struct {
	*port.Conn
	socket *socketReader // of the program
	bytes  atomic.Uint64
	ended  atomic.Bool
}

func (c *countedConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.bytes.Add(uint64(n))
	return n, err
}

func (c *countedConn) CloseWrite() error {
	err := c.Conn.CloseWrite()
	c.ended.Store(true)
	c.socket.end()
	return err
}

// add counts the writes to peer until remove is called. The header gives the program the number of the connection.
func (all *countedConns) add(peer tunnel.Conn, socket *socketReader) (counted tunnel.Conn, header string, remove func()) {
	conn, ok := peer.(*port.Conn)
	if !ok {
		return peer, "", func() {}
	}
	number := all.last.Add(1)
	counted = &countedConn{Conn: conn, socket: socket}
	all.open.Store(number, counted)
	return counted, fmt.Sprintf("Kith-Connection: %d\r\n", number), func() {
		all.open.Delete(number)
		socket.end()
	}
}

// awaitWritten returns when what programs have written so far has left their sockets, or ctx is cancelled.
func (all *countedConns) awaitWritten(ctx context.Context) {
	var waits sync.WaitGroup
	for _, conn := range all.open.Range {
		waits.Go(func() { conn.(*countedConn).socket.awaitRead(ctx) })
	}
	waits.Wait()
}

type writtenArgs struct {
	Connections []uint64 `json:"connections"`
}

func (c *programConn) written(id uint32, r *writtenArgs) error {
	open := make(map[uint64]Written)
	for _, number := range r.Connections {
		if found, ok := c.server.conns.open.Load(number); ok {
			conn := found.(*countedConn)
			open[number] = Written{Ended: conn.ended.Load(), Bytes: conn.bytes.Load()}
		}
	}
	c.answerJSON(id, open, nil)
	return nil
}
