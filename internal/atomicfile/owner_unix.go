//go:build unix

package atomicfile

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// The owner of a directory can exchange its entries at any moment. So this code examines and changes open files, and
// root keeps a file whenever there is a doubt.

// handOver gives a file that root has just created to the owner of its directory. target is its final path there, and
// secret is that of [ReplaceSecret], or nil.
func handOver(file *os.File, target string, secret []byte) error {
	if os.Geteuid() != 0 {
		return nil
	}
	dir := openWithoutLinks(filepath.Dir(target))
	if dir == nil {
		return nil
	}
	defer dir.Close()
	info, err := dir.Stat(".")
	if err != nil {
		return err
	}
	heir := statOf(info)
	isPublic := info.Mode().Perm()&0o002 != 0
	if heir.Uid == 0 || isPublic || !isOnlyIn(dir, file) {
		return nil
	}
	if file.Name() != target && !mayInherit(dir, filepath.Base(target), heir.Uid, secret) {
		return nil
	}
	err = file.Chown(int(heir.Uid), int(heir.Gid))
	if cannotChown(err) {
		return nil
	}
	return err
}

// cannotChown also covers the containers and file systems in which root cannot change owners.
func cannotChown(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL)
}

// imitate gives temp the owner of the file at path, which old describes, or returns errIrreplaceable.
func imitate(temp *os.File, path string, old fs.FileInfo) error {
	named, err := os.Lstat(path)
	want := statOf(old)
	if err != nil || !os.SameFile(named, old) || want.Nlink != 1 || hasACL(path) || hasACL(temp.Name()) {
		return errIrreplaceable
	}
	err = temp.Chown(int(want.Uid), int(want.Gid))
	if cannotChown(err) {
		return errIrreplaceable
	}
	return err
}

// isOfMount reports whether a mount prevents the replacement of a file.
func isOfMount(err error) bool { return errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.EBUSY) }

// Owner returns the user to whom the file at path belongs.
func Owner(path string) (user uint32, known bool) {
	info, err := os.Stat(path)
	if err != nil {
		return 0, false
	}
	return statOf(info).Uid, true
}

func handOverDir(path string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	dir, err := os.OpenFile(path, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	defer dir.Close()
	if _, err := dir.Readdirnames(1); err != io.EOF {
		return err // if it has entries, it may not be the new one
	}
	return handOver(dir, path, nil)
}

// openWithoutLinks returns nil if the path has a symbolic link, or cannot be followed.
func openWithoutLinks(path string) *os.Root {
	if !filepath.IsAbs(path) {
		start, err := syscall.Getwd() // os.Getwd prefers $PWD, which may have links
		if err != nil {
			return nil
		}
		path = filepath.Join(start, path)
	}
	dir, err := os.OpenRoot("/")
	if err != nil {
		return nil
	}
	for name := range strings.SplitSeq("."+strings.TrimSuffix(path, "/"), "/") {
		dir = descend(dir, name)
		if dir == nil {
			break
		}
	}
	return dir
}

// descend closes parent, and returns its entry if that is a directory.
func descend(parent *os.Root, name string) *os.Root {
	defer parent.Close()
	entry, err := parent.Lstat(name)
	if err != nil || !entry.IsDir() {
		return nil
	}
	dir, err := parent.OpenRoot(name)
	if err != nil {
		return nil
	}
	if opened, err := dir.Stat("."); err != nil || !os.SameFile(entry, opened) {
		dir.Close()
		return nil
	}
	return dir
}

// isOnlyIn reports whether the file is an entry of dir, and has no other name.
func isOnlyIn(dir *os.Root, file *os.File) bool {
	entry, errEntry := dir.Lstat(filepath.Base(file.Name()))
	opened, errOpened := file.Stat()
	if errEntry != nil || errOpened != nil {
		return false
	}
	return os.SameFile(entry, opened) && (entry.IsDir() || statOf(entry).Nlink == 1)
}

// mayInherit reports whether the user may own the file that gets this name: if it is new, or replaces one of theirs.
func mayInherit(dir *os.Root, name string, user uint32, secret []byte) bool {
	entry, err := dir.Lstat(name)
	if err != nil {
		return errors.Is(err, fs.ErrNotExist) && secret == nil
	}
	isTheirs := entry.Mode().IsRegular() && statOf(entry).Uid == user
	return isTheirs && (secret == nil || beginsWith(dir, entry, secret))
}

func beginsWith(dir *os.Root, entry fs.FileInfo, want []byte) bool {
	file, err := dir.OpenFile(entry.Name(), os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	defer file.Close()
	if opened, err := file.Stat(); err != nil || !os.SameFile(entry, opened) {
		return false
	}
	got := make([]byte, len(want))
	_, err = io.ReadFull(file, got)
	return err == nil && bytes.Equal(got, want)
}

// linkFlag returns the flag with which root follows only its own link at path.
func linkFlag(path string) int {
	if os.Geteuid() != 0 {
		return 0
	}
	if info, err := os.Lstat(path); err == nil && info.Mode()&fs.ModeSymlink != 0 && statOf(info).Uid == 0 {
		return 0
	}
	return syscall.O_NOFOLLOW
}

func statOf(info fs.FileInfo) *syscall.Stat_t { return info.Sys().(*syscall.Stat_t) }
