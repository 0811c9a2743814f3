//go:build unix

package accesslog

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"kith/internal/atomicfile"
)

// rotate makes the file at path, which info describes, the previous one. Its successor has the same permissions.
func rotate(path string, info fs.FileInfo) error {
	next, err := createLike(path, info)
	if errors.Is(err, fs.ErrPermission) {
		return copyAndTruncate(path)
	}
	if err != nil {
		return err
	}
	if err := os.Rename(path, path+previousSuffix); err != nil {
		return errors.Join(err, os.Remove(next))
	}
	return os.Rename(next, path)
}

// copyAndTruncate keeps an owner or a group that this process cannot give to a new file. It is the second choice,
// because a collector that lags behind misses the last lines.
func copyAndTruncate(path string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := atomicfile.Write(path+previousSuffix, data, 0o600); err != nil {
		return err
	}
	return os.Truncate(path, 0)
}

// createLike creates an empty file with a temporary name beside path, and with the permissions of like.
func createLike(path string, like fs.FileInfo) (name string, err error) {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return "", err
	}
	if err := errors.Join(inherit(f, like), f.Close()); err != nil {
		return "", errors.Join(err, os.Remove(f.Name()))
	}
	return f.Name(), nil
}

// inherit gives a file the owner, group and mode of another. It makes only the necessary calls, because the
// systemd unit forbids chown, and some network file systems reject chmod.
func inherit(f *os.File, from fs.FileInfo) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	has, want := info.Sys().(*syscall.Stat_t), from.Sys().(*syscall.Stat_t)
	if has.Uid != want.Uid || has.Gid != want.Gid {
		if err := f.Chown(int(want.Uid), int(want.Gid)); err != nil {
			return err
		}
	}
	if info.Mode() == from.Mode() {
		return nil
	}
	return f.Chmod(from.Mode().Perm())
}
