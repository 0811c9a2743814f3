package sockerr

import (
	"io"
	"os"
	"syscall"
	"testing"
)

func TestIs(t *testing.T) {
	numbers := map[error]error{
		syscall.EADDRINUSE: syscall.Errno(10048), syscall.EADDRNOTAVAIL: syscall.Errno(10049),
		syscall.ECONNRESET: syscall.Errno(10054), syscall.ECONNREFUSED: syscall.Errno(10061), io.EOF: io.EOF,
	}
	for unix, windows := range numbers {
		for target := range numbers {
			for _, cause := range []error{unix, windows} {
				if got := Is(os.NewSyscallError("connect", cause), target); got != (target == unix) {
					t.Errorf("Is(%v, %v) = %v", cause, target, got)
				}
			}
		}
	}
}
