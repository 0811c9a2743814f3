package p2pnat

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"kith/internal/proctest"
	"kith/internal/tier"
	"kith/test/internal/fixture"
)

var uploadMiB = flag.Int("upload", 64, "the size of the upload with pipeline, in MiB")

// maxAhead covers the windows of a connection, and the buffers of both streams.
const maxAhead = 32 << 20

// An upload with pipeline has backpressure, so its memory does not depend on its size.
func TestUpload(t *testing.T) {
	tier.Integration(t)
	root := fixture.Programs(t)
	for name, command := range findRuntimes(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := filepath.Join(root, name)
			fixture.Certificates(t, dir, "a", "b")
			var stderr strings.Builder
			cmd := exec.Command(command[0], command[1:]...)
			cmd.Args = append(cmd.Args, "../upload.js", strconv.Itoa(*uploadMiB))
			cmd.Dir, cmd.Stderr, cmd.WaitDelay = dir, &stderr, time.Minute
			cmd.Env = append(os.Environ(), "KITH_BINARY="+proctest.Kith(t), "XDG_RUNTIME_DIR="+dir, "TMPDIR="+proctest.SocketDir(t))
			stdout, err := cmd.StdoutPipe()
			check(t, err)
			check(t, cmd.Start())
			var received, ahead int
			if _, err := fmt.Fscan(stdout, &received, &ahead); err == nil {
				t.Logf("the source was %d KiB ahead; the peak memory of the processes: %s", ahead>>10, peaks(t, &process{cmd: cmd}))
				check(t, cmd.Process.Signal(syscall.SIGTERM))
			}
			if err := cmd.Wait(); err != nil || received != *uploadMiB<<20 || ahead > maxAhead {
				t.Errorf("%d bytes have arrived, the source was %d ahead, and the program has ended with %v:\n%s", received, ahead, err, &stderr)
			}
		})
	}
}

func peaks(t *testing.T, p *process) (all []string) {
	for _, pid := range p.family() {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		check(t, err)
		_, rest, _ := strings.Cut(string(status), "VmHWM:")
		peak, _, _ := strings.Cut(rest, "\n")
		all = append(all, strings.TrimSpace(peak))
	}
	return all
}
