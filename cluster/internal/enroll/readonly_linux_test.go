package enroll

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	"kith/cert"
	"kith/cluster/internal/invite"
	"kith/cluster/internal/statefile"
	"kith/internal/tier"
)

func TestReadOnlyDisk_ErrorsNameStateFile(t *testing.T) {
	tier.Integration(t)
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", syscall.MS_RDONLY, ""); err != nil {
		t.Skipf("SKIP %s: no tmpfs: %v", t.Name(), err)
	}
	f := Files{Files: &cert.Files{Extended: dir + "/state.crt"}, State: dir + "/state"}
	for _, err := range []error{f.Extend(new(invite.Grant)), statefile.Write(f.State, new(statefile.State))} {
		if !errors.Is(err, syscall.EROFS) || !strings.Contains(err.Error(), "state_file") {
			t.Errorf("the error is %v, want EROFS and the key state_file", err)
		}
	}
	if err := syscall.Unmount(dir, 0); err != nil {
		t.Error(err)
	}
}
