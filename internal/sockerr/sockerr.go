// Package sockerr recognizes the errors of sockets on all systems.
package sockerr

import (
	"errors"
	"syscall"
)

// Is is like errors.Is. If target is EADDRINUSE, EADDRNOTAVAIL, ECONNREFUSED or ECONNRESET, it also finds the
// error of Winsock, which these constants of package syscall do not match.
func Is(err, target error) bool {
	var winsock syscall.Errno
	switch target {
	case syscall.EADDRINUSE:
		winsock = 10048
	case syscall.EADDRNOTAVAIL:
		winsock = 10049
	case syscall.ECONNRESET:
		winsock = 10054
	case syscall.ECONNREFUSED:
		winsock = 10061
	}
	return errors.Is(err, target) || winsock != 0 && errors.Is(err, winsock)
}
