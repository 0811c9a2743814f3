//go:build unix

package host

import (
	"os"
	"path/filepath"
	"syscall"
)

// access checks the permissions in mode, as access(2) does. os.Root has no such method, so Stat first
// proves that the name does not lead out of it.
func access(root *os.Root, name string, mode uint32) error {
	if _, err := root.Stat(name); err != nil || mode == 0 {
		return err
	}
	return syscall.Access(filepath.Join(root.Name(), name), mode)
}
