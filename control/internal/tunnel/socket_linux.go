package tunnel

import (
	"syscall"
	"unsafe"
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
