//go:build darwin || dragonfly || freebsd || illumos || linux || netbsd || openbsd

package atomicfile

import (
	"errors"
	"os"
	"syscall"
)

// openLocked opens a file that no other process can lock until it is closed. Some network file
// systems have no locks; then it only opens the file.
func openLocked(path string) (*os.File, error) {
	file, err := Open(path, lockMode)
	if err != nil {
		return nil, err
	}
	err = syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) || errors.Is(err, syscall.EINTR) {
		file.Close()
		return nil, errLocked
	}
	return file, nil
}
