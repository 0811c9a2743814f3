package proctest

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// Kith returns the path of the command, which it builds at the first call. The package must use [Run].
func Kith(t testing.TB) string {
	t.Helper()
	path, err := buildKith()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

var buildKith = sync.OnceValues(func() (string, error) {
	if root == "" {
		return "", errors.New("proctest: build the command: TestMain has not called Run")
	}
	path := filepath.Join(root, "bin", "kith")
	return path, Build(path, "./cmd/kith")
})

// Build compiles a program. source is a file, or a package relative to the root of the repository. The go command does
// not know that the test depends on it, so Build also keeps the result of the package out of the test cache.
func Build(output, source string) error {
	repository, err := findRepository()
	if err := errors.Join(err, disableCache()); err != nil {
		return fmt.Errorf("proctest: build %s: %w", source, err)
	}
	cmd := exec.Command("go", "build", "-C", repository, "-buildvcs=false", "-ldflags=-w", "-o", output, source)
	cmd.Env = userEnvironment
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("proctest: build %s: %w\n%s", source, err, out)
	}
	return nil
}

// findRepository also works in the nested modules.
func findRepository() (string, error) {
	dir, err := os.Getwd()
	for ; err == nil && dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "cmd", "kith", "main.go")); err == nil {
			return dir, nil
		}
	}
	return "", errors.Join(errors.New("the working directory is not in the repository"), err)
}

// disableCache removes the log of the files that the tests have read, without which go test stores no result. To
// read the sources instead would not help in a nested module, because go test ignores files outside the module.
var disableCache = sync.OnceValue(func() error {
	log := flag.Lookup("test.testlogfile").Value.String()
	if log == "" { // the result is not cached anyway
		return nil
	}
	if err := os.Remove(log); err != nil {
		return fmt.Errorf("run go test with -count=1: %w", err)
	}
	return nil
})
