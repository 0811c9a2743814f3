package cli

import (
	"os"
	"os/exec"
	"testing"

	"kith/internal/tier"
)

const pythonDir = "../../python"

// The client in Python shows that the protocol of docs/reference/LOCAL.md is complete.
func TestPython(t *testing.T) {
	tier.Integration(t)
	// It is not parallel: a program must complete 1,000 calls while it drains, and 15 other tests can starve it.
	python, err := exec.LookPath("python3")
	if err != nil {
		t.Skip("SKIP python: no python3")
	}
	cmd := exec.Command(python, "-B", "-m", "unittest")
	cmd.Dir, cmd.Env = pythonDir+"/tests", append(os.Environ(), "PYTHONPATH=../src")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%s: %v\n%s", python, err, out)
	}
}
