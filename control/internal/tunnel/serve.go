package tunnel

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"kith/internal/operr"
	"kith/port"
)

// Serve calls handle for each connection of ln, in its own goroutine, until ctx is cancelled or ln is closed. ln is
// a port of a node or the result of Listen, whose Accept has no other errors. Serve returns when all handlers
// have returned. More than limit connections at a time, or than [filePool.take] allows, are rejected with Fail.
func Serve(ctx context.Context, ln net.Listener, limit int, handle func(context.Context, Conn)) {
	serve(ctx, ln, &connLimit{total: limit, files: connFiles()}, handle)
}

// ServeMembers is Serve for a port of a node, with a limit for each calling member. 0 means [MaxConns].
func ServeMembers(ctx context.Context, ln net.Listener, each int, handle func(context.Context, Conn)) {
	serve(ctx, ln, memberLimit(each, connFiles()), handle)
}

func serve(ctx context.Context, ln net.Listener, limit *connLimit, handle func(context.Context, Conn)) {
	ctx, cancel := context.WithCancel(ctx)
	var conns sync.WaitGroup
	defer conns.Wait()
	defer cancel()
	stop := context.AfterFunc(ctx, func() { ln.Close() })
	defer stop()
	for {
		accepted, err := ln.Accept()
		if err != nil {
			return
		}
		c := accepted.(Conn)
		caller := callerOf(accepted)
		if err := limit.take(caller); err != nil {
			Fail(c, err)
			continue
		}
		conns.Go(func() {
			growStack(0)
			defer limit.release(caller)
			handle(ctx, c)
		})
	}
}

// growStack gives a new goroutine the stack that a connection needs, while it has almost no frames to copy.
// Otherwise it grows in several steps deep inside a dial or a write, which takes 7.5 % of the CPU time of a
// short connection instead of 2.5 %.
//
//go:noinline
func growStack(i int) byte {
	var frame [5 << 10]byte
	frame[i] = 1
	return frame[i/2]
}

// Fail is Reset for an accepted connection that this side cannot serve. Its listener also counts and logs the
// error, even if the connection is closed already.
func Fail(c Conn, err error) {
	if f, ok := c.(failer); ok {
		f.Fail(err)
	} else {
		Reset(c, err)
	}
}

// Options are the settings of a forward. The zero value has the defaults.
type Options struct {
	MaxConns      int  // 0 means the constant MaxConns
	ProxyProtocol bool // each connection begins with the client's address; only for a listener with TCP
}

// Forward joins each connection with one from dial, and returns as [Serve] does. The listener reports the failures,
// with the target as the user has typed it. With UDP, the context of dial is from udpflow.Request.
func (l *Listener) Forward(ctx context.Context, target string, dial Dialer) {
	if l.IsUDP() {
		l.forwardUDP(ctx, target, dial)
		return
	}
	Serve(ctx, l, cmp.Or(l.Options.MaxConns, MaxConns), l.Options.forwardTo(target, dial))
}

func (o Options) forwardTo(target string, dial Dialer) func(context.Context, Conn) {
	return func(ctx context.Context, c Conn) {
		remote, err := dial(ctx)
		if err == nil && o.ProxyProtocol {
			err = operr.Rename(target, sendProxyHeader(ctx, remote, c.(net.Conn)))
		}
		if err == nil {
			err = operr.Rename(target, Join(ctx, c, remote))
		}
		_, viaNode := remote.(*Stream)
		switch {
		case err == nil:
		case ctx.Err() != nil:
			Reset(c, ctx.Err())
		case errors.Is(err, io.ErrUnexpectedEOF) && viaNode:
			Fail(c, errors.New("the node has stopped"))
		default:
			Fail(c, err)
		}
	}
}

// DialTimeout limits the wait for a service that does not answer. It allows two retransmissions of a SYN, and
// the caller, which waits 5 seconds by default, still receives the reason.
const DialTimeout = 4 * time.Second

// A Dialer opens the next connection of a tunnel.
type Dialer func(context.Context) (Conn, error)

// A NetDialer is like net.Dialer.DialContext. Its connections must implement Conn.
type NetDialer func(ctx context.Context, network, address string) (net.Conn, error)

// ServiceDialer returns a Dialer for a service of this machine or its network.
func ServiceDialer(dial NetDialer, network, address string) Dialer {
	return func(ctx context.Context) (Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, DialTimeout)
		defer cancel()
		c, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return c.(Conn), nil
	}
}

// To returns a handler for Serve that connects to a service. It does not use the connection before the service has
// accepted it, so that a caller of a deferred port can try another member. report receives the [outcome] of each accepted
// connection.
func To(dial Dialer, report func(error)) func(context.Context, Conn) {
	return func(ctx context.Context, c Conn) {
		target, err := dial(ctx)
		switch {
		case err == nil:
			// Both programs have received the error. It is not counted for the port, because healthy
			// clients and servers reset connections too.
			_ = joinService(ctx, c, target, report)
		case ctx.Err() != nil:
			Reset(c, errStopped)
		case LacksFiles(err):
			Fail(c, fmt.Errorf("%w: the member has reached its limit of open files (ulimit -Hn)", port.ErrBusy))
		default:
			Fail(c, err)
		}
	}
}
