//go:build linux

// Package netlab builds networks of Linux namespaces for test/routerlab, test/soak and the benchmarks.
//
// A program calls [Sandbox] to run itself again in a process that reaches no other network. That process
// calls [Enter], describes machines and routers in a [Script], and runs it with [Shell]. A [Link] makes
// a cable slow. This needs root or user namespaces, ip (iproute2) and nft (nftables).
package netlab

import (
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

// Sandbox runs this program with other arguments in a process with its own network, mounts and process
// IDs, and decodes its output as JSON into result. When that process exits, the kernel kills everything
// that it has started and removes its networks. This also happens when ctx is cancelled or this process exits.
func Sandbox(ctx context.Context, result any, args ...string) error {
	return sandbox(ctx, args, func(cmd *exec.Cmd) error {
		out, err := output(cmd)
		if err != nil {
			return err
		}
		return json.Unmarshal(out, result)
	})
}

// SandboxAttached is like [Sandbox], but the process writes to the standard output and error of this one.
func SandboxAttached(ctx context.Context, args ...string) error {
	return sandbox(ctx, args, func(cmd *exec.Cmd) error {
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		return cmd.Run()
	})
}

func sandbox(ctx context.Context, args []string, run func(*exec.Cmd) error) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, self, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID,
		Pdeathsig:  syscall.SIGKILL,
	}
	if os.Getuid() != 0 {
		cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	}
	runtime.LockOSThread() // Pdeathsig is sent when the thread exits, not the process
	defer runtime.UnlockOSThread()
	return run(cmd)
}

// Enter prepares the process that Sandbox has started, and changes to dir.
func Enter(dir string) error {
	if os.Getpid() != 1 {
		return errors.New("netlab: this process is not in a sandbox, and would change the mounts of the machine")
	}
	signal.Ignore(os.Interrupt) // Ctrl-C stops the process outside, which kills this one
	if err := syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("netlab: make the mounts private: %w", err)
	}
	if err := syscall.Mount("tmpfs", "/run", "tmpfs", 0, ""); err != nil { // ip keeps the names of networks in /run/netns
		return fmt.Errorf("netlab: mount /run: %w", err)
	}
	return os.Chdir(dir)
}

// Shell runs a script until a command fails, and returns its output.
func Shell(script string) (string, error) {
	cmd := exec.Command("sh", "-e")
	cmd.Stdin = strings.NewReader(script)
	out, err := output(cmd)
	return string(out), err
}

// output is cmd.Output with what the command has written to stderr in the error.
func output(cmd *exec.Cmd) ([]byte, error) {
	out, err := cmd.Output()
	if e, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%s%w", e.Stderr, err)
	}
	return out, err
}
