package tunnel

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// unacknowledged returns the number of written bytes that the peer has not acknowledged, or 0 if it is unknown.
// See SIOCOUTQ in tcp(7).
func unacknowledged(fd uintptr) int {
	var n int32
	if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, fd, syscall.TIOCOUTQ, uintptr(unsafe.Pointer(&n))); errno != 0 {
		return 0
	}
	return int(n)
}

// isClosed reports whether a TCP connection sends nothing more. The state is the first byte of struct tcp_info.
func isClosed(fd uintptr) bool {
	state, err := unix.GetsockoptByte(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	return err != nil || state == unix.BPF_TCP_CLOSE || state == unix.BPF_TCP_TIME_WAIT
}

func allowLateOptions(syscall.Conn) {}
