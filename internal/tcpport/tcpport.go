// Package tcpport keeps a listener from taking over the clients of another program.
//
// On macOS and the BSDs, a socket can bind 127.0.0.1:5432 while another one listens at all addresses on that port,
// because package net sets SO_REUSEADDR (in_pcbbind in XNU). The new socket then gets the connections to its
// address. Linux rejects such a bind.
package tcpport

import (
	"context"
	"net"
	"net/netip"
	"os"
	"runtime"
	"strings"
	"syscall"
	"time"
)

// probeTimeout is only reached if a firewall drops packets within the machine.
const probeTimeout = time.Second

// Listen is like net.Listen, with [Exclusive].
func Listen(network, address string) (net.Listener, error) {
	config := net.ListenConfig{Control: Exclusive}
	return config.Listen(context.Background(), network, address)
}

// Exclusive is a Control function for net.ListenConfig. It fails with EADDRINUSE if a program accepts TCP
// connections at the address already.
func Exclusive(network, address string, _ syscall.RawConn) error {
	// Windows can take seconds to refuse a connection, which would delay every start.
	if runtime.GOOS == "linux" || runtime.GOOS == "windows" || !isServed(network, address) {
		return nil
	}
	return os.NewSyscallError("bind", syscall.EADDRINUSE)
}

// isServed connects to the address. A bind without SO_REUSEADDR would also fail because of closed connections.
func isServed(network, address string) bool {
	at, err := netip.ParseAddrPort(address)
	if err != nil || !strings.HasPrefix(network, "tcp") || at.Port() == 0 || at.Addr().IsUnspecified() {
		return false
	}
	// With this source, the dial fails before it sends anything unless the address is one of this machine.
	dialer := net.Dialer{Timeout: probeTimeout, LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(at.Addr(), 0))}
	c, err := dialer.Dial(network, address)
	if err != nil {
		return false
	}
	c.Close()
	return true
}
