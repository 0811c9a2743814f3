//go:build unix

package accesslog

import (
	"cmp"
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// withDescriptor avoids File.Fd, which makes a file blocking.
func withDescriptor(f *os.File, use func(fd uintptr) error) error {
	raw, err := f.SyscallConn()
	if err != nil {
		return err
	}
	controlErr := raw.Control(func(fd uintptr) { err = use(fd) })
	return cmp.Or(controlErr, err)
}

// tryWrite writes nothing if it would have to wait. Unlike os.Stdout.Write, it does not kill the program when the
// reader has exited.
func (s *stream) tryWrite(data []byte) (n int, err error) {
	err = withDescriptor(s.out, func(fd uintptr) error {
		poll := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}
		if ready, err := unix.Poll(poll, 0); ready <= 0 {
			return err
		}
		if s.standard && poll[0].Revents == unix.POLLOUT && isCrowded(fd) {
			return nil
		}
		n, err = unix.Write(int(fd), data)
		return err
	})
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EINTR) {
		return 0, nil
	}
	return max(n, 0), err
}
