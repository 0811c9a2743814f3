package tunnel

import "syscall"

// unacknowledged returns the number of written bytes that the peer has not acknowledged, or 0 if it is unknown.
func unacknowledged(fd uintptr) int {
	n, err := syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_NWRITE)
	if err != nil {
		return 0
	}
	return n
}
