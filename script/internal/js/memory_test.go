package js

import (
	"bytes"
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"kith/internal/tier"
)

// Only the garbage collector finds garbage in cycles.
func TestMemoryLimit_IgnoresGarbage(t *testing.T) {
	vm := newVM(t, Limits{Memory: 16 << 20})
	if got := run(vm, "var live = []; for (let i = 0; i < 110; i++) live.push(new ArrayBuffer(1e5)); live.length"); got != "110" {
		t.Fatal(got)
	}
	for range 60 {
		if got := run(vm, "for (let i = 0; i < 1000; i++) { let o = {a: new Array(10)}; o.o = o }; 1"); got != "1" {
			t.Fatal(got)
		}
	}
	if vm.Exhausted() {
		t.Errorf("ran out of memory at %d", vm.Memory())
	}
}

// The marker is garbage, so it remains only if no round has caused a collection.
func TestMemoryLimit_TemporaryBuffersCauseNoCollections(t *testing.T) {
	vm := newVM(t, Limits{Memory: 64 << 20})
	run(vm, `var live = new ArrayBuffer(51 << 20);
function rounds(n) { while (n--) { const buffer = new ArrayBuffer(8 << 20); [{ buffer }, {}] } }
rounds(3)`)
	before := vm.Memory()
	run(vm, "(() => { const marker = { b: new ArrayBuffer(1 << 20) }; marker.self = marker })(); rounds(20)")
	if grown := vm.Memory() - before; grown < 1<<19 {
		t.Errorf("the heap has grown by %d bytes, so the marker was collected", grown)
	}
}

func TestMemoryLimit_IgnoresGarbageOfOneTurnInAFullHeap(t *testing.T) {
	for _, kept := range []int{13 << 20, 15 << 20} {
		vm := newVM(t, Limits{Memory: 16 << 20})
		run(vm, "var live = new ArrayBuffer("+strconv.Itoa(kept)+")")
		if got := run(vm, "for (let i = 0; i < 3000; i++) { let o = {b: new ArrayBuffer(1e4)}; o.o = o }; live.byteLength"); got != strconv.Itoa(kept) {
			t.Errorf("beside %d MiB of data: %s", kept>>20, got)
		}
	}
}

// resident returns this process's resident memory in bytes, or 0 if it is unknown.
func resident() int {
	b, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0
	}
	n, _ := strconv.Atoi(strings.Fields(string(b))[1])
	return n * os.Getpagesize()
}

func heap() int {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

func TestVM_NoMemoryLeak(t *testing.T) {
	tier.Integration(t)
	calls := 200_000
	switch {
	case os.Getenv("KITH_LONG") != "":
		calls = 1_000_000
	case raced:
		calls = 5_000 // the race detector makes calls 16 times slower
	}
	vm := newVM(t, Limits{Memory: 64 << 20})
	h := newHandler(t, vm)
	in := bytes.Repeat([]byte("x"), 300)
	var memory int64
	var rss, goHeap int
	for i := range calls {
		if i == calls/10 {
			memory, rss, goHeap = vm.Memory(), resident(), heap()
		}
		if err := h.call(in); err != nil || !bytes.Equal(h.out, in) {
			t.Fatalf("call %d: %v", i, err)
		}
	}
	if n := vm.Memory() - memory; n > 256<<10 {
		t.Errorf("the VM grew by %d bytes", n)
	}
	if n := resident() - rss; n > 8<<20 {
		t.Errorf("the process grew by %d bytes", n)
	}
	if n := heap() - goHeap; n > 1<<20 {
		t.Errorf("the Go heap grew by %d bytes", n)
	}
}

func TestVM_NoMemoryLeakAfterErrors(t *testing.T) {
	vm := newVM(t, Limits{})
	vm.OnReject(func(_, reason Value, _ bool) { reason.Thrown() })
	turn := func() {
		vm.Do(func() error {
			f, err := vm.Script("t.js", "var { promise: p, reject } = Promise.withResolvers(); var o = {}; o.o = o; p.then(() => { throw o }); reject(new Error('file exists')); () => { throw new Error('x' + p) }")
			if err != nil {
				return err
			}
			r := f.Keep()
			defer r.Free()
			vm.Jobs()
			_, err = r.Value().Call(Value{}, vm.String("a€"), vm.BigInt(1<<62), vm.Array(vm.Object(), f))
			return err
		})
	}
	var memory int64
	turns := 5000
	if raced {
		turns = 1000
	}
	for i := range turns {
		if i == turns/5 {
			memory = vm.Memory()
		}
		turn()
	}
	if n := vm.Memory() - memory; n > 512<<10 {
		t.Errorf("the VM grew by %d bytes", n)
	}
}

func TestClose_FreesMemory(t *testing.T) {
	one := func() {
		vm, err := New(Limits{Memory: 8 << 20})
		if err != nil {
			t.Fatal(err)
		}
		run(vm, "globalThis.self = globalThis; var a = []; for (let i = 0; i < 1000; i++) a.push({a}); new Promise(() => {})")
		vm.Close()
		vm.Close()
	}
	for range 20 {
		one()
	}
	rss, goHeap := resident(), heap()
	vms := 200
	if raced {
		vms = 20
	}
	for range vms {
		one()
	}
	if n := resident() - rss; n > 8<<20 {
		t.Errorf("the process grew by %d bytes", n)
	}
	if n := heap() - goHeap; n > 1<<20 {
		t.Errorf("the Go heap grew by %d bytes", n)
	}
}
