//go:build unix

package files

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const noBlock = syscall.O_NONBLOCK

// umask can only be read by changing it, which is safe before main has begun.
var umask = func() fs.FileMode {
	mask := syscall.Umask(0o077)
	syscall.Umask(mask)
	return fs.FileMode(mask)
}()

var maxOpenFiles = sync.OnceValue(func() int64 {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return 256 // the smallest default, that of macOS
	}
	return int64(min(limit.Cur, 1<<20))
})

// lockFile returns ErrBusy if another copy has locked f, and errors.ErrUnsupported if the file system has no
// locks.
func lockFile(f *os.File) error {
	for {
		switch err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err {
		case unix.EINTR:
		case unix.EWOULDBLOCK:
			return ErrBusy
		case unix.ENOLCK:
			return errors.ErrUnsupported
		default:
			return err
		}
	}
}

// isOurs reports whether a file belongs to this user and has one name.
func isOurs(info fs.FileInfo) bool {
	stat := info.Sys().(*syscall.Stat_t)
	return int(stat.Uid) == os.Geteuid() && stat.Nlink == 1
}

func hasOtherNames(info fs.FileInfo) bool { return info.Sys().(*syscall.Stat_t).Nlink > 1 }

// setEntryTime does not follow a link, which another copy may just have put in the place of the entry.
func setEntryTime(dir *os.Root, name string, modified time.Time) error {
	f, err := dir.OpenFile(".", os.O_RDONLY|noBlock, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	times := []unix.Timespec{unix.NsecToTimespec(time.Now().UnixNano()), unix.NsecToTimespec(modified.UnixNano())}
	for {
		if err := unix.UtimesNanoAt(int(f.Fd()), name, times, unix.AT_SYMLINK_NOFOLLOW); err != unix.EINTR {
			return err
		}
	}
}

func isSparse(info fs.FileInfo) bool {
	return int64(info.Sys().(*syscall.Stat_t).Blocks)*512 < info.Size()
}

// copyOwner gives f the user and the group of another file, as far as this process may.
func copyOwner(f *os.File, from fs.FileInfo) (keptUser, keptGroup bool) {
	want := from.Sys().(*syscall.Stat_t)
	if f.Chown(int(want.Uid), int(want.Gid)) != nil {
		_ = f.Chown(-1, int(want.Gid)) // Stat shows the result
	}
	info, err := f.Stat()
	if err != nil {
		return false, false
	}
	got := info.Sys().(*syscall.Stat_t)
	return got.Uid == want.Uid, got.Gid == want.Gid
}

// A fileID is the same for all names of a file.
type fileID struct{ device, inode uint64 }

func idOf(info fs.FileInfo) fileID {
	stat := info.Sys().(*syscall.Stat_t)
	return fileID{uint64(stat.Dev), uint64(stat.Ino)}
}

func identify(dir *os.Root, name string) (fileID, error) {
	info, err := dir.Lstat(name)
	if err != nil {
		return fileID{}, err
	}
	return idOf(info), nil
}

func onOneDevice(batch []*commit) bool {
	return !slices.ContainsFunc(batch, func(c *commit) bool { return idOf(c.info).device != idOf(batch[0].info).device })
}

// isWriteProtected reports whether the permissions of a file keep this process from writing to it. It does not open
// the file, which programs that watch it would take for a change.
func isWriteProtected(dir *os.Root, name string, _ fs.FileInfo) (bool, error) {
	f, err := dir.OpenFile(".", os.O_RDONLY|noBlock, 0)
	if err != nil {
		return false, err
	}
	defer f.Close()
	return unix.Faccessat(int(f.Fd()), name, unix.W_OK, unix.AT_EACCESS) == unix.EACCES, nil
}
