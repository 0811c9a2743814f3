//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"kith/bench/conns"
)

// A lab has node a with the directory here, and node b and sshd with the directory there. Every connection
// between the two sides is delayed.
type lab struct {
	dir   string
	nodes map[string]*os.Process
	stops []func()
}

func newLab(ctx context.Context) (*lab, error) {
	dir, err := os.MkdirTemp("", "cp")
	if err != nil {
		return nil, err
	}
	l := &lab{dir: dir, nodes: map[string]*os.Process{}}
	build := exec.CommandContext(ctx, "go", "-C", "..", "build", "-o", dir+"/bin/", "./cmd/kith")
	build.Stderr = os.Stderr
	if err = build.Run(); err == nil {
		_, err = l.shell(ctx, "mkdir here there")
	}
	if err != nil {
		return nil, errors.Join(err, l.close())
	}
	return l, nil
}

func (l *lab) close() error {
	for _, stop := range l.stops {
		stop()
	}
	return os.RemoveAll(l.dir)
}

func (l *lab) command(ctx context.Context, script string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "bash", append([]string{"-o", "pipefail", "-c", script, "bash"}, args...)...)
	cmd.Dir = l.dir
	cmd.Env = append(cmd.Environ(), "PATH="+l.dir+"/bin:"+os.Getenv("PATH")+":/usr/sbin", "XDG_RUNTIME_DIR="+l.dir, "KITH_NODE=a")
	return cmd
}

func (l *lab) shell(ctx context.Context, script string, args ...string) (*os.ProcessState, error) {
	cmd := l.command(ctx, script, args...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%s: %w: %s", script, err, bytes.TrimSpace(out))
	}
	return cmd.ProcessState, nil
}

func (l *lab) start(ctx context.Context, script string, args ...string) (*os.Process, error) {
	cmd := l.command(ctx, "exec "+script, args...)
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	l.stops = append(l.stops, func() {
		_ = cmd.Process.Kill() // it may have exited, and has said why
		_ = cmd.Wait()
	})
	return cmd.Process, nil
}

// await repeats a script until it succeeds, and checks that it then takes at least a round trip.
func (l *lab) await(ctx context.Context, script string) error {
	for first := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		began := time.Now()
		_, err := l.shell(ctx, script)
		if err == nil && time.Since(began) < roundTrip {
			return fmt.Errorf("%s: the connection bypasses the delay", script)
		}
		if err == nil || ctx.Err() != nil || time.Since(first) > time.Minute {
			return err
		}
	}
}

// link returns a free address to listen on, and one that leads there with the delay.
func (l *lab) link() (listen, dial string, err error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", "", err
	}
	defer ln.Close()
	dial, stop, err := conns.SlowLine(ln.Addr().String(), roundTrip/2)
	if err == nil {
		l.stops = append(l.stops, stop)
	}
	return ln.Addr().String(), dial, err
}

func (l *lab) startKith(ctx context.Context) error {
	if _, err := l.shell(ctx, "kith certs ca --dir pki && kith certs node a b --dir pki"); err != nil {
		return err
	}
	seed := ""
	for _, name := range []string{"b", "a"} {
		listen, dial, err := l.link()
		if err != nil {
			return err
		}
		more := fmt.Sprintf(`"seed_host": %q`, seed)
		if name == "b" {
			seed, more = dial, `"serve": [{"port": 21, "files": "there", "write": true}]`
		}
		config := fmt.Sprintf(`{"ca_cert_file": "pki/ca.pem", "cert_file": "pki/%s.crt", "key_file": "pki/%[1]s.key", "local_host": %q, "advertise": [%q], %s}`,
			name, listen, dial, more)
		if err := os.WriteFile(filepath.Join(l.dir, name+".json"), []byte(config), 0o600); err != nil {
			return err
		}
		if l.nodes[name], err = l.start(ctx, `kith up -c "$1.json"`, name); err != nil {
			return err
		}
	}
	time.Sleep(2 * time.Second) // commands wait for a node that has just started
	return l.await(ctx, "kith cp b:")
}

func (l *lab) startSSH(ctx context.Context) error {
	listen, dial, err := l.link()
	if err != nil {
		return err
	}
	_, port, _ := strings.Cut(dial, ":")
	for name, text := range map[string]string{
		"sshd_config": fmt.Sprintf("ListenAddress %s\nHostKey %s/key\nAuthorizedKeysFile %[2]s/key.pub\nPidFile none\nStrictModes no\n"+
			"AuthenticationMethods publickey\nLogLevel ERROR\n", listen, l.dir),
		"ssh_config": fmt.Sprintf("HostName 127.0.0.1\nPort %s\nIdentityFile key\nUserKnownHostsFile known_hosts\nStrictHostKeyChecking accept-new\n"+
			"BatchMode yes\n", port),
	} {
		if err := os.WriteFile(filepath.Join(l.dir, name), []byte(text), 0o600); err != nil {
			return err
		}
	}
	if _, err := l.shell(ctx, `ssh-keygen -q -t ed25519 -N "" -f key && { [ "$UID" != 0 ] || mkdir -p /run/sshd; }`); err != nil {
		return err
	}
	if _, err := l.start(ctx, `"$(command -v sshd)" -D -e -f sshd_config`); err != nil {
		return err
	}
	return l.await(ctx, "ssh -F ssh_config b true")
}

func peakMemory(p *os.Process) (int64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Pid))
	if err != nil {
		return 0, err
	}
	var kB int64
	_, line, _ := strings.Cut(string(status), "VmHWM:")
	_, err = fmt.Sscan(line, &kB)
	return kB << 10, err
}
