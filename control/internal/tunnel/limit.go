package tunnel

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"sync"
	"syscall"

	"kith/internal/sockerr"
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

// Of the limit of open files, connections may use a half and the sockets of UDP services a quarter. The rest is for
// the node's sessions, files and local socket.
var (
	connFiles = sync.OnceValue(func() *filePool { return &filePool{free: maxOpenFiles() / 2} })
	udpFiles  = sync.OnceValue(func() int { return maxOpenFiles() / 4 })
)

// A filePool has the file descriptors for the connections of all listeners.
type filePool struct {
	mu   sync.Mutex
	free int
	held tally
}

// take gives a descriptor only if as many stay free as the caller holds at this listener, whatever max_connections says.
// A quarter of what it holds elsewhere counts too, so that with any number of listeners it leaves a fifth to other callers.
func (p *filePool) take(caller node.ID, here int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if elsewhere := p.held[caller] - here; here+elsewhere/4 >= p.free {
		return false
	}
	p.free--
	p.held.add(caller, 1)
	return true
}

func (p *filePool) release(caller node.ID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.free++
	p.held.add(caller, -1)
}

// A tally has the number of connections of each caller that has some.
type tally map[node.ID]int

func (t *tally) add(caller node.ID, change int) {
	if *t == nil {
		*t = make(tally)
	}
	if (*t)[caller] += change; (*t)[caller] == 0 {
		delete(*t, caller)
	}
}

// LacksFiles reports whether a dial has failed for lack of file descriptors, which says nothing about the service.
func LacksFiles(err error) bool {
	return sockerr.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// A connLimit counts the open connections of a listener.
type connLimit struct {
	total int
	each  int // for one member; 0 means no limit
	files *filePool

	mu       sync.Mutex // protects the fields below
	open     int
	byCaller tally
}

// memberLimit never lowers the total, because a few members could then lock the others out.
func memberLimit(each int, files *filePool) *connLimit {
	return &connLimit{total: fullShares * max(each, MaxConns), each: cmp.Or(each, MaxConns), files: files}
}

// callerOf leaves out the generation, so that a member does not get another share by restarting. The visitors of all
// forwards and proxies have the zero ID.
func callerOf(c net.Conn) node.ID {
	member, _ := c.RemoteAddr().(port.Addr)
	return member.Node.ID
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
	case !l.files.take(caller, l.byCaller[caller]):
		return fmt.Errorf("%w: %d connections are open, and the limit of open files (ulimit -Hn) allows no more", port.ErrBusy, l.byCaller[caller])
	}
	l.open++
	l.byCaller.add(caller, 1)
	return nil
}

func (l *connLimit) release(caller node.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.files.release(caller)
	l.open--
	l.byCaller.add(caller, -1)
}
