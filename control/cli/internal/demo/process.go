package demo

import (
	"errors"
	"fmt"
	"io"
	"os/exec"
	"time"

	"kith/control/internal/command"
)

// stopTimeout is how long a node has to stop, which usually takes at most two seconds.
const stopTimeout = 10 * time.Second

// A process runs this program as a node, which stops when its standard input is closed.
type process struct {
	name   string
	out    io.Writer     // receives standard output; if it is nil, log does
	log    *command.Tail // the last output, for error messages
	cmd    *exec.Cmd     // nil if the process is not running
	stdin  io.Closer
	exited chan struct{}
	err    error // set before exited is closed
}

func (p *process) run(program string, args ...string) error {
	cmd := exec.Command(program, args...)
	p.log = &command.Tail{Limit: 4 << 10}
	cmd.Stdout, cmd.Stderr = p.log, p.log
	if p.out != nil {
		cmd.Stdout = p.out
	}
	ignoreInterrupt(cmd)
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan struct{})
	p.cmd, p.stdin, p.exited = cmd, stdin, exited
	go func() { // stop waits for it
		p.err = cmd.Wait()
		close(exited)
	}()
	return nil
}

func (p *process) pid() int { return p.cmd.Process.Pid }

// check returns an error if the process has exited by itself.
func (p *process) check() error {
	if p.cmd == nil {
		return nil
	}
	select {
	case <-p.exited:
		return fmt.Errorf("demo: node %s has exited: %v; its output:\n%s", p.name, p.err, p.log)
	default:
		return nil
	}
}

// kill terminates the process without giving it time to leave.
func (p *process) kill() error {
	if err := p.cmd.Process.Kill(); err != nil {
		return fmt.Errorf("demo: kill %s: %w", p.name, err)
	}
	<-p.exited
	p.stdin.Close()
	p.cmd = nil
	return nil
}

// stop asks the process to exit, and kills it after stopTimeout.
func (p *process) stop() error {
	if p.cmd == nil {
		return nil
	}
	p.stdin.Close()
	select {
	case <-p.exited:
	case <-time.After(stopTimeout):
		err := fmt.Errorf("demo: node %s did not stop within %v; its output:\n%s", p.name, stopTimeout, p.log)
		return errors.Join(err, p.kill())
	}
	if p.err != nil {
		return fmt.Errorf("demo: node %s exited with %v; its output:\n%s", p.name, p.err, p.log)
	}
	return nil
}
