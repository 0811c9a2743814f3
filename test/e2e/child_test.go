package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// A child is a process started by the test.
type child struct {
	t       testing.TB
	cmd     *exec.Cmd
	log     *logBuffer
	stdout  *logBuffer // standard output of a command
	stdin   io.WriteCloser
	replies *json.Decoder // standard output of a role: JSON values
	exited  chan struct{} // closed when the process has exited
	mu      sync.Mutex    // one question at a time
}

// children has the processes that must not exit.
var children = watchList{all: make(map[*child]bool)}

type watchList struct {
	mu  sync.Mutex // protects all
	all map[*child]bool
}

func (w *watchList) add(c *child) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.all[c] = true
}

// check returns an error if a process of t, or of a test that contains t, has exited.
func (w *watchList) check(t testing.TB) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for c := range w.all {
		if strings.HasPrefix(t.Name()+"/", c.t.Name()+"/") && c.hasExited() {
			return fmt.Errorf("%.200q has exited with %d:\n%s", c.cmd.Args, c.cmd.ProcessState.ExitCode(), c.log.tail())
		}
	}
	return nil
}

// mayExit lets the test go on waiting after the process has exited. kill and exit call it.
func (c *child) mayExit() {
	children.mu.Lock()
	defer children.mu.Unlock()
	delete(children.all, c)
}

func (c *child) hasExited() bool {
	select {
	case <-c.exited:
		return true
	default:
		return false
	}
}

type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (l *logBuffer) tail() string {
	const most = 4096
	s := l.String()
	if len(s) > most {
		s = "…" + s[len(s)-most:]
	}
	return s
}

// line returns the first line that contains all the words.
func (l *logBuffer) line(words ...string) string {
next:
	for line := range strings.Lines(l.String()) {
		for _, w := range words {
			if !strings.Contains(line, w) {
				continue next
			}
		}
		return line
	}
	return ""
}

func roleCommand(t testing.TB, role string, arg any) []string {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	b, err := json.Marshal(arg)
	if err != nil {
		t.Fatal(err)
	}
	return []string{self, "role", role, string(b)}
}

// launch starts a command, which is killed at the end of the test.
func launch(t testing.TB, attr *syscall.SysProcAttr, argv ...string) *child {
	t.Helper()
	c := &child{t: t, cmd: exec.Command(argv[0], argv[1:]...), log: new(logBuffer), stdout: new(logBuffer), exited: make(chan struct{})}
	c.cmd.Stdout = c.stdout
	c.start(attr)
	return c
}

// launchRole starts this binary in a role, on host h unless h is nil.
func launchRole(t testing.TB, h *host, attr *syscall.SysProcAttr, role string, arg any) *child {
	t.Helper()
	argv := roleCommand(t, role, arg)
	if h != nil {
		argv = append(nsenter(h.pid), argv...)
	}
	c := &child{t: t, cmd: exec.Command(argv[0], argv[1:]...), log: new(logBuffer), exited: make(chan struct{})}
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	c.cmd.Stdout, c.replies = w, json.NewDecoder(r)
	c.start(attr)
	w.Close()
	return c
}

func (c *child) start(attr *syscall.SysProcAttr) {
	c.t.Helper()
	if attr == nil {
		attr = new(syscall.SysProcAttr)
	}
	killWithParent(attr)
	c.cmd.SysProcAttr = attr
	c.cmd.Stderr = c.log
	var err error
	if c.stdin, err = c.cmd.StdinPipe(); err != nil {
		c.t.Fatal(err)
	}
	if err := c.cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	children.add(c)
	var waiting sync.WaitGroup
	waiting.Go(func() {
		c.cmd.Wait()
		close(c.exited)
	})
	c.t.Cleanup(func() {
		c.kill()
		waiting.Wait()
		if c.t.Failed() {
			c.t.Logf("log of process %d:\n%s", c.cmd.Process.Pid, c.log.tail())
		}
	})
}

func (c *child) signal(s syscall.Signal) {
	c.t.Helper()
	if err := c.cmd.Process.Signal(s); err != nil {
		c.t.Fatal(err)
	}
}

func (c *child) kill() {
	c.mayExit()
	c.cmd.Process.Kill()
	<-c.exited
}

// exit waits until the process has exited, and returns its exit code.
func (c *child) exit() int {
	c.t.Helper()
	c.mayExit()
	select {
	case <-c.exited:
	case <-time.After(maxWait):
		c.t.Fatalf("%v still runs after %v", c.cmd.Args, maxWait)
	}
	return c.cmd.ProcessState.ExitCode()
}

func (c *child) read(into any) {
	c.t.Helper()
	got := make(chan error, 1)
	go func() { got <- c.replies.Decode(into) }() // returns when the test kills the process
	select {
	case err := <-got:
		if err != nil {
			c.t.Fatalf("reading from the child: %v\n%s", err, c.log.tail())
		}
	case <-time.After(maxWait):
		c.t.Fatalf("no output from the child\n%s", c.log.tail())
	}
}

// ask sends a question and returns the answer. An error fails the test.
func (c *child) ask(q question) answer {
	c.t.Helper()
	a := c.tryAsk(q)
	if a.Err != "" {
		c.t.Fatalf("%s: %s", q.Do, a.Err)
	}
	return a
}

// tryAsk is like ask, but returns errors in the answer.
func (c *child) tryAsk(q question) (a answer) {
	c.t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.send(q)
	c.read(&a)
	return a
}

func (c *child) send(q question) {
	c.t.Helper()
	if err := json.NewEncoder(c.stdin).Encode(q); err != nil {
		c.t.Fatalf("writing to the child: %v\n%s", err, c.log.tail())
	}
}
