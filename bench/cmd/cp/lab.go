//go:build linux

package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"kith/bench/load"
	"kith/internal/netlab"
)

// A lab has node a with the directory here, and on a far machine node b and sshd with the directory there. It
// runs in a sandbox, so its processes exit with this one.
type lab struct {
	dir   string
	nodes map[string]*os.Process
}

// onFar is the prefix of a command that runs on the far machine.
const onFar = "ip netns exec " + netlab.Far + " "

func newLab(ctx context.Context, dir string) (*lab, error) {
	if err := netlab.Enter(dir); err != nil {
		return nil, err
	}
	if err := syscall.Mount("proc", "/proc", "proc", 0, ""); err != nil { // peakMemory needs the process IDs of the sandbox
		return nil, fmt.Errorf("mount /proc: %w", err)
	}
	if _, err := netlab.AddFarMachine(roundTrip); err != nil {
		return nil, err
	}
	l := &lab{dir: dir, nodes: map[string]*os.Process{}}
	_, err := l.shell(ctx, "mkdir here there")
	return l, err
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

func (l *lab) startKith(ctx context.Context) error {
	if _, err := l.shell(ctx, "kith certs ca --dir pki && kith certs node a b --dir pki"); err != nil {
		return err
	}
	const addrA, addrB = netlab.NearHost + ":24080", netlab.FarHost + ":24080"
	for _, n := range []struct{ name, prefix, addr, more string }{
		{"b", onFar, addrB, `"serve": [{"port": 21, "files": "there", "write": true}]`},
		{"a", "", addrA, `"seed_host": "` + addrB + `"`},
	} {
		config := fmt.Sprintf(`{"ca_cert_file": "pki/ca.pem", "cert_file": "pki/%s.crt", "key_file": "pki/%[1]s.key", "local_host": %q, %s}`,
			n.name, n.addr, n.more)
		err := os.WriteFile(filepath.Join(l.dir, n.name+".json"), []byte(config), 0o600)
		if err != nil {
			return err
		}
		l.nodes[n.name], err = l.start(ctx, n.prefix+`kith up -c "$1.json"`, n.name)
		if err != nil {
			return err
		}
	}
	time.Sleep(2 * time.Second) // commands wait for a node that has just started
	return l.await(ctx, "kith cp b:")
}

func (l *lab) startSSH(ctx context.Context) error {
	if err := load.ConfigureSSH(l.dir, netlab.FarHost); err != nil {
		return err
	}
	if err := os.Mkdir("/run/sshd", 0o755); err != nil {
		return err
	}
	if _, err := l.start(ctx, onFar+`"$(command -v sshd)" -D -e -f sshd_config`); err != nil {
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
