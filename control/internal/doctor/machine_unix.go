//go:build unix

package doctor

import (
	"net"
	"runtime"
	"syscall"
)

var bufferHint = map[string]string{
	"linux": "sysctl -w net.core.rmem_max=7500000 net.core.wmem_max=7500000, and the same in /etc/sysctl.d/kith.conf",
}[runtime.GOOS]

func fileLimit() (uint64, error) {
	var r syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r)
	return uint64(r.Cur), err
}

// receiveBuffer returns the size of the receive buffer that a UDP socket gets if it requests size bytes, in
// the way of quic-go.
func receiveBuffer(size int) (got int, err error) {
	conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	_ = conn.SetReadBuffer(size) // the result counts
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0, err
	}
	var optErr error
	err = raw.Control(func(fd uintptr) {
		got, optErr = syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF)
		if optErr == nil && got < size && runtime.GOOS == "linux" {
			const force = 33 // SO_RCVBUFFORCE, for root
			_ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, force, size)
			got, optErr = syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF)
		}
	})
	if err == nil {
		err = optErr
	}
	return got, err
}
