//go:build unix

package sandbox

import (
	"strings"
	"syscall"
	"testing"
)

const table = `1 0 254:0 / / ro,nosuid shared:1 - ext4 /dev/vda rw
2 1 0:25 /systemd/inaccessible/dir /home ro,nosuid - tmpfs tmpfs rw,mode=755
3 1 0:26 / /tmp rw - tmpfs tmpfs rw
4 3 0:26 /systemd-private-1f-kith.service-Ab/tmp /tmp rw - tmpfs tmpfs rw
5 1 11:0 / /media/a\040disc ro - iso9660 /dev/sr0 ro
6 4 254:0 /shared /tmp/shared rw - ext4 /dev/vda rw
`

func TestAdvice(t *testing.T) {
	for _, c := range []struct {
		path string
		err  error
		want string
	}{
		{"/tmp/out", syscall.ENOENT, "PrivateTmp"},
		{"/tmp/out", syscall.EACCES, ""},
		{"/tmp/shared/out", syscall.ENOENT, ""},
		{"/tmpfiles", syscall.ENOENT, ""},
		{"/home", syscall.EACCES, "ProtectHome"},
		{"/home/ada/photos", syscall.EACCES, "ProtectHome"},
		{"/srv/files/new", syscall.EROFS, `ReadWritePaths="/srv/files"`},
		{"/srv/files/new", syscall.EACCES, ""},
		{"/media/a disc/new", syscall.EROFS, ""},
	} {
		got := mountOf(table, c.path).advice(c.path, c.err)
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("advice(%s, %v) = %q, want %q", c.path, c.err, got, c.want)
		}
	}
}

func FuzzMountOf(f *testing.F) {
	f.Add(table, "tmp/out")
	f.Fuzz(func(t *testing.T, table, path string) {
		if m := mountOf(table, "/"+path); !strings.HasPrefix("/"+path, m.point) {
			t.Errorf("mountOf(/%s) = %+v, which does not have it", path, m)
		}
	})
}
