package host

import (
	"os"
	"syscall"
)

// access checks only the attribute "read-only", as Node.js does on Windows.
func access(root *os.Root, name string, mode uint32) error {
	const writable = 2 // W_OK
	info, err := root.Stat(name)
	if err == nil && mode&writable != 0 && !info.IsDir() && info.Mode()&0o200 == 0 {
		return syscall.EPERM
	}
	return err
}
