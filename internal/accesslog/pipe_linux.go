package accesslog

import "golang.org/x/sys/unix"

// isCrowded reports whether fd is a pipe that is more than a quarter full. The rest is left to the node's own log,
// whose writes block. For a Unix socket, poll has the same threshold.
func isCrowded(fd uintptr) bool {
	size, err := unix.FcntlInt(fd, unix.F_GETPIPE_SZ, 0)
	if err != nil {
		return false // it is no pipe
	}
	unread, err := unix.IoctlGetUint32(int(fd), unix.TIOCINQ)
	return err == nil && int(unread) > size/4
}
