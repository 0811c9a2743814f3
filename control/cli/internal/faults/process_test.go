//go:build linux

package faults

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"kith/control/internal/command"
)

// A process runs the command.
type process struct {
	cmd       *exec.Cmd
	stderr    *command.Tail
	exited    chan struct{}
	signalled bool // by the test
}

// newProcess returns a process that uses the node at socket, if that is not empty. The round kills it at its end.
func (r *round) newProcess(socket string, args ...string) *process {
	p := &process{cmd: exec.Command(r.series.kith, args...), stderr: &command.Tail{Limit: 4 << 10}, exited: make(chan struct{})}
	p.cmd.Dir, p.cmd.Stderr = r.dir, p.stderr
	p.cmd.Env = append(os.Environ(), "XDG_RUNTIME_DIR="+r.dir, "KITH_NODE="+socket)
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	r.all = append(r.all, p)
	return p
}

func (p *process) start() error {
	if err := p.cmd.Start(); err != nil {
		close(p.exited)
		return err
	}
	go func() {
		defer close(p.exited)
		_ = p.cmd.Wait() // ProcessState has the result
	}()
	return nil
}

func (p *process) String() string {
	state := "running"
	if !p.running() {
		state = p.cmd.ProcessState.String()
	}
	return fmt.Sprintf("kith %s (%s)", strings.Join(p.cmd.Args[1:], " "), state)
}

func (p *process) running() bool {
	if p == nil {
		return false
	}
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// signal sends a signal, and waits for at most patience until the process has exited.
func (p *process) signal(s syscall.Signal, patience time.Duration) {
	if !p.running() {
		return
	}
	p.signalled = true
	_ = p.cmd.Process.Signal(s) // fails if it has just exited
	select {
	case <-p.exited:
	case <-time.After(patience):
	}
}

func (p *process) kill() { p.signal(syscall.SIGKILL, maxWait) }

// limitFiles makes writes to files fail beyond this offset.
func (p *process) limitFiles(size uint64) error {
	err := unix.Prlimit(p.cmd.Process.Pid, unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: size, Max: unix.RLIM_INFINITY}, nil)
	if errors.Is(err, unix.ESRCH) {
		return nil
	}
	return err
}

// await waits until a process has exited. If it hangs, its goroutines end up in the log of the test.
func (r *round) await(p *process) {
	select {
	case <-p.exited:
	case <-time.After(maxWait):
		r.t.Errorf("%v has not exited within %v", p, maxWait)
		r.trigger.hold(func() { p.signal(syscall.SIGQUIT, maxWait) })
	}
}

// runCommand runs a command at node a, and returns an error unless it exits with 0. in and out may be nil.
func (r *round) runCommand(socket string, in *input, out *output, args ...string) error {
	var p *process
	var err error
	r.trigger.hold(func() {
		p = r.newProcess(socket, args...)
		r.command, r.input, r.output = p, in, out
		if in != nil {
			p.cmd.Stdin = in.theirs
			defer in.theirs.Close()
		}
		if out != nil {
			p.cmd.Stdout = out.theirs
			defer out.theirs.Close()
		}
		err = p.start()
	})
	check(r.t, err)
	r.await(p)
	if p.cmd.ProcessState.Success() {
		return nil
	}
	// The user knows of a signal, and a shell reports a process that a closed pipe has terminated.
	silent := p.cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() == syscall.SIGPIPE
	r.trigger.hold(func() { silent = silent || p.signalled })
	if !silent && !strings.Contains(p.stderr.String(), "kith: error: ") {
		r.t.Errorf("%v has failed without a message", p)
	}
	return fmt.Errorf("%v: %s", p, p.stderr)
}

// socketPair returns a connection and the file at its other end. Unlike a pipe, it can be reset, and its reader
// can reject further data without losing any that was accepted.
func (r *round) socketPair() (*net.UnixConn, *os.File) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	check(r.t, err)
	file := os.NewFile(uintptr(fds[0]), "socket")
	defer file.Close()
	ours, err := net.FileConn(file)
	check(r.t, err)
	r.t.Cleanup(func() { ours.Close() })
	return ours.(*net.UnixConn), os.NewFile(uintptr(fds[1]), "socket")
}

// An input is the standard input of a command. If ours is closed before the end, the command's read fails.
type input struct {
	ours   *net.UnixConn
	theirs *os.File
}

func (r *round) newInput(data []byte, counted bool) *input {
	in := new(input)
	in.ours, in.theirs = r.socketPair()
	_, err := in.theirs.Write([]byte{0}) // a socket that is closed with unread data resets its connection
	check(r.t, err)
	r.loops.Go(func() {
		if r.awaitCommand(in) && r.trigger.copy(in.ours, bytes.NewReader(data), counted) == nil {
			_ = in.ours.CloseWrite() // fails if the command has exited or the fault has closed it
		}
	})
	return in
}

// awaitCommand waits until a command with this input has started, because a fault may need both.
func (r *round) awaitCommand(in *input) bool {
	return eventually("the command starts", func() (err error) {
		r.trigger.hold(func() {
			if r.input != in {
				err = errors.New("it has not started")
			}
		})
		return err
	}) == nil
}

// An output is the standard output of a command: a file if the fault is one of the disk, otherwise a socket.
type output struct {
	ours   *net.UnixConn // nil for a file
	theirs *os.File
	data   func() []byte // returns all that was written, after the command has exited
}

func (r *round) newOutput(counted bool) *output {
	out := new(output)
	if r.fault.needsFile {
		file, err := os.Create(filepath.Join(r.disk, "output"))
		check(r.t, err)
		out.theirs, out.data = file, func() []byte {
			data, err := os.ReadFile(file.Name())
			check(r.t, err)
			return data
		}
		return out
	}
	out.ours, out.theirs = r.socketPair()
	var data bytes.Buffer
	ended := make(chan error, 1)
	r.loops.Go(func() { ended <- r.trigger.copy(&data, out.ours, counted) })
	out.data = func() []byte {
		check(r.t, <-ended)
		return data.Bytes()
	}
	return out
}

// countingSocket returns the path of a socket that leads to node a. The trigger counts the bytes of both
// directions, so it needs no knowledge of their protocol.
func (r *round) countingSocket() string {
	ln := r.listen("unix", r.socket("counting"))
	r.loops.Go(func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			r.loops.Go(func() { r.relay(conn.(*net.UnixConn)) })
		}
	})
	return r.socket("counting")
}

func (r *round) relay(command *net.UnixConn) {
	defer command.Close()
	node, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: r.socket("a")})
	if err != nil {
		return // the fault has stopped the node
	}
	defer node.Close()
	ended := make(chan struct{})
	direction := func(to, from *net.UnixConn) { // after an error, each side sees that the other has disconnected
		_ = r.trigger.copy(to, from, true)
		_, _ = to.CloseWrite(), from.CloseRead()
		ended <- struct{}{}
	}
	go direction(node, command)
	go direction(command, node)
	<-ended
	<-ended
}

func (r *round) listen(network, address string) net.Listener {
	ln, err := net.Listen(network, address)
	check(r.t, err)
	r.t.Cleanup(func() { ln.Close() })
	return ln
}

// difference describes how received data differs from what was sent. It is empty if they are equal.
func difference(got, want []byte) string {
	switch {
	case bytes.Equal(got, want):
		return ""
	case bytes.HasPrefix(want, got):
		return fmt.Sprintf("only %d of %d bytes", len(got), len(want))
	}
	return fmt.Sprintf("%d bytes that differ from the %d that were sent", len(got), len(want))
}
