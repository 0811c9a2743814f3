package js

import (
	"math/bits"
	"os"
	"sync"
	"unsafe"

	"modernc.org/libc"
	lib "modernc.org/libquickjs"
)

// An arena contains all memory of one VM. It reserves virtual addresses and commits pages when they
// are needed. Allocations of different VMs thus never wait for each other, Close releases
// everything at once, and the watchdog can revoke the memory of a single VM.
//
// The engine has its own allocator for small blocks, which requests whole pages. Blocks of up to
// half a page share one with others of their size class (see partSizes); larger ones consist of
// whole pages. Only revoke is called from another goroutine.
type arena struct {
	mu        sync.Mutex // protects reserved, committed and revoked
	reserved  []byte
	committed int // accessible bytes at the start of reserved
	revoked   bool

	systemPage int // bytes in a page of the operating system, a multiple of pageSize

	base      uintptr
	maxPages  int
	pages     []page                   // grows up to the highest page that was used
	freePages []uint64                 // bit set of the free elements of pages
	firstFree int                      // freePages is 0 before this index
	partial   [len(partSizes)][]uint32 // shared pages with free parts, by size class; may have outdated entries
}

// pageSize is the unit of the arena. The pages of the system may be larger: 16 KiB on a Raspberry Pi 5, and 64 KiB on
// some ARM servers.
const pageSize = 4096

// partSizes are the size classes of blocks that share a page.
var partSizes = [...]int{584, 680, 816, 1024, 1360, 2048}

// A page describes the first page of a block of n pages, or a shared page.
type page struct {
	n         uint32
	class     uint8  // size class + 1; 0: not a shared page
	used      uint8  // allocated parts
	listed    uint8  // bit set of the elements of arena.partial that contain the page
	firstFree uint16 // offset of the first free part; 1: none
}

// HasAmpleAddressSpace reports whether a heap that a VM may never use costs nothing.
func HasAmpleAddressSpace() bool { return bits.UintSize == 64 && !isAddressSpaceLimited() }

// newArenaWithReserve omits the reserve if other VMs may need the address space. With it, 4 GiB hold 5 VMs instead of 16.
func newArenaWithReserve(limits Limits) (*arena, error) {
	if limits.Reserve > limits.Memory && HasAmpleAddressSpace() {
		if a, err := newArena(limits.Reserve); err == nil {
			return a, nil
		}
	}
	return newArena(limits.Memory)
}

func newArena(limit int64) (*arena, error) {
	size := int64(noLimit)
	if limit > 0 {
		size = min(2*limit+1<<20, noLimit) // more than the limit, because free memory is fragmented
	}
	a := &arena{maxPages: int(size / pageSize), systemPage: os.Getpagesize()}
	var err error
	if a.reserved, err = reserve(a.maxPages * pageSize); err != nil {
		return nil, err
	}
	a.base = uintptr(unsafe.Pointer(unsafe.SliceData(a.reserved)))
	return a, nil
}

// revoke removes all access rights, so that the engine faults; see watchdog.
func (a *arena) revoke() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.revoked {
		a.revoked = true
		revokePages(a.reserved)
	}
}

func (a *arena) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.revoked = true
	if a.reserved != nil {
		unreserve(a.reserved)
		a.reserved = nil
	}
}

func (a *arena) commit(n int) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if n <= a.committed {
		return !a.revoked
	}
	const step = 256 << 10
	n = min((n+step-1)/step*step, len(a.reserved))
	if a.revoked || commitPages(a.reserved[a.committed:n]) != nil {
		return false
	}
	a.committed = n
	return true
}

func (a *arena) page(p uintptr) int { return int((p - a.base) / pageSize) }

func (a *arena) size(p uintptr) int {
	pg := &a.pages[a.page(p)]
	if pg.class != 0 {
		return partSizes[pg.class-1]
	}
	return int(pg.n) * pageSize
}

// alloc returns the address of a block of at least n bytes, or 0.
func (a *arena) alloc(n int) uintptr {
	for i, size := range partSizes {
		if n <= size {
			return a.allocPart(i)
		}
	}
	i := a.allocPages((n + pageSize - 1) / pageSize)
	if i < 0 {
		return 0
	}
	return a.base + uintptr(i)*pageSize
}

func (a *arena) free(p uintptr) {
	i := a.page(p)
	pg := &a.pages[i]
	if pg.class != 0 {
		a.freePart(i, p)
		return
	}
	n := int(pg.n)
	pg.n = 0
	a.markPages(i, n, true)
}

// allocPart allocates a part of a shared page. Each free part starts with the offset of the next
// one, or 1 at the end.
func (a *arena) allocPart(kind int) uintptr {
	bit := uint8(1) << kind
	for len(a.partial[kind]) > 0 {
		list := a.partial[kind]
		i := int(list[len(list)-1])
		pg := &a.pages[i]
		if int(pg.class) == kind+1 && pg.firstFree != 1 {
			p := a.base + uintptr(i)*pageSize + uintptr(pg.firstFree)
			pg.firstFree = *ptr[uint16](p)
			pg.used++
			return p
		}
		a.partial[kind] = list[:len(list)-1]
		pg.listed &^= bit
	}
	i := a.allocPages(1)
	if i < 0 {
		return 0
	}
	start, size := a.base+uintptr(i)*pageSize, partSizes[kind]
	for o := 0; o+size <= pageSize; o += size {
		next := uint16(o + size)
		if o+2*size > pageSize {
			next = 1
		}
		*ptr[uint16](start + uintptr(o)) = next
	}
	pg := &a.pages[i]
	pg.n, pg.class, pg.used, pg.firstFree = 0, uint8(kind+1), 1, *ptr[uint16](start)
	a.addPartial(i, kind)
	return start
}

func (a *arena) freePart(i int, p uintptr) {
	pg := &a.pages[i]
	if pg.used--; pg.used == 0 {
		pg.class = 0
		a.markPages(i, 1, true)
		return
	}
	*ptr[uint16](p) = pg.firstFree
	pg.firstFree = uint16(p - a.base - uintptr(i)*pageSize)
	a.addPartial(i, int(pg.class)-1)
}

// addPartial records that page i has free parts.
func (a *arena) addPartial(i, kind int) {
	if pg := &a.pages[i]; pg.listed&(1<<kind) == 0 {
		pg.listed |= 1 << kind
		a.partial[kind] = append(a.partial[kind], uint32(i))
	}
}

// allocPages allocates the first n consecutive free pages and returns the first index, or -1.
func (a *arena) allocPages(n int) int {
	i := a.findPages(n)
	if end := i + n; end > len(a.pages) {
		if end > a.maxPages || !a.commit(end*pageSize) {
			return -1
		}
		for len(a.freePages)*64 < end {
			a.freePages = append(a.freePages, 0)
		}
		a.pages = append(a.pages, make([]page, end-len(a.pages))...)
	}
	a.markPages(i, n, false)
	a.pages[i].n = uint32(n)
	return i
}

// findPages returns the index of n consecutive free pages, which may extend beyond a.pages.
func (a *arena) findPages(n int) int {
	for a.firstFree < len(a.freePages) && a.freePages[a.firstFree] == 0 {
		a.firstFree++
	}
	for i := a.firstFree * 64; i < len(a.pages); {
		i = a.nextPage(i, true)
		if i >= len(a.pages) {
			break
		}
		end := a.nextPage(i, false)
		if end-i >= n || end >= len(a.pages) {
			return i
		}
		i = end
	}
	return len(a.pages)
}

// nextPage returns the first page from i on that is free or, if free is false, in use.
func (a *arena) nextPage(i int, free bool) int {
	for ; i < len(a.pages); i = (i/64 + 1) * 64 {
		w := a.freePages[i/64]
		if !free {
			w = ^w
		}
		if w >>= i % 64; w != 0 {
			return min(i+bits.TrailingZeros64(w), len(a.pages))
		}
	}
	return len(a.pages)
}

func (a *arena) markPages(i, n int, free bool) {
	if free {
		a.firstFree = min(a.firstFree, i/64)
		if n >= 256 {
			a.discard(i*pageSize, (i+n)*pageSize)
		}
	}
	for n > 0 {
		k := min(n, 64-i%64)
		mask := ^uint64(0) >> (64 - k) << (i % 64)
		if free {
			a.freePages[i/64] |= mask
		} else {
			a.freePages[i/64] &^= mask
		}
		i, n = i+k, n-k
	}
}

// discard returns the system's pages that lie entirely between two offsets. Linux would round the length up, and so
// zero the beginning of the next block.
func (a *arena) discard(start, end int) {
	start = (start + a.systemPage - 1) / a.systemPage * a.systemPage
	end = end / a.systemPage * a.systemPage
	if start < end {
		discardPages(a.reserved[start:end])
	}
}

// resize changes the size of a block in place. It returns false if that is impossible or a new
// block would save at least half of the memory.
func (a *arena) resize(p uintptr, n int) bool {
	i, old := a.page(p), a.size(p)
	if n <= old && n > old/2 {
		return true
	}
	if a.pages[i].class != 0 || n <= partSizes[len(partSizes)-1] {
		return false
	}
	have, want := int(a.pages[i].n), (n+pageSize-1)/pageSize
	if want < have {
		a.markPages(i+want, have-want, true)
	} else {
		if i+want > len(a.pages) || a.nextPage(i+have, false) < i+want {
			return false
		}
		a.markPages(i+have, want-have, false)
	}
	a.pages[i].n = uint32(want)
	return true
}

const mallocFuncsSize = unsafe.Sizeof(lib.TJSMallocFunctions{})

func mallocFuncs() lib.TJSMallocFunctions {
	return lib.TJSMallocFunctions{
		Fjs_malloc:             pointer(mallocCallback),
		Fjs_free:               pointer(freeCallback),
		Fjs_realloc:            pointer(reallocCallback),
		Fjs_malloc_usable_size: pointer(sizeCallback),
	}
}

// pinBlocks permanently allocates one block of each size that scripts use. The engine returns a
// page of small blocks when its last block is freed. Without pinned blocks it could do so, and
// initialize a new page, in every call. Which pages are affected depends on the loaded scripts, so
// this is repeated after many allocations. Each time costs 6 KB.
func (vm *VM) pinBlocks() {
	const times, rest = 5, 64 << 10
	if vm.allocations = 0; vm.pinRounds == times || vm.Memory()+rest > vm.memoryLimit {
		return
	}
	vm.pinRounds++
	for size := 24; size <= 512; size += 8 {
		if (size > 128 && size%16 != 0) || (size > 256 && size%32 != 0) {
			continue
		}
		var last uintptr
		for range min(8, pageSize/size/2) {
			p := lib.Xjs_malloc_rt(vm.tls, vm.rt, lib.Tsize_t(size-8))
			if p == 0 {
				return
			}
			*ptr[uintptr](p) = last
			last = p
		}
		for last = *ptr[uintptr](last); last != 0; {
			p := last
			last = *ptr[uintptr](p)
			lib.Xjs_free_rt(vm.tls, vm.rt, p)
		}
	}
}

// lowerGCThreshold makes the engine collect garbage before that fills half of the free room. The engine's default, when
// the heap has grown by half, may be too late. The smallest step keeps it from collecting all the time in a full heap.
// It acts once after each collection: if it followed the heap down, each large temporary buffer would cause another.
func (vm *VM) lowerGCThreshold() {
	if vm.rt == 0 {
		return // this is the allocation of the runtime itself
	}
	if rt := ptr[lib.TJSRuntime](vm.rt); rt.Fmalloc_gc_threshold != vm.gcThreshold {
		used := rt.Fmalloc_gc_threshold / 3 * 2 // what that collection has left; the engine has added half
		step := max((vm.memoryLimit-int64(used))/2, vm.memoryLimit/32)
		vm.gcThreshold = min(rt.Fmalloc_gc_threshold, used+lib.Tsize_t(step))
		rt.Fmalloc_gc_threshold = vm.gcThreshold
	}
}

// renewGCThreshold lowers the threshold after a turn, because data may have been freed since the last collection. It spares
// a heap that is so full that it would be collected in every turn.
func (vm *VM) renewGCThreshold() {
	rt, soon := ptr[lib.TJSRuntime](vm.rt), lib.Tsize_t(vm.memoryLimit/4*3)
	if rt.Fmalloc_gc_threshold > soon && rt.Fmalloc_ctx.Fmalloc_state.Fmalloc_size < soon {
		rt.Fmalloc_gc_threshold, vm.gcThreshold = soon, soon
	}
}

func (vm *VM) failAlloc() uintptr {
	vm.exhausted, vm.allocFailed = true, true
	return 0
}

func sizeCallback(tls *libc.TLS, p uintptr) lib.Tsize_t {
	if p == 0 {
		return 0
	}
	return lib.Tsize_t(vmOf(tls).arena.size(p))
}

func mallocCallback(tls *libc.TLS, state uintptr, n lib.Tsize_t) uintptr {
	vm, s := vmOf(tls), ptr[lib.TJSMallocState](state)
	if n > noLimit || s.Fmalloc_size+n > s.Fmalloc_limit {
		return vm.failAlloc()
	}
	p := vm.arena.alloc(int(n))
	if p == 0 {
		return vm.failAlloc()
	}
	vm.allocations++
	vm.lowerGCThreshold()
	s.Fmalloc_count++
	s.Fmalloc_size += lib.Tsize_t(vm.arena.size(p))
	return p
}

func freeCallback(tls *libc.TLS, state, p uintptr) {
	if p == 0 {
		return
	}
	vm, s := vmOf(tls), ptr[lib.TJSMallocState](state)
	s.Fmalloc_count--
	s.Fmalloc_size -= lib.Tsize_t(vm.arena.size(p))
	vm.arena.free(p)
}

func reallocCallback(tls *libc.TLS, state, p uintptr, n lib.Tsize_t) uintptr {
	if p == 0 && n == 0 {
		return 0
	}
	if p == 0 {
		return mallocCallback(tls, state, n)
	}
	if n == 0 {
		freeCallback(tls, state, p)
		return 0
	}
	vm, s := vmOf(tls), ptr[lib.TJSMallocState](state)
	old := lib.Tsize_t(vm.arena.size(p))
	if n > noLimit || (n > old && s.Fmalloc_size+(n-old) > s.Fmalloc_limit) {
		return vm.failAlloc()
	}
	vm.lowerGCThreshold()
	if vm.arena.resize(p, int(n)) {
		s.Fmalloc_size += lib.Tsize_t(vm.arena.size(p)) - old
		return p
	}
	q := vm.arena.alloc(int(n))
	if q == 0 {
		return vm.failAlloc()
	}
	copy(memory(q, int(min(n, old))), memory(p, int(min(n, old))))
	vm.arena.free(p)
	s.Fmalloc_size += lib.Tsize_t(vm.arena.size(q)) - old
	return q
}
