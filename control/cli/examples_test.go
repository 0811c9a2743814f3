package cli

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const examplesDir = "../../examples/js"

// frozenExamples are the SHA-256 sums of files that must keep working unchanged. Fix the engine,
// not these files.
var frozenExamples = map[string]string{
	"p2p.js":             "8f5eb782695b35491858a3469babb59366d1c6f9474b0beb95df57dab3492211",
	"p2p_serv_handle.js": "e20eda1f7668a8c2a28746be2c57b03e3cba8e88c8dfc97e6e5c3b7777a473ac",
}

func TestExamples_Frozen(t *testing.T) {
	for name, want := range frozenExamples {
		data, err := os.ReadFile(filepath.Join(examplesDir, name))
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprintf("%x", sha256.Sum256(data)); got != want {
			t.Errorf("%s has the sum %s, want %s", name, got, want)
		}
	}
}

// The first two lines describe each example and say how to run it.
func TestExamples_Description(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(examplesDir, "*.[jt]s"))
	if err != nil || len(files) <= len(frozenExamples) {
		t.Fatalf("examples: %v, %v", files, err)
	}
	for _, file := range files {
		if frozenExamples[filepath.Base(file)] != "" {
			continue
		}
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		lines := strings.SplitN(string(data), "\n", 3)
		if len(lines) < 3 || !strings.HasPrefix(lines[0], "// ") || !strings.HasPrefix(lines[1], "// ") {
			t.Errorf("%s does not begin with two lines of comments", file)
			continue
		}
		isHandler := strings.Contains(file, "_handle.")
		if !isHandler && !strings.Contains(lines[0]+lines[1], "kith run") {
			t.Errorf("the first two lines of %s do not say how to run it", file)
		}
	}
}
