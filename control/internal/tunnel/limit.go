package tunnel

import (
	"cmp"
	"fmt"
	"net"
	"sync"

	"kith/node"
	"kith/port"
)

const (
	// MaxConns is the default limit for the connections of a forward, and for those of one member at an exposed
	// service. Each needs a file descriptor or two, and up to 128 KiB.
	MaxConns = 1024
	// fullShares is the number of members that can reach their limit at an exposed service at the same time.
	fullShares = 4
)

// A connLimit counts the open connections of a listener.
type connLimit struct {
	total int
	each  int // for one member; 0 means that callers are not told apart

	mu       sync.Mutex // protects the fields below
	open     int
	byCaller map[node.ID]int
}

// memberLimit never lowers the total, because a few members could then lock the others out.
func memberLimit(each int) *connLimit {
	return &connLimit{total: fullShares * max(each, MaxConns), each: cmp.Or(each, MaxConns)}
}

// callerOf leaves out the generation, so that a member does not get another share by restarting.
func (l *connLimit) callerOf(c net.Conn) node.ID {
	if l.each == 0 {
		return node.ID{}
	}
	return c.RemoteAddr().(port.Addr).Node.ID
}

// take counts a connection until release is called, or returns an error that wraps port.ErrBusy.
func (l *connLimit) take(caller node.ID) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.each > 0 && l.byCaller[caller] >= l.each:
		return fmt.Errorf("%w: the caller has %d connections open, which is the port's limit for one member (max_connections)", port.ErrBusy, l.each)
	case l.open >= l.total:
		return fmt.Errorf("%w: %d connections are open", port.ErrBusy, l.total)
	case l.byCaller == nil:
		l.byCaller = make(map[node.ID]int)
	}
	l.open++
	l.byCaller[caller]++
	return nil
}

func (l *connLimit) release(caller node.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open--
	l.byCaller[caller]--
	if l.byCaller[caller] == 0 {
		delete(l.byCaller, caller)
	}
}
