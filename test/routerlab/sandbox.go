//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strings"
	"syscall"
)

// sandboxed is the first argument of a process that sandbox has started.
const sandboxed = "sandboxed"

// sandbox runs a topology in a process with its own network, mounts and process IDs. When that
// process ends, the kernel kills everything that it has started and removes its networks. This also
// happens when ctx or this process ends.
func sandbox(ctx context.Context, name, dir, logLevel string) (res result, err error) {
	self, err := os.Executable()
	if err != nil {
		return res, err
	}
	cmd := exec.CommandContext(ctx, self, sandboxed, name, dir, logLevel)
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID,
		Pdeathsig:  syscall.SIGKILL,
	}
	if os.Getuid() != 0 {
		cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	}
	runtime.LockOSThread() // Pdeathsig is sent when the thread ends, not the process
	defer runtime.UnlockOSThread()
	out, err := cmd.Output()
	if e, ok := errors.AsType[*exec.ExitError](err); ok {
		return res, fmt.Errorf("%s%w", e.Stderr, err)
	} else if err != nil {
		return res, err
	}
	return res, json.Unmarshal(out, &res)
}

// runSandboxed is the main function of the process that sandbox starts.
func runSandboxed(name, dir, logLevel string) {
	signal.Ignore(os.Interrupt) // Ctrl-C ends the process outside, which kills this one
	must(syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, ""))
	must(syscall.Mount("tmpfs", "/run", "tmpfs", 0, "")) // ip keeps the names of networks in /run/netns
	must(os.Chdir(dir))
	l := &lab{topology: find(name), logLevel: logLevel}
	l.run()
	must(json.NewEncoder(os.Stdout).Encode(l.result))
}

// must ends the process of a topology if the laboratory itself does not work. The process outside
// prints the error.
func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// shell runs a script and returns its output.
func shell(script string) string {
	cmd := exec.Command("sh", "-e")
	cmd.Stdin = strings.NewReader(script)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		must(fmt.Errorf("%s%w", stderr.Bytes(), err))
	}
	return string(out)
}
