package seeded

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"

	"pgregory.net/rapid"
)

func TestSeed(t *testing.T) {
	Vary(t)
	t.Setenv(variable, "")
	if got := Seed(t, 7); got != 7 {
		t.Errorf("Seed(7) without %s = %d, want 7", variable, got)
	}
	seen := make(map[string]bool)
	for _, base := range []string{"", "0", "1", "2"} {
		t.Setenv(variable, base)
		for n := range uint64(3) {
			draw := func() [2]string {
				return [2]string{fmt.Sprint(Rand(t, n).Uint64()), string(Key(t, fmt.Sprint(n)))}
			}
			if first, second := draw(), draw(); first != second {
				t.Errorf("%s=%s: the values for %d change", variable, base, n)
			}
			for _, value := range draw() {
				if seen[value] {
					t.Errorf("%s=%s: a value for %d has occurred before", variable, base, n)
				}
				seen[value] = true
			}
		}
	}
}

func TestVary(t *testing.T) {
	t.Setenv(variable, "")
	usual := Key(t, "a")
	t.Setenv(variable, "1")
	want := func(t *testing.T, varies bool) {
		t.Helper()
		if seed, key := Scenario(t, 7) != 7, !Key(t, "a").Equal(usual); seed != varies || key != varies {
			t.Errorf("the seed varies: %v, and the key: %v; want %v", seed, key, varies)
		}
	}
	t.Run("invariant", func(t *testing.T) {
		want(t, false)
		Vary(t)
		want(t, true)
		t.Run("subtest", func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { want(t, true) })
		})
	})
	t.Run("scripted", func(t *testing.T) { want(t, false) })
	want(t, false)
}

// The test starts itself, and fails in that process.
func TestCheck_Failure(t *testing.T) {
	if os.Getenv("SEEDED_FAIL") != "" {
		Check(t, func(rt *rapid.T) {
			rapid.Uint64().Draw(rt, "n")
			rt.Fail()
		})
		return
	}
	first, again, other := fail(t, ""), fail(t, ""), fail(t, "5")
	seed := regexp.MustCompile(`-rapid.seed=\d+`).FindString
	if seed(first) == "" || seed(first) != seed(again) || seed(first) == seed(other) {
		t.Errorf("three runs used %q, %q and %q, want only the first two to be equal", seed(first), seed(again), seed(other))
	}
	want := regexp.MustCompile(`KITH_SEED=5 go test kith/internal/seeded( -race)? -count=1 -run '\^TestCheck_Failure\$' -short=true\n`)
	if !want.MatchString(other) {
		t.Errorf("the output does not match %s:\n%s", want, other)
	}
	if out := fail(t, "many"); !strings.Contains(out, `read KITH_SEED: strconv.ParseUint: parsing "many"`) {
		t.Errorf("the output does not name the invalid seed:\n%s", out)
	}
}

// fail returns the output of a failing property test, which must not leave a file.
func fail(t *testing.T, seed string) string {
	t.Helper()
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(program, "-test.run=^TestCheck_Failure$", "-test.short")
	cmd.Env = append(os.Environ(), "SEEDED_FAIL=1", variable+"="+seed, "KITH_INTEGRATION=", "KITH_LONG=")
	cmd.Dir = t.TempDir()
	out, err := cmd.CombinedOutput()
	if err == nil {
		t.Fatalf("the test has passed:\n%s", out)
	}
	if files, err := os.ReadDir(cmd.Dir); err != nil || len(files) > 0 {
		t.Errorf("the test has written %v, %v", files, err)
	}
	return string(out)
}
