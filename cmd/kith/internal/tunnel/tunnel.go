// Package tunnel carries the bytes of connections between programs and ports of members.
//
// [Join] copies between two connections. [Serve] does so for each connection to a port. A [Stream]
// carries one connection over the admin socket, between the command and its node.
package tunnel

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
)

// A Conn can end one direction and continue with the other, as TCP connections can.
type Conn interface {
	io.ReadWriteCloser
	CloseWrite() error
}

var errStopped = errors.New("a node or command that carries the connection has stopped")

// Join copies bytes in both directions until both have ended, and closes the connections. The end of one
// direction does not end the other. If a connection fails or ctx ends, the program at the other end gets
// an error too, instead of an end as if the data were complete. Join returns the first error.
func Join(ctx context.Context, a, b Conn) error {
	stop := context.AfterFunc(ctx, func() {
		Reset(a, errStopped)
		Reset(b, errStopped)
	})
	defer stop()
	ended := make(chan error, 2)
	go func() { ended <- forward(a, b) }()
	go func() { ended <- forward(b, a) }()
	err := <-ended
	if second := <-ended; err == nil {
		err = second
	}
	a.Close()
	b.Close()
	return err
}

const (
	// firstBuffer is small, because most connections are idle most of the time. A full buffer grows, up
	// to maxBuffer.
	firstBuffer = 4 << 10
	maxBuffer   = 64 << 10
)

// forward copies until from has ended. If to accepts no more, it can still send, so forward closes nothing
// then.
func forward(to, from Conn) error {
	for b := make([]byte, firstBuffer); ; {
		n, err := from.Read(b)
		if n > 0 {
			if _, err := to.Write(b[:n]); err != nil {
				return nil
			}
		}
		switch {
		case errors.Is(err, io.EOF):
			_ = to.CloseWrite() // fails if to has ended
			return nil
		case errors.Is(err, net.ErrClosed): // by the other direction, which has the reason
			return nil
		case err != nil:
			Reset(to, err)
			return err
		case n == len(b) && n < maxBuffer:
			b = make([]byte, 4*n)
		}
	}
}

// Reset ends a connection so that the program at its other end gets an error, with the reason unless it is
// a TCP connection.
func Reset(c Conn, reason error) {
	switch c := c.(type) {
	case interface{ ResetFor(reason string) error }: // a Stream or a port.Conn
		_ = c.ResetFor(reason.Error()) // fails if it has ended
	case *net.TCPConn:
		_ = c.SetLinger(0)
		c.Close()
	default:
		c.Close()
	}
}

// Serve calls handle for each connection of ln, in its own goroutine, until ctx ends or ln is closed. It
// returns when all have ended. More than limit connections at a time are rejected.
func Serve(ctx context.Context, ln net.Listener, limit int, handle func(context.Context, Conn)) {
	ctx, cancel := context.WithCancel(ctx)
	var conns sync.WaitGroup
	defer conns.Wait()
	defer cancel()
	stop := context.AfterFunc(ctx, func() { ln.Close() })
	defer stop()
	free := make(chan struct{}, limit)
	for {
		accepted, err := ln.Accept()
		if err != nil {
			return
		}
		c := accepted.(Conn) // a *port.Conn or *net.TCPConn
		select {
		case free <- struct{}{}:
		default:
			Reset(c, fmt.Errorf("busy: %d connections are open", limit))
			continue
		}
		conns.Go(func() {
			defer func() { <-free }()
			handle(ctx, c)
		})
	}
}

// To returns a handler for Serve that connects to a TCP address of this machine or its network. If that
// fails, the caller gets the reason.
func To(address string) func(context.Context, Conn) {
	return func(ctx context.Context, c Conn) {
		target, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			Reset(c, err)
			return
		}
		_ = Join(ctx, c, target.(*net.TCPConn)) // both sides have seen the error
	}
}
