//go:build !unix

package accesslog

import (
	"io/fs"

	"kith/internal/atomicfile"
)

// rotate makes the file at path the previous one. Only the node's user can read its successor.
func rotate(path string, _ fs.FileInfo) error {
	if err := atomicfile.Rename(path, path+previousSuffix); err != nil {
		return err
	}
	return atomicfile.Create(path, nil, 0o600)
}
