//go:build unix

package demo

import (
	"os/exec"
	"syscall"
)

// ignoreInterrupt keeps a Ctrl-C in the terminal from reaching the process.
func ignoreInterrupt(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} }
