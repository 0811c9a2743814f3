//go:build linux || darwin

package tunnel

import "syscall"

// closedState reports whether a TCP connection is closed, and the error if it was reset. A connection has a
// peer until both ends have been acknowledged.
func closedState(fd uintptr) (closed bool, err error) {
	if _, err := syscall.Getpeername(int(fd)); err == nil {
		return false, nil
	}
	return true, pendingError(fd)
}

// pendingError returns the error of a socket that no call has reported yet.
func pendingError(fd uintptr) error {
	code, err := syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_ERROR)
	if err == nil && code != 0 {
		err = syscall.Errno(code)
	}
	return err
}
