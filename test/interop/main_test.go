package interop

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

// A kind is an implementation.
type kind string

const (
	kith kind = "kith"
	geth kind = "geth"
	js   kind = "ethereumjs"
)

var binaries string // directory of the compiled programs

func TestMain(m *testing.M) {
	os.Exit(buildAndRun(m))
}

func buildAndRun(m *testing.M) int {
	dir, err := os.MkdirTemp("", "interop")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	binaries = dir
	cmd := exec.Command("go", "build", "-o", dir+"/", "./cmd/...")
	if out, err := cmd.CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "build: %v\n%s", err, out)
		return 1
	}
	return m.Run()
}

// command returns the command for a "node" or a "scout". It skips the test if a tool is missing.
func (k kind) command(t *testing.T, role string, args ...string) *exec.Cmd {
	t.Helper()
	switch k {
	case js:
		for _, tool := range []string{"node", "npm"} {
			if _, err := exec.LookPath(tool); err != nil {
				t.Skip("SKIP ethereumjs: no " + tool)
			}
		}
		if err := install(); err != nil {
			t.Fatal(err)
		}
		return exec.Command("node", append([]string{"js/" + role + ".js"}, args...)...)
	case geth:
		return exec.Command(filepath.Join(binaries, "geth"+role), args...)
	}
	return exec.Command(filepath.Join(binaries, "kith"+role), args...)
}

var install = sync.OnceValue(func() error {
	want, err := os.Stat("js/package-lock.json")
	if err != nil {
		return err
	}
	have, err := os.Stat("js/node_modules/.package-lock.json") // npm writes this file last
	if err == nil && have.ModTime().After(want.ModTime()) {
		return nil
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	cmd := exec.Command("npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund")
	cmd.Dir = "js"
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("npm ci: %w\n%s", err, out)
	}
	return nil
})
