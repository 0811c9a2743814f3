package js

import (
	"bytes"
	"os"
	"syscall"
	"testing"
)

// Linux zeroes what is discarded. A system with larger pages than this one accepts only ranges that begin at one of
// its pages and extends them to the end of one, so the zeroes must be whole pages inside the freed range.
func TestArena_DiscardsWholeSystemPages(t *testing.T) {
	for _, systemPage := range []int{4 << 10, 16 << 10, 64 << 10} {
		for shift := range 16 {
			for _, kept := range []int{0, 3 * pageSize} {
				checkDiscard(t, max(systemPage, os.Getpagesize()), (1+shift)*pageSize, (270+2*shift)*pageSize, kept)
			}
		}
	}
}

// checkDiscard frees a block between two others, or shrinks it if kept is not 0.
func checkDiscard(t *testing.T, systemPage, offset, size, kept int) {
	a, err := newArena(4 << 20)
	if err != nil {
		t.Fatal(err)
	}
	defer a.close()
	a.systemPage = systemPage
	a.alloc(offset)
	block := a.alloc(size)
	a.alloc(systemPage)
	all := a.reserved[:offset+size+systemPage]
	copy(all, bytes.Repeat([]byte{7}, len(all)))
	if kept == 0 {
		a.free(block)
	} else {
		a.resize(block, kept)
	}
	start, end := bytes.IndexByte(all, 0), bytes.LastIndexByte(all, 0)+1
	before, after := start-(offset+kept), offset+size-end
	if start%systemPage != 0 || end%systemPage != 0 || min(before, after) < 0 || max(before, after) >= systemPage {
		t.Errorf("pages of %d bytes: freeing %d to %d discards %d to %d", systemPage, offset+kept, offset+size, start, end)
	}
	if a.committed%systemPage != 0 {
		t.Errorf("pages of %d bytes: the next commit begins at %d", systemPage, a.committed)
	}
}

func TestArena_NoReserveInLimitedAddressSpace(t *testing.T) {
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_AS, &before); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_AS, &syscall.Rlimit{Cur: min(before.Cur, 1<<60), Max: before.Max}); err != nil {
		t.Fatal(err)
	}
	defer syscall.Setrlimit(syscall.RLIMIT_AS, &before)
	const spare = 256 << 20
	a, err := newArenaWithReserve(Limits{Memory: 4 << 20, Reserve: spare})
	if err != nil {
		t.Fatal(err)
	}
	defer a.close()
	if len(a.reserved) >= spare {
		t.Errorf("a heap of 4 MiB has %d bytes of address space", len(a.reserved))
	}
}
