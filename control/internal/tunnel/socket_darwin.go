package tunnel

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// unacknowledged returns the number of written bytes that the peer has not acknowledged, or 0 if it is unknown. On a
// Unix socket, data counts as delivered once the system has accepted it, even if the program closes without reading it.
func unacknowledged(fd uintptr) int {
	n, err := syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_NWRITE)
	if err != nil {
		return 0
	}
	return n
}

// isClosed reports whether a TCP connection sends nothing more. The state is the first byte of struct
// tcp_connection_info. getpeername would fail as soon as both directions are shut down, with data still queued.
func isClosed(fd uintptr) bool {
	const closed, timeWait = 0, 10 // netinet/tcp_fsm.h
	state, err := unix.GetsockoptByte(int(fd), unix.IPPROTO_TCP, unix.TCP_CONNECTION_INFO)
	return err != nil || state == closed || state == timeWait
}

// allowLateOptions lets Close restore the linger time after both directions are shut down (sosetoptlock in XNU).
func allowLateOptions(c syscall.Conn) {
	const setOptShut = 1<<32 | 1 // SONPX_SETOPTSHUT in both fields of struct so_np_extensions
	raw, err := c.SyscallConn()
	if err != nil {
		return
	}
	// These fail only if the connection is broken, which Read reports.
	_ = raw.Control(func(fd uintptr) {
		_ = unix.SetsockoptUint64(int(fd), unix.SOL_SOCKET, unix.SO_NP_EXTENSIONS, setOptShut)
	})
}

func resetFromAccept(syscall.Conn) error { return nil }
