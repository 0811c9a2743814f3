package files

import (
	"io/fs"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// changeTime is the last change of the data or the attributes, which a program cannot set back.
func changeTime(info fs.FileInfo) time.Time {
	return time.Unix(info.Sys().(*syscall.Stat_t).Ctimespec.Unix())
}

// syncFileSystem reports whether it has synced all files with one flush of the drive. File.Sync is F_FULLFSYNC,
// which flushes it each time, and also covers all that fsync has sent to the drive before; see fcntl(2).
func syncFileSystem(batch []*commit) bool {
	if len(batch) < 2 || !onOneDevice(batch) || !isLocal(int(batch[0].file.Fd())) {
		return false
	}
	for _, c := range batch {
		if err := unix.Fsync(int(c.file.Fd())); err != nil {
			if c.isNew && err != unix.EINTR { // a second call need not report it again
				c.err = &DiskError{err}
			}
			return false
		}
	}
	return batch[0].file.Sync() == nil
}

func isLocal(fd int) bool {
	var stat unix.Statfs_t
	return unix.Fstatfs(fd, &stat) == nil && stat.Flags&unix.MNT_LOCAL != 0
}
