package linger

import (
	"encoding/binary"
	"net"
	"syscall"
	"unsafe"
)

// acknowledged reports whether conn is a TCP socket whose peer is known to have acknowledged all data.
func acknowledged(conn net.Conn) bool {
	left, known := Unacknowledged(conn)
	return known && left == 0
}

// Unacknowledged returns the number of written bytes that the peer of a TCP socket has not acknowledged yet.
func Unacknowledged(conn net.Conn) (bytes int, known bool) {
	var left int32
	known = askSocket(conn, func(fd uintptr) bool {
		_, _, errno := syscall.Syscall(syscall.SYS_IOCTL, fd, syscall.TIOCOUTQ, uintptr(unsafe.Pointer(&left)))
		return errno == 0
	})
	return int(left), known
}

// maxTimeouts in a row take 3 s on a local network. TCP derives them from the round trip, so a slow link gets more time.
const maxTimeouts = 4

// Stalled reports whether conn is a TCP socket whose peer is known to acknowledge nothing any more. A count of bytes could
// not tell that from a slow reader, which also takes no data for seconds, but answers the probes of its closed window.
func Stalled(conn net.Conn) bool {
	return askSocket(conn, func(fd uintptr) bool {
		// The system truncates struct tcp_info, whose first four bytes are state, ca_state, retransmits and probes.
		head, err := syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_INFO)
		info := binary.NativeEndian.AppendUint32(nil, uint32(head))
		return err == nil && max(info[2], info[3]) >= maxTimeouts
	})
}

// askSocket returns false unless conn is an open TCP socket. A custom dialler must not wrap it.
func askSocket(conn net.Conn, question func(fd uintptr) bool) (answer bool) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return false
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return false
	}
	err = raw.Control(func(fd uintptr) { answer = question(fd) })
	return err == nil && answer
}
