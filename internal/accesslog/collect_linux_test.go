package accesslog

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/tier"
)

// drain returns what a pipe or a socket holds.
func drain(t *testing.T, fd int) (all []byte) {
	must(t, syscall.SetNonblock(fd, true))
	for b := make([]byte, 4096); ; {
		n, _ := syscall.Read(fd, b)
		if n <= 0 {
			return all
		}
		all = append(all, b[:n]...)
	}
}

func wantAccountedFor(t *testing.T, lines []byte, want uint64) {
	t.Helper()
	var got uint64
	damaged, err := scan(lines, func(e Entry) error {
		got += max(e.Count, 1)
		return nil
	})
	if got != want || damaged != 0 || err != nil {
		t.Errorf("%d entries are written or lost, want %d; %d damaged lines, %v", got, want, damaged, err)
	}
}

func wantFlush(t *testing.T, l *Log, want error) {
	t.Helper()
	if err := l.Flush(t.Context()); !errors.Is(err, want) {
		t.Fatalf("Flush = %v, want %v", err, want)
	}
}

func TestStream_StandardOutput(t *testing.T) {
	var pipe [2]int
	must(t, syscall.Pipe(pipe[:]))
	socket, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	must(t, err)
	for name, ends := range map[string][2]int{"pipe": pipe, "socket": socket} {
		t.Run(name, func(t *testing.T) {
			original := os.Stdout
			defer func() { os.Stdout = original }()
			os.Stdout = os.NewFile(uintptr(ends[1]), name)
			defer os.Stdout.Close()
			synctest.Test(t, func(t *testing.T) { stallAndExit(t, ends[0]) })
		})
	}
}

func stallAndExit(t *testing.T, reader int) {
	l := start(t, "/dev/stdout", nil)
	for range 100 {
		l.Record(Entry{Event: List, Path: strings.Repeat("<", maxPath)}) // longer than one write
	}
	wantFlush(t, l, errStalled)
	got := drain(t, reader)
	time.Sleep(2 * retryInterval)
	must(t, l.Err())
	wantAccountedFor(t, append(got, drain(t, reader)...), 100)

	for range maxQueue {
		l.Record(Entry{Event: Accepted})
	}
	wantFlush(t, l, errStalled)
	_, err := os.Stdout.Write(make([]byte, 16<<10)) // blocks unless room is left for the node's own log
	must(t, err)

	drain(t, reader)
	must(t, syscall.Close(reader))
	l.Record(Entry{Event: Closed}) // the log may already have written the rest
	wantFlush(t, l, errNoReader)
}

func TestStream_NamedPipe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "pipe")
		must(t, syscall.Mkfifo(path, 0o600))
		l := start(t, path, nil)
		for _, replace := range []bool{false, false, true} {
			if replace {
				must(t, os.Remove(path))
				wantFlush(t, l, nil)
				l.Record(Entry{Event: Accepted})
				wantFlush(t, l, fs.ErrNotExist)
				must(t, syscall.Mkfifo(path, 0o600))
			} else {
				l.Record(Entry{Event: Accepted})
			}
			wantFlush(t, l, errNoReader)
			reader, err := syscall.Open(path, syscall.O_RDONLY|syscall.O_NONBLOCK, 0)
			must(t, err)
			l.Record(Entry{Event: Closed})
			wantFlush(t, l, nil)
			wantAccountedFor(t, drain(t, reader), 2)
			must(t, syscall.Close(reader))
		}
	})
}

// sharedFile returns a log that a group can read.
func sharedFile(t *testing.T, dir string, user, group int) *file {
	f := &file{path: filepath.Join(dir, "access.log"), maxSize: 2000}
	must(t, f.write(nil))
	must(t, os.Chown(f.path, user, group))
	must(t, os.Chmod(f.path, 0o640))
	return f
}

func wantShared(t *testing.T, f *file, group, entries int) {
	t.Helper()
	var stat syscall.Stat_t
	must(t, syscall.Stat(f.path, &stat))
	if stat.Mode&0o777 != 0o640 || int(stat.Gid) != group || stat.Size >= int64(f.maxSize) {
		t.Errorf("the file has mode %o, group %d and %d bytes, want a rotated one with 640 and %d", stat.Mode, stat.Gid, stat.Size, group)
	}
	if all, _ := readAll(t, f.path); len(all) != entries {
		t.Errorf("the log has %d entries, want %d", len(all), entries)
	}
}

func TestRotate_KeepsMode(t *testing.T) {
	f := sharedFile(t, t.TempDir(), os.Getuid(), os.Getgid())
	must(t, f.write(accepted(50)))
	wantShared(t, f, os.Getgid(), 50)
}

func TestRotate_KeepsGroup(t *testing.T) {
	tier.Integration(t)
	if os.Getuid() != 0 {
		t.Skip("SKIP groups: not root")
	}
	const nobody, collectors = 65534, 4242
	for _, writer := range []int{0, nobody} { // only root can give a file to a group of which it is no member
		t.Chdir(t.TempDir())
		must(t, os.Chown(".", nobody, -1))
		f := sharedFile(t, ".", nobody, collectors)
		result := make(chan error)
		go func() {
			runtime.LockOSThread() // the thread exits with the goroutine
			result <- errors.Join(syscall.Setfsuid(writer), f.write(accepted(50)))
		}()
		must(t, <-result)
		wantShared(t, f, collectors, 50)
	}
}

// The test runs the recipe in docs/ACCESS-LOG.md, on days with more entries than the node would keep by itself.
func TestRotate_Logrotate(t *testing.T) {
	tier.Integration(t)
	if _, err := exec.LookPath("logrotate"); err != nil || os.Getuid() != 0 {
		t.Skip("SKIP logrotate: no tool, or not root")
	}
	manual, err := os.ReadFile("../../docs/ACCESS-LOG.md")
	must(t, err)
	_, recipe, _ := strings.Cut(string(manual), "# /etc/logrotate.d/kith\n")
	recipe, _, _ = strings.Cut(recipe, "```")
	dir := t.TempDir()
	t.Chdir(dir)
	must(t, os.WriteFile("recipe", []byte(strings.ReplaceAll(recipe, "/var/log/kith", dir)), 0o600))

	f := sharedFile(t, dir, 65534, 4)
	for _, entries := range []int{10, 100, 100, 100} {
		must(t, f.write(accepted(entries)))
		if out, err := exec.Command("logrotate", "--force", "--state", "state", "recipe").CombinedOutput(); err != nil || len(out) > 0 {
			t.Fatalf("logrotate: %v\n%s", err, out)
		}
		wantShared(t, f, 4, entries)
	}
	archived := 0
	for _, path := range Archives(f.path) {
		all, _ := readAll(t, path)
		archived += len(all)
	}
	if archived != 210 {
		t.Errorf("the archives have %d entries, want the 210 of the first three days", archived)
	}
}
