package files

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// changeTime is the last change of the data or the attributes, which a program cannot set back.
func changeTime(info fs.FileInfo) time.Time {
	return time.Unix(info.Sys().(*syscall.Stat_t).Ctim.Unix())
}

const aclName = "system.posix_acl_access"

// readACL returns nil if the file has only its mode. With an ACL, the mode shows the most that any named
// user or group may do where the permissions of the file's group would be.
func readACL(f *os.File) ([]byte, error) {
	size, err := unix.Fgetxattr(int(f.Fd()), aclName, nil)
	if err != nil {
		return nil, unlessNoACL(err)
	}
	acl := make([]byte, size)
	if size, err = unix.Fgetxattr(int(f.Fd()), aclName, acl); err != nil {
		return nil, unlessNoACL(err)
	}
	return acl[:min(size, len(acl))], nil
}

// writeACL sets an ACL, or for nil removes the one that the file has inherited from its directory.
func writeACL(f *os.File, acl []byte) error {
	if acl == nil {
		return unlessNoACL(unix.Fremovexattr(int(f.Fd()), aclName))
	}
	return unix.Fsetxattr(int(f.Fd()), aclName, acl, 0)
}

func unlessNoACL(err error) error {
	if errors.Is(err, unix.ENODATA) || errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}

// leastOfACL returns the permissions that all of its named users and groups, and the file's group, have.
// After a version of 4 bytes, an entry has a tag and permissions of 2 bytes each, and an ID of 4
// (linux/posix_acl_xattr.h).
func leastOfACL(acl []byte) fs.FileMode {
	const owner, others = 0x01, 0x20
	least := fs.FileMode(7)
	for i := 4; i+8 <= len(acl); i += 8 {
		if tag := binary.LittleEndian.Uint16(acl[i:]); tag != owner && tag != others {
			least &= fs.FileMode(binary.LittleEndian.Uint16(acl[i+2:]))
		}
	}
	return least
}

// minSyncfs is the smallest batch for which the whole file system is synced. That also waits for the data of
// other programs.
const minSyncfs = 32

// syncFileSystem reports whether it has synced all files with one call. Otherwise each needs its own, which
// also finds the ones that have failed.
func syncFileSystem(batch []*commit) bool {
	if len(batch) < minSyncfs || !onOneDevice(batch) {
		return false
	}
	if fd := int(batch[0].file.Fd()); !isLocal(fd) || unix.Syncfs(fd) != nil {
		return false
	}
	for _, c := range batch { // before Linux 5.8, syncfs does not report failed writes
		if c.isNew && unix.SyncFileRange(int(c.file.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WAIT_AFTER) != nil {
			c.err = &DiskError{unix.EIO}
		}
	}
	return true
}

// isLocal reports whether syncfs reaches the disk. With FUSE or a network, it may only reach another cache.
func isLocal(fd int) bool {
	var stat unix.Statfs_t
	if unix.Fstatfs(fd, &stat) != nil {
		return false
	}
	switch uint32(stat.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, unix.OVERLAYFS_SUPER_MAGIC:
		return true
	}
	return false
}
