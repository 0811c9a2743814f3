package atomicfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// errIrreplaceable means that a new file would lack the owner, the ACL or the other names of the old one.
var errIrreplaceable = errors.New("the file cannot be replaced by an equal one")

// Save is os.WriteFile for a file that users manage, such as a configuration: it follows links, applies the umask to
// a new file, and keeps the owner and permissions of an old one. But it syncs the data, and a failure keeps the old
// contents. The error has no path, like that of Write.
func Save(path string, data []byte, mode fs.FileMode) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		target := followLinks(path)
		return write(target, data, access{mode: mode, umask: true, own: target != path}, replace)
	case err != nil:
		return cause(err)
	case !info.Mode().IsRegular():
		return cause(os.WriteFile(path, data, mode))
	}
	old, err := os.OpenFile(path, os.O_RDWR, 0) // a rename would ignore its write protection
	if err != nil {
		return cause(err)
	}
	if err := old.Close(); err != nil {
		return cause(err)
	}
	err = write(followLinks(path), data, access{mode: info.Mode().Perm(), keepACL: true, like: info}, replace)
	if needsOverwrite(err) {
		return cause(overwrite(path, data))
	}
	return err
}

// followLinks returns the path to which a symbolic link leads, which need not exist.
func followLinks(path string) string {
	for range 40 { // the limit of Linux; Stat has reported a loop
		target, err := os.Readlink(path)
		if err != nil {
			break
		}
		if !filepath.IsAbs(target) {
			dir, _ := filepath.Split(path) // Join would resolve .. without regard to links
			target = dir + target
		}
		path = target
	}
	return path
}

// needsOverwrite also covers a read-only directory, a file system without modes, and a file that is a mount point.
func needsOverwrite(err error) bool {
	return errors.Is(err, errIrreplaceable) || errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) || isOfMount(err)
}

// overwrite changes a file in place. It frees no space before the data is on the disk, so the old contents still fit.
func overwrite(path string, data []byte) error {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer file.Close() // Sync reports the errors of the writes
	old, err := io.ReadAll(file)
	if err != nil {
		return err
	}
	err = setContents(file, data)
	if err == nil {
		return nil
	}
	_, errWrite := file.WriteAt(old, 0)
	failed := cmp.Or(errWrite, file.Truncate(int64(len(old))), file.Sync())
	if now, _ := os.ReadFile(path); failed != nil && !bytes.Equal(now, old) {
		return fmt.Errorf("%w; cannot restore the old contents: %w", cause(err), cause(failed))
	}
	return err
}

func setContents(file *os.File, data []byte) error {
	_, err := file.WriteAt(data, 0)
	if err := cmp.Or(err, file.Sync()); err != nil {
		return err
	}
	return cmp.Or(file.Truncate(int64(len(data))), file.Sync())
}
