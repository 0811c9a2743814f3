package bbr

import (
	"cmp"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// Use makes a TCP socket use BBR if it has Cubic. It keeps any other algorithm, because an administrator has chosen
// that. It returns the name of the algorithm that the socket has afterwards.
func Use(socket syscall.RawConn) (algorithm string, err error) {
	errControl := socket.Control(func(fd uintptr) { algorithm, err = replace(int(fd), "cubic", Name) })
	return algorithm, cmp.Or(errControl, err)
}

// Try is [Use] for a new socket, which it closes again.
func Try() (algorithm string, err error) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return "", os.NewSyscallError("socket", err)
	}
	defer unix.Close(fd)
	return replace(fd, "cubic", Name)
}

func replace(fd int, old, wanted string) (string, error) {
	current, err := unix.GetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION)
	if err != nil || current != old {
		return current, os.NewSyscallError("getsockopt", err)
	}
	switch err := unix.SetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION, wanted); err {
	case nil:
		return wanted, nil
	case unix.ENOENT: // the kernel loads a module only for a process with CAP_NET_ADMIN
		return current, ErrNotLoaded
	case unix.EPERM:
		return current, ErrNotAllowed
	default:
		return current, os.NewSyscallError("setsockopt", err)
	}
}
