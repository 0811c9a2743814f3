// Package tier assigns tests to the commands that run them.
//
// A test without a mark runs in every command below. A mark is the first statement of a top-level test:
//
//	mark              make check   go test ./...   make integration
//	none              yes          yes
//	tier.Slow                      yes
//	tier.Integration                               yes
//
// The tests of all tiers are always compiled, so the tiers share one build.
package tier

import (
	"flag"
	"os"
	"testing"
)

// Slow skips t if go test runs with -short. It marks tests that take more than about half a second.
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow, and -short is set")
	}
}

// Integration skips t unless the variable KITH_INTEGRATION is set. It marks tests that need many processes,
// seconds of real waiting or of CPU time, root, a network other than loopback, or a program other than Go.
//
// The command make integration finds these tests by their source text. The call must therefore be a statement
// of the top-level test itself, not of a helper or a subtest.
func Integration(t testing.TB) {
	t.Helper()
	if os.Getenv("KITH_INTEGRATION") == "" {
		t.Skip("integration test: run make integration, or set KITH_INTEGRATION=1")
	}
}

// RaiseParallelism lets 16 tests that call t.Parallel run at the same time, instead of one for each processor.
// TestMain calls it, before flag.Parse, in packages whose parallel tests mostly wait. On two processors, it
// halves the time of the command's tests. The flag -parallel still overrides it.
func RaiseParallelism() {
	if err := flag.Set("test.parallel", "16"); err != nil {
		panic(err) // the caller is not a test
	}
}
