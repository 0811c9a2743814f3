package bbr

import (
	"testing"

	"golang.org/x/sys/unix"
)

// Every kernel offers Reno to every process.
func TestReplace(t *testing.T) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	if err := unix.SetsockoptString(fd, unix.IPPROTO_TCP, unix.TCP_CONGESTION, "reno"); err != nil {
		t.Fatal(err)
	}
	for old, want := range map[string]error{"cubic": nil, "reno": ErrNotLoaded} {
		if got, err := replace(fd, old, "missing"); got != "reno" || err != want {
			t.Errorf("replace(%q) = %q, %v, want reno, %v", old, got, err, want)
		}
	}
}
