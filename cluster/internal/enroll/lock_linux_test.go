package enroll

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"

	"kith/cert"
)

// A script runs the node under flock(1).
func TestLock_IgnoresAnotherProgram(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		f := Files{Files: &cert.Files{Key: filepath.Join(dir, "key")}, State: filepath.Join(dir, "state")}
		guard, err := os.Create(f.State + lockSuffix)
		if err != nil {
			t.Fatal(err)
		}
		defer guard.Close()
		if err := syscall.Flock(int(guard.Fd()), syscall.LOCK_EX); err != nil {
			t.Fatal(err)
		}
		f.ShareLock().Close()
		for _, want := range []bool{true, false} {
			lock, ok := f.TryLock()
			t.Cleanup(lock.Close)
			if ok != want {
				t.Errorf("TryLock = %v, want %v", ok, want)
			}
		}
	})
}
