//go:build unix

package command

import (
	"os/exec"
	"syscall"
)

// killWithChildren gives the program its own process group: all its child processes are killed with
// it, and a Ctrl-C in the terminal does not reach them.
func killWithChildren(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}
