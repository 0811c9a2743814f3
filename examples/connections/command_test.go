package connections

import (
	"crypto/sha256"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"kith/internal/proctest"
)

// reserveAddr returns a loopback address for a server that cannot listen on port 0.
func reserveAddr(t *testing.T) *net.TCPAddr {
	t.Helper()
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(proctest.Address(t)))
}

// startServer starts a server and returns when it accepts connections. It ends with the test.
func (l *lab) startServer(server *exec.Cmd, address net.Addr) {
	l.t.Helper()
	l.start(server)
	err := l.await(func() bool {
		conn, err := net.Dial("tcp", address.String())
		return err == nil && conn.Close() == nil
	})
	if err != nil {
		l.t.Fatalf("wait for %s: %v", server.Path, err)
	}
}

// A real sshd that listens on loopback only can be used from another member.
func TestSSH(t *testing.T) {
	t.Parallel()
	sshd := "/usr/sbin/sshd" // it must be started with its whole path
	if _, err := os.Stat(sshd); err != nil {
		t.Skip("SKIP ssh: no tool")
	}
	l := newLab(t)
	for _, name := range []string{"host", "user"} {
		if out, err := exec.Command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", l.path(name)).CombinedOutput(); err != nil {
			t.Fatalf("ssh-keygen: %v\n%s", err, out)
		}
	}
	if err := os.MkdirAll("/run/sshd", 0o755); err != nil && os.Getuid() == 0 { // sshd needs it as root
		t.Fatal(err)
	}
	address := reserveAddr(t)
	l.startServer(exec.Command(sshd, "-D", "-e", "-f", os.DevNull, "-h", l.path("host"), "-p", strconv.Itoa(address.Port),
		"-o", "ListenAddress=127.0.0.1", "-o", "PidFile=none", "-o", "UsePAM=no", "-o", "StrictModes=no",
		"-o", "AuthorizedKeysFile="+l.path("user.pub")), address)
	l.up("a")
	l.up("b")
	l.expose("b", 22, address)
	// The remote command answers after the end of its input, and more than fits into the buffers.
	const size = 3_000_000
	ssh := exec.CommandContext(l.context(), "ssh", "-F", "none", "-i", l.path("user"), "-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null",
		"-o", fmt.Sprintf("ProxyCommand=%s --node %s connect %%h 22", proctest.Kith(t), l.socket("a")), "b", "wc -c; head -c "+strconv.Itoa(size)+" /dev/zero")
	ssh.Stdin = io.LimitReader(zeros{}, size)
	var problems strings.Builder
	ssh.Stderr = &problems
	out, err := ssh.Output()
	if want := fmt.Sprintln(size); err != nil || !strings.HasPrefix(string(out), want) || len(out) != len(want)+size {
		t.Errorf("ssh printed %d bytes, %v\n%s", len(out), err, problems.String())
	}
}

type zeros struct{}

func (zeros) Read(b []byte) (int, error) { clear(b); return len(b), nil }

// A file of 2 GB needs less than 60 MB of memory at both members and in the command.
func TestCopy_LargeFile(t *testing.T) {
	t.Parallel()
	const (
		size = 2_000_000_000
		most = 60_000 // kB
	)
	l := newLab(t)
	a, b := l.up("a"), l.up("b")
	folder, to := l.path("share"), l.path("copy")
	if err := os.Mkdir(folder, 0o777); err != nil {
		t.Fatal(err)
	}
	original := filepath.Join(folder, "large")
	if err := os.WriteFile(original, []byte("begin"), 0o666); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(original, size); err != nil { // the rest needs no space on the disk
		t.Fatal(err)
	}
	l.run("Ctrl-C stops it", "--node", l.socket("b"), "expose", "--files", folder)
	cp := exec.CommandContext(l.ctx, proctest.Kith(t), "--node", l.socket("a"), "cp", "b:large", to)
	cp.Stderr = os.Stderr
	if err := cp.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cp.Wait() }()
	for memory := 0; ; {
		select {
		case err := <-ended:
			if err != nil {
				t.Fatal(err)
			}
			for name, kB := range map[string]int{"kith cp": memory, "a": peak(a), "b": peak(b)} {
				if t.Logf("%s has used %d kB", name, kB); kB > most || kB == 0 {
					t.Errorf("%s has used %d kB, want at most %d", name, kB, most)
				}
			}
			if hash(t, to) != hash(t, original) {
				t.Error("the copy is different")
			}
			return
		case <-time.After(50 * time.Millisecond):
			memory = max(memory, peak(cp))
		}
	}
}

// peak returns the largest amount of memory that a running process has used, in kB.
func peak(cmd *exec.Cmd) int {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", cmd.Process.Pid))
	_, after, _ := strings.Cut(string(status), "VmHWM:")
	fields := strings.Fields(after)
	if len(fields) == 0 {
		return 0 // it has ended
	}
	kB, _ := strconv.Atoi(fields[0])
	return kB
}

func hash(t *testing.T, path string) string {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, f); err != nil {
		t.Fatal(err)
	}
	return string(sum.Sum(nil))
}
