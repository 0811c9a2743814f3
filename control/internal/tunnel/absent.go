package tunnel

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"kith/internal/sockerr"
)

// IsAbsent reports whether [ListenAt] or [CheckPath] has failed because this machine lacks the address now: no
// interface has it, its name does not resolve, or the directory of the socket is missing.
func IsAbsent(err error) bool {
	_, isUnresolved := errors.AsType[*net.DNSError](err)
	return isUnresolved || errors.Is(err, fs.ErrNotExist) || sockerr.Is(err, syscall.EADDRNOTAVAIL)
}

// Restore returns why programs can no longer connect. It creates a Unix socket again if its file has been removed,
// whereas a TCP socket works by itself when its address returns. Accepted connections continue. Only Accept may
// run at the same time.
func (l *Listener) Restore() error {
	if l.file != nil {
		return l.restoreFile()
	}
	if !slices.ContainsFunc(l.Addrs(), isAssigned) {
		return fmt.Errorf("this machine no longer has the address of %v", l)
	}
	return nil
}

// isAssigned binds a UDP socket, at which no peer can open a connection. The list of interfaces would miss the
// addresses that a local route or ip_nonlocal_bind permits.
func isAssigned(at netip.AddrPort) bool {
	addr := at.Addr()
	if addr.IsLoopback() || addr.IsUnspecified() {
		return true
	}
	s, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(addr, 0)))
	if err == nil {
		s.Close()
	}
	return !IsAbsent(err)
}

func (l *Listener) restoreFile() error {
	if l.hasFile() {
		return nil
	}
	s, created, err := createSocket(l.path)
	if err != nil {
		return err
	}
	old := l.sockets[0]
	l.sockets[0], l.file = s, created
	l.loops.Go(func() { l.acceptLoop(s) })
	return old.Close()
}
