//go:build unix

package atomicfile

import (
	"io/fs"
	"os"
	"syscall"
	"testing"
)

func TestSave_KeepsLinksAndMode(t *testing.T) {
	t.Chdir(t.TempDir())
	defer syscall.Umask(syscall.Umask(0o027))
	save := func(text string, want fs.FileMode) {
		t.Helper()
		succeed(t, Save("dir/link", []byte(text), 0o644))
		info, err := os.Stat("file")
		succeed(t, err)
		if info.Mode() != want {
			t.Errorf("the mode after saving %q is %v, want %v", text, info.Mode(), want)
		}
	}
	succeed(t, os.Mkdir("dir", 0o700), os.Symlink("../file", "dir/link"))
	save("created", 0o640)
	succeed(t, os.Chmod("file", 0o664))
	save("replaced", 0o664)
	wantFiles(t, map[string]string{"file": "replaced"})
	succeed(t, os.Link("file", "hard"))
	save("short", 0o664)
	wantFiles(t, map[string]string{"file": "short", "hard": "short"})
}
