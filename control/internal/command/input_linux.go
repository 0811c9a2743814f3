package command

import (
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// newInput returns a file in memory that contains the whole message before the program starts. If this process
// were killed while it writes to a pipe, the program would take the first part for the whole message.
func newInput(data []byte) (io.ReadCloser, error) {
	fd, err := unix.MemfdCreate("message", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create the standard input: %w", err)
	}
	f := os.NewFile(uintptr(fd), "the standard input")
	if _, err := f.WriteAt(data, 0); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
