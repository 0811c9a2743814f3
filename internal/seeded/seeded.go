// Package seeded gives tests their random numbers and keys, so that chance does not decide whether they pass.
//
// By default, every run of a test gets the same values. If the variable KITH_SEED contains a number, [Seed], [Rand] and
// [Check] use other values, which depend only on that number. That is how one searches for new failures:
//
//	KITH_SEED=$RANDOM go test ./...
//
// A scripted scenario does not follow KITH_SEED: it checks one arrangement of nodes, and would need vague limits to fit
// all others. Rigs therefore take their values from [Scenario] and [Key], which are fixed. A test of an invariant or of
// a statistic calls [Vary] before it uses such a rig.
//
// The output of a test that fails then contains the command that repeats it. The seed determines neither the order
// of goroutines nor the random delays that the library chooses, so a failure may need several attempts.
package seeded

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"testing"

	"pgregory.net/rapid"
)

const variable = "KITH_SEED"

// Seed returns the seed that t uses in place of n. Without KITH_SEED that is n itself. It is also n in benchmarks,
// and in fuzz targets, whose saved inputs must keep their meaning.
func Seed(t testing.TB, n uint64) uint64 {
	t.Helper()
	text := os.Getenv(variable)
	if text == "" || !strings.HasPrefix(t.Name(), "Test") {
		return n
	}
	base, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("read %s: %v", variable, err)
	}
	if _, again := logged.LoadOrStore(t, true); !again {
		t.Logf("to repeat this test: %s", command(t))
	}
	sum := sha256.Sum256(fmt.Append(nil, base, n))
	return binary.BigEndian.Uint64(sum[:])
}

// logged contains the tests that have logged their command. They log it in advance, because no cleanup function
// learns of a panic, and go test shows the log only after a failure.
var logged sync.Map

// Rand returns a generator for Seed(t, n). It is not safe for concurrent use.
func Rand(t testing.TB, n uint64) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Seed(t, n), 0))
}

// Vary makes [Scenario] and [Key] follow KITH_SEED in t and its subtests.
func Vary(t testing.TB) {
	varying.Store(t.Name(), true)
	t.Cleanup(func() { varying.Delete(t.Name()) })
}

// varying contains the names of the running tests that have called Vary. A rig often has only the testing.T of a
// subtest or of synctest.Test.
var varying sync.Map

// Scenario returns the seed that a rig uses in place of n. That is n itself, unless the test has called [Vary].
func Scenario(t testing.TB, n uint64) uint64 {
	t.Helper()
	for name, found := t.Name(), true; found; name, _, found = strings.CutLast(name, "/") {
		if _, ok := varying.Load(name); ok {
			return Seed(t, n)
		}
	}
	return n
}

// Key returns the key of the named node, which is fixed unless the test has called [Vary]. A node's ID determines its
// timers, its observers and which of two crossing connections stays, so a simulation needs keys as well as a seed.
func Key(t testing.TB, name string) ed25519.PrivateKey {
	t.Helper()
	secret := sha256.Sum256(fmt.Appendf(nil, "%d %s", Scenario(t, 0), name))
	return ed25519.NewKeyFromSeed(secret[:])
}

// Check is rapid.Check with a seed, unless the flag -rapid.seed gives another. It writes no file after a failure.
func Check(t *testing.T, property func(*rapid.T)) {
	t.Helper()
	seed := strconv.FormatUint(Seed(t, 1), 10)
	configureRapid.Do(func() {
		setFlag(t, "rapid.nofailfile", "true")
		if flag.Lookup("rapid.seed").Value.String() == "0" {
			setFlag(t, "rapid.seed", seed)
		}
	})
	rapid.Check(t, property)
}

// configureRapid sets the flags before any parallel test reads them.
var configureRapid sync.Once

// setFlag differs from flag.Set in that the flag does not count as given on the command line.
func setFlag(t *testing.T, name, value string) {
	if err := flag.Lookup(name).Value.Set(value); err != nil {
		t.Fatalf("set -%s: %v", name, err)
	}
}

// command returns the command that runs the top-level test of t again, with everything that selects its cases.
func command(t testing.TB) string {
	var words []string
	for _, name := range []string{variable, "KITH_INTEGRATION", "KITH_LONG"} {
		if value := os.Getenv(name); value != "" {
			words = append(words, name+"="+value)
		}
	}
	test, _, _ := strings.Cut(t.Name(), "/")
	words = append(words, "go test", testedPackage(), "-count=1 -run '^"+test+"$'")
	flag.Visit(func(f *flag.Flag) {
		if f.Name == "test.short" || !strings.HasPrefix(f.Name, "test.") {
			words = append(words, fmt.Sprintf("-%s=%v", strings.TrimPrefix(f.Name, "test."), f.Value))
		}
	})
	return strings.Join(words, " ")
}

// testedPackage returns the import path of the package, followed by -race if it was built with that flag.
func testedPackage() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "./..."
	}
	path := strings.TrimSuffix(info.Path, ".test")
	for _, s := range info.Settings {
		if s.Key == "-race" && s.Value == "true" {
			return path + " -race"
		}
	}
	return path
}
