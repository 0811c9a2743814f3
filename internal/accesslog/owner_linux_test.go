package accesslog

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"kith/internal/tier"
)

func TestFile_RootKeepsTheTargetOfALink(t *testing.T) {
	tier.Integration(t)
	if os.Geteuid() != 0 {
		t.Skip("SKIP owners: needs root")
	}
	const user = 12345
	dir := resolve(t.TempDir())
	must(t, os.Chown(dir, user, user))
	must(t, os.Symlink("target", filepath.Join(dir, "link")))
	for name, want := range map[string]uint32{"link": 0, "plain": user} {
		f := &file{path: filepath.Join(dir, name), maxSize: maxSize}
		must(t, f.append([]byte("{}\n")))
		info, err := os.Stat(f.path)
		must(t, err)
		if got := info.Sys().(*syscall.Stat_t).Uid; got != want {
			t.Errorf("the owner of %s is %d, want %d", name, got, want)
		}
	}
}
