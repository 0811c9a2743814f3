//go:build unix

package atomicfile

import (
	"errors"
	"os"
	"testing"
	"time"

	"kith/internal/tier"
)

func TestOwnerOfRootsFiles(t *testing.T) {
	tier.Integration(t)
	if os.Geteuid() != 0 {
		t.Skipf("SKIP %s: no root", t.Name())
	}
	const service = 61234
	t.Chdir(t.TempDir())
	old, data := []byte("old"), []byte("new")
	err := errors.Join(
		os.WriteFile("outside", old, 0o600), os.Mkdir("s", 0o750), os.Chown("s", service, service),
		MkdirAll("s/a/b", 0o700), Create("s/a/b/new", data, 0o600), Append("s/appended", data, 0o600),
		Write("s/theirs", old, 0o600), Rewrite("s/theirs", data),
		CreateOwn("s/own", old, 0o600), Write("s/own", data, 0o600),
		Write("s/taken", old, 0o600), WriteOwn("s/taken", data, 0o600),
		Write("s/known", old, 0o600), ReplaceSecret("s/known", old, data),
		Write("s/exchanged", data, 0o600), ReplaceSecret("s/exchanged", old, data), ReplaceSecret("s/removed", old, data),
		os.Symlink("a", "s/link"), Write("s/link/b/linked", data, 0o600), MkdirAll("s/link/c", 0o700),
		os.Symlink("../outside", "s/replaced"), Write("s/replaced", data, 0o600),
		os.Symlink("../outside", "s/trap"), os.Lchown("s/trap", service, service),
		os.Link("outside", "s/hard"), Append("s/hard", nil, 0o600),
		MkdirAll("s/public", 0o700), os.Chmod("s/public", 0o777), Write("s/public/new", data, 0o600),
	)
	unlock, errLock := LockDir("s", time.Second)
	if err := errors.Join(err, errLock); err != nil {
		t.Fatal(err)
	}
	unlock()
	if Append("s/trap", data, 0o600) == nil {
		t.Error("Append follows the link of another user")
	}
	for want, paths := range map[uint32][]string{
		service: {"s/a", "s/a/b", "s/a/b/new", "s/appended", "s/theirs", "s/known", "s/.lock"},
		0:       {"outside", "s/own", "s/taken", "s/exchanged", "s/removed", "s/a/b/linked", "s/a/c", "s/replaced", "s/public/new"},
	} {
		for _, path := range paths {
			info, err := os.Lstat(path)
			if err != nil {
				t.Fatal(err)
			}
			if got := statOf(info).Uid; got != want {
				t.Errorf("%s belongs to user %d, want %d", path, got, want)
			}
		}
	}
}
