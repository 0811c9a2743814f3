//go:build unix

package js

import (
	"math"
	"syscall"
)

// isAddressSpaceLimited detects ulimit -v. Depending on the system, the value for no limit has 63 or 64 bits.
func isAddressSpaceLimited() bool {
	var limit syscall.Rlimit
	return syscall.Getrlimit(syscall.RLIMIT_AS, &limit) != nil || limit.Cur < math.MaxInt64
}

// reserve returns n bytes of address space that are not accessible yet.
func reserve(n int) ([]byte, error) {
	return syscall.Mmap(-1, 0, n, syscall.PROT_NONE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
}

func unreserve(b []byte) { syscall.Munmap(b) }

// commitPages makes b accessible.
func commitPages(b []byte) error { return protect(b, syscall.PROT_READ|syscall.PROT_WRITE) }

// revokePages makes every access to b fault.
func revokePages(b []byte) { _ = protect(b, syscall.PROT_NONE) }
