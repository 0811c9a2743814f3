package tunnel

import (
	"errors"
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

// resetFromAccept sets the linger time of newSocket on a listener, whose connections inherit it. Otherwise a client
// would see a normal end if this process were killed between accept and newSocket: 9 did in 60 kills under load.
func resetFromAccept(ln syscall.Conn) error {
	raw, err := ln.SyscallConn()
	if err != nil {
		return err
	}
	var setErr error
	err = raw.Control(func(fd uintptr) {
		setErr = unix.SetsockoptLinger(int(fd), unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1})
	})
	return errors.Join(err, setErr)
}
