package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/internal/tier"
)

var interruptions = flag.Int("interruptions", 15, "how often TestSignals_InterruptedPipeline interrupts each command")

// A pipeline is a command whose input comes from the test.
type pipeline struct {
	t     *testing.T
	cmd   *exec.Cmd
	input io.WriteCloser
}

// startPipeline returns when the command has read the beginning of its input.
func startPipeline(t *testing.T, n *localNode, args ...string) pipeline {
	cmd := exec.CommandContext(t.Context(), "kith", append([]string{"--node", n.socket}, args...)...)
	cmd.Env = append(os.Environ(), "SUDO_UID=")
	input, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err == nil {
		_, err = io.WriteString(input, "cut")
	}
	if err != nil {
		t.Fatal(err)
	}
	p := pipeline{t, cmd, input}
	for reading := input.(*os.File); unread(reading) > 0; { // the command catches signals by then
		p.pause()
	}
	return p
}

// pause fails if the command has exited.
func (p pipeline) pause() {
	time.Sleep(time.Millisecond)
	status, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(p.cmd.Process.Pid), "status"))
	if err != nil || strings.Contains(string(status), "zombie") {
		p.t.Fatalf("%q has exited: %v", p.cmd.Args, errors.Join(err, p.cmd.Wait()))
	}
}

// interrupt ends the input sooner after the signal than the exit of a writer would.
func (p pipeline) interrupt() {
	if err := errors.Join(p.cmd.Process.Signal(syscall.SIGINT), p.input.Close()); err != nil {
		p.t.Fatal(err)
	}
	if err := p.cmd.Wait(); p.cmd.ProcessState.ExitCode() != int(exit.Interrupted) {
		p.t.Fatalf("%q has ended with %v, want the exit code %d", p.cmd.Args, err, exit.Interrupted)
	}
}

func exposeFor(t *testing.T, n *localNode, e admin.Exposed) {
	client, ready, ended := admin.Open(n.socket), make(chan struct{}), make(chan error, 1)
	go func() { ended <- client.Expose(t.Context(), e, func(admin.Protection) { close(ready) }) }()
	select {
	case <-ready:
	case err := <-ended:
		t.Fatal(err)
	}
	t.Cleanup(func() {
		<-ended
		client.Close()
	})
}

// Without the wait for signals, some of these runs take the end of the input for that of the data.
func TestSignals_InterruptedPipeline(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	n := newLocalCluster(t, "a").start(t, "a")
	n.connect(t)
	t.Run("cp", func(t *testing.T) {
		share := t.TempDir()
		exposeFor(t, n, admin.Exposed{Port: filesPort, Folder: share, Write: true})
		for range *interruptions {
			startPipeline(t, n, "cp", "-", "self:cut").interrupt()
		}
		whole := startPipeline(t, n, "cp", "-", "self:whole")
		if err := errors.Join(whole.input.Close(), whole.cmd.Wait()); err != nil || !exists(share+"/whole") || exists(share+"/cut") {
			t.Errorf("the share must have only the copy that was not interrupted, which has ended with %v", err)
		}
	})
	t.Run("connect", func(t *testing.T) {
		service, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer service.Close()
		exposeFor(t, n, admin.Exposed{Port: 80, Address: service.Addr().String()})
		for range *interruptions {
			p := startPipeline(t, n, "connect", "self", "80")
			c, err := service.Accept()
			if err != nil {
				t.Fatal(err)
			}
			p.interrupt()
			_, err = io.ReadAll(c)
			if c.Close(); !errors.Is(err, syscall.ECONNRESET) {
				t.Fatalf("the connection has ended with %v, want a reset", err)
			}
		}
	})
	t.Run("messages", func(t *testing.T) {
		for _, args := range [][]string{{"pub", "t"}, {"pub", "t", "-"}, {"call", "self", "81", "-"}} {
			ctx, cancel := context.WithCancel(t.Context())
			a := newApp(ctx, io.Discard, io.Discard)
			a.stdin, a.awaitSignals = strings.NewReader("cut"), cancel // the signal is on its way
			if err := runParsed(a, append([]string{"--node", n.socket}, args...)); !errors.Is(err, context.Canceled) {
				t.Errorf("kith %q = %v, want that it is interrupted", args, err)
			}
			cancel()
		}
	})
}

// runParsed is like execute, but leaves the environment and the output of the process alone.
func runParsed(a *app, args []string) error {
	var c cli
	parser, err := newParser(&c)
	if err != nil {
		return err
	}
	parsed, err := parser.Parse(args)
	if err != nil {
		return err
	}
	a.node = c.Node
	return cmp.Or(parsed.BindToProvider(a.connectFor), parsed.Run(a))
}

// A failure would only make each pipeline slower, and inexact.
func TestAwaitHandlers_KnowsThisSystem(t *testing.T) {
	if !awaitHandlers(t.Context()) {
		t.Error("awaitHandlers = false, want true")
	}
}

func FuzzParseTaskState(f *testing.F) {
	f.Add("kith", uint32(2), uint32(1<<22))
	f.Fuzz(func(t *testing.T, name string, thread, process uint32) {
		_, _ = parseTaskState(name) // must not panic
		status := fmt.Sprintf("Name:\t%q\nState:\tS (sleeping)\nSigPnd:\t%016x\nShdPnd:\t1%031x\n", name, thread, process)
		if got, err := parseTaskState(status); got != (taskState{true, thread, process}) || err != nil {
			t.Errorf("parseTaskState(%q) = %+v, %v", status, got, err)
		}
	})
}
