//go:build !windows

package atomicfile

import (
	"io/fs"
	"os"
)

// ReadableByOthers reports whether the file at path, which info describes, can be read by a group of users
// or by all of them.
func ReadableByOthers(_ string, info fs.FileInfo) bool { return info.Mode().Perm()&0o044 != 0 }

// createTemp creates a file next to path, with mode 0600 unless the umask decides.
func createTemp(path string, a access) (*os.File, error) {
	mode := fs.FileMode(0o600)
	if a.umask {
		mode = a.mode
	}
	return os.OpenFile(tempName(path), os.O_RDWR|os.O_CREATE|os.O_EXCL, mode)
}

func replace(temp, path string) error { return os.Rename(temp, path) }
