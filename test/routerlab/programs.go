//go:build linux

package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"
)

// patience is how long the lab waits for what must happen. It is no target, so that a busy machine passes.
const patience = 2 * time.Minute

// eventually reports whether a condition becomes true within patience. The pauses grow, because some
// conditions start processes, which would slow down what they wait for.
func eventually(condition func() bool) bool {
	for start := time.Now(); !condition(); time.Sleep(50*time.Millisecond + time.Since(start)/10) {
		if time.Since(start) > patience {
			return false
		}
	}
	return true
}

// command returns a shell command for the machine of m. Its errors are in NAME.err.
func (m *member) command(name, script string) *exec.Cmd {
	cmd := exec.Command("ip", "netns", "exec", m.name, "sh", "-ec", script)
	cmd.Stderr = openLog(name + ".err")
	return cmd
}

// background starts a command that runs until the topology stops.
func (m *member) background(name, script string) *os.Process {
	cmd := m.command(name, script)
	cmd.Stdout = cmd.Stderr
	must(cmd.Start())
	return cmd.Process
}

func (m *member) awaitListener(name string, port int) {
	if !eventually(func() bool { return shell(fmt.Sprintf("ip netns exec %s ss -Hltn sport = :%d", m.name, port)) != "" }) {
		must(fmt.Errorf("nothing listens on port %d of %s; see %s.err", port, m.name, name))
	}
}

// asUser runs a server as the user "lab", which exists only in the mounts of the topology. postgres
// refuses to run as root, and sshd would need further users.
const asUser = "unshare --map-user=1000 --map-group=1000 --ipc"

func addUser() {
	shell(`printf 'root:*:0:0::/:/bin/sh\nlab:*:1000:1000::/:/bin/sh\n' >passwd; mount --bind passwd /etc/passwd`)
}

// tunnel makes the server at a port of b available at the same port of a. It returns the process that
// forwards.
func tunnel(a, b *member, name string, port int) *os.Process {
	b.awaitListener(name, port)
	b.background("expose-"+name, fmt.Sprintf("exec ../bin/kith --node %s.sock expose %d", b.name, port))
	exposed := func() bool {
		var doc struct {
			Members []struct {
				Name  string
				Ports []struct{ Port int }
			}
		}
		_ = a.ask("members", &doc) // without an answer there are no members
		for _, m := range doc.Members {
			for _, p := range m.Ports {
				if m.Name == b.name && p.Port == port {
					return true
				}
			}
		}
		return false
	}
	if !eventually(exposed) {
		must(fmt.Errorf("%s does not offer port %d; see expose-%s.err", b.name, port, name))
	}
	forward := a.background("forward-"+name, fmt.Sprintf("exec ../bin/kith --node %s.sock forward %d %s:%[2]d", a.name, port, b.name))
	a.awaitListener("forward-"+name, port)
	return forward
}

const (
	sshPort      = 2222
	postgresPort = 5432
)

func startSSHD(on *member) {
	shell(`test -e key || ssh-keygen -q -t ed25519 -N '' -f key`)
	on.background("sshd", fmt.Sprintf(`exec %s "$(command -v sshd)" -De -f /dev/null -h "$PWD/key" -o ListenAddress=127.0.0.1:%d \
		-o "AuthorizedKeysFile=$PWD/key.pub" -o StrictModes=no -o PidFile=none -o LoginGraceTime=0`, asUser, sshPort))
}

// ssh starts a session in which cat returns each line. ssh itself fails if a byte is lost or repeated.
func ssh(from *member, name, options string) *dialogue {
	return startDialogue(from, name, "%d\n", "exec "+sshCommand(options)+" cat")
}

func sshCommand(options string) string {
	return fmt.Sprintf(`ssh -F /dev/null -i key -o IdentityAgent=none -o BatchMode=yes -o LogLevel=error \
		-o UserKnownHostsFile=/dev/null -o StrictHostKeyChecking=no -o KexAlgorithms=curve25519-sha256 %s -p %d lab@127.0.0.1`, options, sshPort)
}

func startPostgres(on *member) {
	initdb, err := exec.LookPath("initdb")
	if debian, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb"); len(debian) > 0 {
		initdb, err = debian[0], nil
	}
	must(err)
	// On a busy machine, this takes longer than a server may need to listen.
	if err := on.command("postgres", fmt.Sprintf("exec %s %s -D data -A trust --no-sync --no-locale >&2", asUser, initdb)).Run(); err != nil {
		must(fmt.Errorf("initdb: %w; see postgres.err", err))
	}
	on.background("postgres", fmt.Sprintf(`exec %s %s/postgres -D data -h 127.0.0.1 -p %d -k "" -F -c dynamic_shared_memory_type=mmap`,
		asUser, filepath.Dir(initdb), postgresPort))
	ready := fmt.Sprintf("%s/pg_isready -q -h 127.0.0.1 -p %d -U lab -d postgres", filepath.Dir(initdb), postgresPort)
	on.awaitListener("postgres", postgresPort)
	if !eventually(func() bool { return on.command("postgres", ready).Run() == nil }) {
		must(errors.New("postgres does not start; see postgres.err"))
	}
}

// psql starts a session in which each query returns its number. Without a terminal, psql exits when it
// loses the connection.
func psql(from *member) *dialogue {
	return startDialogue(from, "psql", "select %d;\n", fmt.Sprintf("exec psql -XAtq -h 127.0.0.1 -p %d -U lab postgres", postgresPort))
}

// A dialogue is a client that gets a numbered line four times a second, whatever the network does, and must
// print each number once and in order.
type dialogue struct {
	name           string
	sent, answered atomic.Int64
	failure        atomic.Pointer[error]
}

func startDialogue(from *member, name, line, script string) *dialogue {
	cmd := from.command(name, script)
	in, err := cmd.StdinPipe()
	must(err)
	out, err := cmd.StdoutPipe()
	must(err)
	must(cmd.Start())
	d := &dialogue{name: name}
	go func() { // returns when the client exits, like the next one
		for range time.Tick(250 * time.Millisecond) {
			if _, err := fmt.Fprintf(in, line, d.sent.Add(1)); err != nil {
				return
			}
		}
	}()
	go func() {
		err := d.read(out)
		d.failure.Store(&err)
	}()
	return d
}

func (d *dialogue) read(out io.Reader) error {
	for lines := bufio.NewScanner(out); lines.Scan(); d.answered.Add(1) {
		if want := strconv.FormatInt(d.answered.Load()+1, 10); lines.Text() != want {
			return fmt.Errorf("has printed %q, want %s", lines.Text(), want)
		}
	}
	log, err := os.ReadFile(d.name + ".err")
	must(err)
	return fmt.Errorf("has exited: %s", log)
}

// await waits for the answer to the next line.
func (d *dialogue) await() error {
	next := d.sent.Load() + 1
	eventually(func() bool { return d.answered.Load() >= next || d.failure.Load() != nil })
	if err := d.failure.Load(); err != nil {
		return fmt.Errorf("%s %w", d.name, *err)
	}
	if n := d.answered.Load(); n < next {
		return fmt.Errorf("%s has answered %d of %d lines after %v", d.name, n, next, patience)
	}
	return nil
}
