package cli

import (
	"io"
	"os"
	"syscall"
)

// The npm package reads the standard error of its node through a pipe. That breaks when the program exits or is killed,
// just before the node reports the messages that it could not deliver. So the package also passes the program's own
// standard error as descriptor 3, and sets orphanLogVariable.

const orphanLogVariable = "KITH_ORPHAN_LOG"

// logOutput returns standard error, with the descriptor of orphanLogVariable as its replacement.
func logOutput() io.Writer {
	const descriptor = 3
	if os.Getenv(orphanLogVariable) != "1" {
		return os.Stderr
	}
	// The programs that serve ports get neither.
	_ = os.Unsetenv(orphanLogVariable) // fails only for an invalid name
	syscall.CloseOnExec(descriptor)
	return fallbackWriter{os.Stderr, os.NewFile(descriptor, "the standard error of the parent")}
}

// A fallbackWriter passes to second what first does not take.
type fallbackWriter struct{ first, second io.Writer }

func (w fallbackWriter) Write(b []byte) (int, error) {
	n, err := w.first.Write(b)
	if err == nil {
		return n, nil
	}
	rest, err := w.second.Write(b[n:])
	return n + rest, err
}
