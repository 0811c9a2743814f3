package js

import (
	"runtime"
	"strings"
	"sync"
	"testing"

	"kith/internal/tier"
)

// Each call of a function needs memory from libc, whose allocator has one lock for the process.
func TestVM_CallsShareNoLock(t *testing.T) {
	tier.Slow(t)
	var vms []*VM
	for range 4 {
		vm := newVM(t, Limits{})
		run(vm, "const fib = (n) => (n < 2 ? n : fib(n - 1) + fib(n - 2)); fib(20)")
		run(vm, "fib(20)") // libc keeps the memory for the next calls
		vms = append(vms, vm)
	}
	defer runtime.SetMutexProfileFraction(runtime.SetMutexProfileFraction(1))
	before := waitsInLibc(t)
	var all sync.WaitGroup
	for _, vm := range vms {
		all.Go(func() {
			for range 10 {
				if got := run(vm, "fib(20)"); got != "6765" {
					t.Errorf("fib(20) = %s", got)
				}
			}
		})
	}
	all.Wait()
	if waits := waitsInLibc(t) - before; waits > 0 {
		t.Errorf("the VMs have waited %d times for the lock of the allocator", waits)
	}
}

func waitsInLibc(t *testing.T) (waits int64) {
	records := make([]runtime.BlockProfileRecord, 10_000)
	n, ok := runtime.MutexProfile(records)
	if !ok {
		t.Fatalf("the profile has %d records", n)
	}
	for _, r := range records[:n] {
		var stack string
		frames := runtime.CallersFrames(r.Stack())
		for f, more := frames.Next(); more; f, more = frames.Next() {
			stack += f.Function + " "
		}
		if strings.Contains(stack, "sync.(*Mutex).Unlock modernc.org/libc.") && strings.Contains(strings.ToLower(stack), "alloca") {
			waits += r.Count
		}
	}
	return waits
}
