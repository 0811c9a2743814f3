//go:build linux || darwin

package tunnel

import "syscall"

// closedState reports whether a TCP connection is closed, because both ends have been acknowledged or because it was
// reset, and in that case the error.
func closedState(fd uintptr) (closed bool, err error) {
	if !isClosed(fd) {
		return false, nil
	}
	err = pendingError(fd)
	if err == nil && unacknowledged(fd) > 0 { // macOS sets no error for a reset after both ends (tcp_input)
		err = syscall.ECONNRESET
	}
	return true, err
}

// pendingError returns the error of a socket that no call has reported yet.
func pendingError(fd uintptr) error {
	code, err := syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_ERROR)
	if err == nil && code != 0 {
		err = syscall.Errno(code)
	}
	return err
}
