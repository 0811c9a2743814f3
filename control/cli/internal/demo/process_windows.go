package demo

import (
	"os/exec"
	"syscall"
)

// ignoreInterrupt keeps a Ctrl-C in the console from reaching the process.
func ignoreInterrupt(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}
