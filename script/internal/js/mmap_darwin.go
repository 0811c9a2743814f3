package js

import "syscall"

func protect(b []byte, how int) error { return syscall.Mprotect(b, how) }

// discardPages does nothing, so on macOS a VM returns its free memory to the system only when it stops.
func discardPages([]byte) {}
