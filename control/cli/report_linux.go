package cli

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// reserveRoom allocates size bytes after the end of a regular file, without changing its length. It fails only if
// there is no room; the write that follows reports any other problem.
func reserveRoom(f *os.File, size int64) error {
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return nil
	}
	err = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, info.Size(), size)
	if errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
		return err
	}
	return nil
}
