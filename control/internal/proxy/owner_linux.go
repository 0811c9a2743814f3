package proxy

import (
	"cmp"
	"net"
	"net/netip"
	"syscall"

	"golang.org/x/sys/unix"

	"kith/control/internal/sockets"
)

// errOwner is why socketOwner never works on this system, or nil.
var errOwner error

// socketOwner returns the user who has created the TCP socket with these addresses. remote is zero for a
// listener.
func socketOwner(local, remote netip.AddrPort) (uint32, error) {
	s, err := sockets.Find(local, remote)
	return s.UID, err
}

// stillConnected returns an error if a TCP connection has been reset.
func stillConnected(c net.Conn) error {
	raw, err := c.(syscall.Conn).SyscallConn()
	if err != nil {
		return err
	}
	var peerErr error
	err = raw.Control(func(fd uintptr) { _, peerErr = unix.Getpeername(int(fd)) })
	return cmp.Or(err, peerErr)
}
