//go:build unix && !linux

package tunnel

import (
	"cmp"
	"syscall"
)

// awaitDatagram returns when reading will not wait, or the error that reading would return.
func awaitDatagram(raw syscall.RawConn) (err error) {
	closed := raw.Read(func(fd uintptr) bool {
		var first [1]byte
		_, _, err = syscall.Recvfrom(int(fd), first[:], syscall.MSG_PEEK)
		return err != syscall.EAGAIN
	})
	return cmp.Or(closed, err)
}
