package js

import (
	"syscall"
	"unsafe"
)

const (
	memCommit     = 0x1000
	memReserve    = 0x2000
	memRelease    = 0x8000
	pageNoAccess  = 0x01
	pageReadWrite = 0x04
)

func kernel(name string, args ...uintptr) (uintptr, error) {
	r, _, err := syscall.NewLazyDLL("kernel32.dll").NewProc(name).Call(args...)
	if r == 0 {
		return 0, err
	}
	return r, nil
}

func isAddressSpaceLimited() bool { return false }

// reserve returns n bytes of address space that are not accessible yet.
func reserve(n int) ([]byte, error) {
	p, err := kernel("VirtualAlloc", 0, uintptr(n), memReserve, pageNoAccess)
	if err != nil {
		return nil, err
	}
	return unsafe.Slice(ptr[byte](p), n), nil
}

func address(b []byte) uintptr { return uintptr(unsafe.Pointer(unsafe.SliceData(b))) }

func unreserve(b []byte) { kernel("VirtualFree", address(b), 0, memRelease) }

func commitPages(b []byte) error {
	_, err := kernel("VirtualAlloc", address(b), uintptr(len(b)), memCommit, pageReadWrite)
	return err
}

// revokePages makes every access to b fault.
func revokePages(b []byte) {
	for start := 0; start < len(b); start += revokeStep {
		part := b[start:min(start+revokeStep, len(b))]
		var old uint32
		kernel("VirtualProtect", address(part), uintptr(len(part)), pageNoAccess, uintptr(unsafe.Pointer(&old)))
	}
}

// revokeStep is the step of arena.commit. VirtualProtect fails for ranges with pages that were
// never committed, so each step needs its own call.
const revokeStep = 256 << 10

func discardPages([]byte) {}
