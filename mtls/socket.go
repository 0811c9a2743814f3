package mtls

import (
	"net"
	"syscall"
)

// rawTCP returns nil if conn is not a plain TCP connection.
func rawTCP(conn net.Conn) syscall.RawConn {
	if proxied, ok := conn.(*proxiedConn); ok {
		conn = proxied.TCPConn
	}
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil
	}
	return raw
}
