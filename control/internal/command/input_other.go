//go:build !linux

package command

import (
	"bytes"
	"io"
)

// newInput returns a reader that package exec copies to a pipe. A temporary file would put messages on the disk.
// A program can therefore read a part of a message if this process is killed.
func newInput(data []byte) (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(data)), nil }
