package backend

import (
	"context"
	"io"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"kith/cluster/clustertest"
	"kith/control/internal/admin"
	"kith/control/internal/files"
	"kith/internal/tier"
)

func TestOrigin_FullDisk(t *testing.T) {
	tier.Integration(t)
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=128k"); err != nil {
		t.Skipf("SKIP backend: no tmpfs: %v", err)
	}
	t.Cleanup(func() { noError(t, syscall.Unmount(dir, 0)) })
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.Start(t, nil, "host").Node("host")
		x, err := Expose(n, admin.Exposed{Port: 21, Folder: dir, Write: true}, Info{})
		noError(t, err)
		defer x.Close()
		dial := func(ctx context.Context) (io.ReadWriteCloser, error) { return n.Dial(ctx, "self:21") }
		failUpload := func(size int) {
			c := &files.Copy{Dial: dial, Upload: true, Sources: []string{"-"}, Target: "new", Input: strings.NewReader(strings.Repeat("x", size))}
			if err := c.Attempt(t.Context()); err == nil || !strings.Contains(err.Error(), "no space") {
				t.Fatalf("an upload of %d bytes = %v, want a lack of space", size, err)
			}
		}
		failUpload(256 << 10) // smaller files still fit
		wantProblem(t, n, time.Second, "")

		noError(t, os.WriteFile(dir+"/old", make([]byte, 128<<10), 0o600))
		failUpload(1)
		wantProblem(t, n, time.Second, "port 21 cannot store files")
		download := &files.Copy{Dial: dial, Sources: []string{"old"}, Output: io.Discard}
		noError(t, download.Attempt(t.Context()))
		wantProblem(t, n, 6*time.Minute, "port 21 cannot store files")

		noError(t, os.Remove(dir+"/old"))
		wantProblem(t, n, 5*time.Second, "")
		wantOneOutage(t, n)
		if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
			t.Errorf("the directory has %v, %v, want no files", left, err)
		}
	})
}
