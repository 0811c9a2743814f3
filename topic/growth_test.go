//go:build unix

package topic_test

import (
	"flag"
	"fmt"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/tier"
	"kith/topic"
)

var growthNames = flag.Int("names", 20_000, "number of topics of TestGrowth")

func memoryUse() (bytes int64, allocations uint64) {
	runtime.GC()
	runtime.GC() // empties the pools
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc), stats.Mallocs
}

func cpuTime(t *testing.T) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		t.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// idleCost waits for two minutes. Then it returns the heap, and the allocations of two more minutes. These stand for
// the CPU time, which is only logged because it depends on the machine.
func idleCost(t *testing.T, base int64) (heap int64, allocations uint64) {
	time.Sleep(2 * time.Minute)
	heap, before := memoryUse()
	began := cpuTime(t)
	time.Sleep(2 * time.Minute)
	took := cpuTime(t) - began
	_, after := memoryUse()
	t.Logf("all nodes have %d kB of heap; two idle minutes take %v of CPU time and %d allocations", (heap-base)/1000, took, after-before)
	return heap - base, after - before
}

// TestGrowth lets ten publishers use 500 new names a second.
func TestGrowth(t *testing.T) {
	tier.Integration(t)
	synctest.Test(t, func(t *testing.T) {
		const publishers = 10
		base, _ := memoryUse()
		net := newClusterTestbed(t, publishers+1, func(*topic.Hub) {})
		sub, err := net.hub(publishers).Subscribe("orders.*")
		if err != nil {
			t.Fatal(err)
		}
		var received, gaps atomic.Int64
		go func() {
			for _, err := range sub.Messages(t.Context()) {
				if err == nil {
					received.Add(1)
				} else {
					gaps.Add(1)
				}
			}
		}()
		publish := func(from, to int) {
			for i := from; i < to; i++ {
				if err := net.hub(i%publishers).Publish(t.Context(), fmt.Sprint("orders.", i), []byte("pizza")); err != nil {
					t.Fatal(err)
				}
				if i%50 == 0 {
					time.Sleep(100 * time.Millisecond)
				}
			}
		}
		publish(0, publishers)
		freshHeap, freshAllocations := idleCost(t, base)
		publish(publishers, *growthNames)
		if heap, allocations := idleCost(t, base); heap > 2*freshHeap || allocations > 2*freshAllocations {
			t.Error("the idle cost is more than twice that of fresh nodes")
		}
		if received.Load() != int64(*growthNames) || gaps.Load() != 0 {
			t.Errorf("%d of %d messages have arrived, with %d gaps", received.Load(), *growthNames, gaps.Load())
		}
	})
}
