package atomicfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestAppend_BeginsANewLine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a")
	for _, lines := range []string{"first\n", "cut of", "third\n"} {
		if err := Append(path, []byte(lines), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != "first\ncut of\nthird\n" {
		t.Errorf("file = %q, %v, want three lines", got, err)
	}
	if err := Append(filepath.Join(path+".missing", "a"), nil, 0o600); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Append = %v, want %v", err, fs.ErrNotExist)
	}
}
