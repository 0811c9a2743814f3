package command

import (
	"fmt"
	"os/exec"
	"runtime"

	"golang.org/x/sys/unix"
)

// start starts a program without the capability for ports below 1024, which the systemd unit gives to the node.
// A program inherits the ambient capabilities of the thread that starts it. The thread itself uses its effective
// capabilities, which do not change.
func start(cmd *exec.Cmd) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	// This fails on a kernel without ambient capabilities.
	if set, err := unix.PrctlRetInt(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_IS_SET, unix.CAP_NET_BIND_SERVICE, 0, 0); err != nil || set == 0 {
		return cmd.Start()
	}
	if err := unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_LOWER, unix.CAP_NET_BIND_SERVICE, 0, 0); err != nil {
		return fmt.Errorf("drop CAP_NET_BIND_SERVICE: %w", err)
	}
	return cmd.Start()
}
