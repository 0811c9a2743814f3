package locate

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
)

// socketDir returns a directory for sockets, whose paths would be too long in t.TempDir.
func socketDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "k")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// Another run may replace the file after this one has checked it and before it removes it.
func TestSocket_RemoveFileOfAnotherRun(t *testing.T) {
	dir := socketDir(t)
	path := filepath.Join(dir, "a.sock")
	older, err := listenAt(path, "")
	if err != nil {
		t.Fatal(err)
	}
	newer, err := listenAt(path, "")
	if err != nil {
		t.Fatal(err)
	}
	older.removeFile()
	if !newer.created(path) {
		t.Error("the older run has removed the file of the newer one")
	}
	older.close()
	newer.close()
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 0 {
		t.Errorf("files left: %v, %v", entries, err)
	}
}

func TestDirs(t *testing.T) {
	uid := strconv.Itoa(os.Getuid())
	login, temp := "/run/user/"+uid+"/kith", filepath.Join(os.TempDir(), "kith-"+uid)
	for _, c := range []struct {
		runtimeDir string
		want       []string
	}{
		{"", []string{temp, login}}, // a service
		{"/run/user/" + uid + "/", []string{login, temp}},
		{"/tmp/test", []string{"/tmp/test/kith"}},
	} {
		t.Setenv("XDG_RUNTIME_DIR", c.runtimeDir)
		if got := dirs(); !slices.Equal(got, c.want) {
			t.Errorf("dirs with XDG_RUNTIME_DIR=%q = %v, want %v", c.runtimeDir, got, c.want)
		}
	}
}
