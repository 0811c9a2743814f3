//go:build linux

package main

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"kith/internal/netlab"
)

// A lab is the sandbox in which all systems run. Their processes exit with this one, and any port is free.
type lab struct {
	dir, source string // the programs, and this module
	web         http.ServeMux
	lastPort    int
}

// webAddr is the address of lab.web. Its work is not part of any system.
const webAddr = "127.0.0.1:24000"

// patience limits each wait for a process.
const patience = 2 * time.Minute

func newLab(dir, source string) (*lab, error) {
	if err := netlab.Enter(dir); err != nil {
		return nil, err
	}
	if err := syscall.Mount("proc", "/proc", "proc", 0, ""); err != nil { // cpuTime needs the process IDs of the sandbox
		return nil, fmt.Errorf("mount /proc: %w", err)
	}
	_, err := netlab.Shell(`PATH=$PATH:/usr/sbin; ip link set lo up; mkdir pki; cd pki
		../main/kith certs ca; ../main/kith certs node a b; ../main/kith certs node broker --host 127.0.0.1 --host localhost`)
	if err != nil {
		return nil, err
	}
	ln, err := net.Listen("tcp", webAddr)
	if err != nil {
		return nil, err
	}
	l := &lab{dir: dir, source: source, lastPort: 24000}
	l.web.HandleFunc("/bytes/{n}", serveBytes)
	go func() { panic(http.Serve(ln, &l.web)) }()
	return l, nil
}

func (l *lab) port() int {
	l.lastPort++
	return l.lastPort
}

func (l *lab) addr() string { return fmt.Sprint("127.0.0.1:", l.port()) }

// A system is a group of processes, which have their own directory: nodes in one directory would remember
// each other's clusters.
type system struct {
	*lab
	home, bin string
	env       []string
	pids      []int
	scripts   time.Duration   // the CPU time of the scripts that have exited
	ctx       context.Context // cancelled when a process exits or hangs
	fail      context.CancelCauseFunc
}

func (l *lab) newSystem(ctx context.Context, v version) (*system, error) {
	s := &system{lab: l, home: filepath.Join(l.dir, fmt.Sprint(l.port())), bin: filepath.Join(l.dir, v.name)}
	s.ctx, s.fail = context.WithCancelCause(ctx)
	s.env = []string{ // without the user's GOGC, NODE_OPTIONS and proxies
		"PATH=" + s.bin + ":" + l.dir + "/peers:" + os.Getenv("PATH") + ":/usr/sbin",
		"HOME=" + s.home, "XDG_RUNTIME_DIR=" + s.home, "KITH_BINARY=" + s.bin + "/kith", "PYTHONPATH=" + s.bin + "/python", "BENCH=" + l.source,
	}
	return s, exec.Command("cp", "-a", "pki", s.home).Run() // keeps the keys private
}

// command returns a script that runs in the directory of the system, and writes its errors to a file there.
func (s *system) command(script string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.ctx, "bash", append([]string{"-eo", "pipefail", "-c", "exec 2>>errors; " + script, "bash"}, args...)...)
	cmd.Dir, cmd.Env, cmd.WaitDelay = s.home, s.env, time.Second
	return cmd
}

func (s *system) explain(script string, err error) error {
	text, _ := os.ReadFile(filepath.Join(s.home, "errors")) // it only adds details
	return fmt.Errorf("%s: %w: %s", script, err, bytes.TrimSpace(text[max(0, len(text)-1000):]))
}

// shell runs a script to its end, and returns its output.
func (s *system) shell(script string, args ...string) (string, error) {
	hangs := time.AfterFunc(patience, func() { s.fail(fmt.Errorf("%s hangs", script)) })
	defer hangs.Stop()
	cmd := s.command(script, args...)
	out, err := cmd.Output()
	if s.ctx.Err() != nil {
		return "", context.Cause(s.ctx)
	}
	if err != nil {
		return "", s.explain(script, err)
	}
	s.scripts += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return strings.TrimSpace(string(out)), nil
}

// start starts a process that must not exit.
func (s *system) start(script string, args ...string) error {
	cmd := s.command("exec "+script, args...)
	if err := cmd.Start(); err != nil {
		return err
	}
	s.pids = append(s.pids, cmd.Process.Pid)
	go func() {
		_ = cmd.Wait() // any exit is a failure
		s.fail(s.explain(script, fmt.Errorf("stopped with %v", cmd.ProcessState)))
	}()
	return nil
}

// await repeats a script until it succeeds.
func (s *system) await(script string, args ...string) error {
	for began := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		if _, err := s.shell(script, args...); err == nil || s.ctx.Err() != nil || time.Since(began) > patience {
			return err
		}
	}
}

func (s *system) awaitListener(addr string) error {
	return s.await(`: <"/dev/tcp/${1/://}"`, addr)
}

// startNodes starts the members a and b, whose sockets are a.sock and b.sock.
func (s *system) startNodes() error {
	seed := s.addr()
	for _, n := range []struct{ name, more string }{
		{"a", fmt.Sprintf(`"local_host": %q`, seed)},
		{"b", fmt.Sprintf(`"local_host": %q, "seed_host": %q`, s.addr(), seed)},
	} {
		config := fmt.Sprintf(`{"ca_cert_file": "ca.pem", "cert_file": "%s.crt", "key_file": "%[1]s.key", %s}`, n.name, n.more)
		if err := os.WriteFile(filepath.Join(s.home, n.name+".json"), []byte(config), 0o600); err != nil {
			return err
		}
		if err := s.start(`kith up -c "$1.json" --admin "$PWD/$1.sock"`, n.name); err != nil {
			return err
		}
		if err := s.awaitListener(seed); err != nil {
			return err
		}
	}
	return s.await(`kith --node "$PWD/b.sock" ping a -n 1`)
}

// startBroker raises the limits that would prevent large messages, or drop a subscriber on a busy machine.
func (s *system) startBroker(addr string) error {
	config := fmt.Sprintf(`listen: %q, max_payload: 8MB, max_pending: 256MB, write_deadline: "60s"
		tls { cert_file: "broker.crt", key_file: "broker.key", ca_file: "ca.pem", verify: true, timeout: 60 }`, addr)
	if err := os.WriteFile(filepath.Join(s.home, "nats.conf"), []byte(config), 0o600); err != nil {
		return err
	}
	if err := s.start("nats-server -c nats.conf"); err != nil {
		return err
	}
	return s.awaitListener(addr)
}

// cpuTime returns the CPU time so far of all processes of the system, with their descendants.
func (s *system) cpuTime() (time.Duration, error) {
	files, err := filepath.Glob("/proc/[0-9]*/stat")
	if err != nil {
		return 0, err
	}
	children, spent := map[int][]int{}, map[int]time.Duration{}
	for _, file := range files {
		if p, ok := readProcess(file); ok {
			children[p.parent] = append(children[p.parent], p.pid)
			spent[p.pid] = p.spent
		}
	}
	total := s.scripts
	for left := slices.Clone(s.pids); len(left) > 0; left = append(left[1:], children[left[0]]...) {
		total += spent[left[0]]
	}
	return total, context.Cause(s.ctx)
}

type process struct {
	pid, parent int
	spent       time.Duration // with the children that it has waited for
}

// readProcess returns false if the process has exited. Its own time comes from its clock, because the
// ticks in the file are too coarse.
func readProcess(stat string) (p process, ok bool) {
	const (
		parent, childUser, childSystem = 1, 13, 14 // fields after the name
		tick                           = 10 * time.Millisecond
	)
	text, err := os.ReadFile(stat)
	if err != nil {
		return p, false
	}
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	number := func(field string) int {
		n, _ := strconv.Atoi(field) // the kernel writes numbers
		return n
	}
	p.pid, p.parent = number(filepath.Base(filepath.Dir(stat))), number(fields[parent])
	var own unix.Timespec
	err = unix.ClockGettime(int32(^p.pid<<3|2), &own) // the ID that clock_getcpuclockid returns
	p.spent = time.Duration(own.Nano()) + tick*time.Duration(number(fields[childUser])+number(fields[childSystem]))
	return p, err == nil
}
