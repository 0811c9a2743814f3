package e2e

import (
	"bytes"
	"os"
	"strconv"
	"syscall"
)

// killWithParent makes the system kill the child when its parent has exited.
func killWithParent(attr *syscall.SysProcAttr) { attr.Pdeathsig = syscall.SIGKILL }

func ownNamespace() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
}

// peakMemory returns the maximum resident memory in bytes.
func peakMemory() uint64 {
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return 0
	}
	for line := range bytes.Lines(status) {
		if rest, ok := bytes.CutPrefix(line, []byte("VmHWM:")); ok {
			n, _ := strconv.ParseUint(string(bytes.Fields(rest)[0]), 10, 64)
			return n << 10
		}
	}
	return 0
}

// openFiles returns the number of open files and sockets of this process.
func openFiles() int {
	entries, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return 0
	}
	return len(entries)
}

func (c *child) pause() {
	c.t.Helper()
	c.signal(syscall.SIGSTOP)
}

func (c *child) resume() {
	c.t.Helper()
	c.signal(syscall.SIGCONT)
}
