//go:build linux

package faults

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A fault is something that goes wrong during a transfer.
type fault struct {
	name   string
	inject func(*round) error
	place  place
	// needsFile makes the standard output of the command a file.
	needsFile bool
	// needsHugeData leaves more data after the fault than buffers can hold.
	needsHugeData bool
	// hitsReceiver is true if it stops a process at node b.
	hitsReceiver bool
}

// A place says where the trigger has to count, so that the fault can still have an effect.
type place int

const (
	anywhere place = iota
	atSender
	atReceiver
)

var noFault = fault{name: "no fault"}

// processFaults can happen to every transfer.
var processFaults = slices.Concat(
	signals("command", false, func(r *round) *process { return r.command }),
	signals("node a", false, func(r *round) *process { return r.a }),
	signals("node b", true, func(r *round) *process { return r.b }),
	signals("offer", true, func(r *round) *process { return r.offer }),
	[]fault{nodeHangs},
)

// nodeHangs is like a power failure: at first, no system closes the connections, and buffers accept more data.
var nodeHangs = fault{name: "node b hangs and is killed", hitsReceiver: true, inject: func(r *round) error {
	b := r.b
	b.signal(syscall.SIGSTOP, 0)
	var stopped unix.Siginfo // the signal takes a moment to reach all threads
	err := unix.Waitid(unix.P_PID, b.cmd.Process.Pid, &stopped, unix.WSTOPPED|unix.WNOWAIT, nil)
	r.loops.Go(func() {
		time.Sleep(time.Second)
		_ = b.cmd.Process.Kill() // fails if the round has killed it
	})
	return err
}}

func signals(name string, atB bool, victim func(*round) *process) []fault {
	return []fault{
		{name: name + " is killed", hitsReceiver: atB, inject: func(r *round) error {
			victim(r).kill()
			return nil
		}},
		// A node lets transfers finish for six seconds. Half of them continue at once, and the others stall for
		// longer than that.
		{name: name + " gets SIGTERM", hitsReceiver: atB, inject: func(r *round) error {
			victim(r).signal(syscall.SIGTERM, time.Duration(r.rand.IntN(2))*8*time.Second)
			return nil
		}},
	}
}

// restartFaults let a copy resume.
var restartFaults = []fault{
	{name: "node a restarts", inject: func(r *round) error {
		r.a.kill()
		return r.startServers()
	}},
	{name: "node b restarts", inject: func(r *round) error {
		r.b.kill()
		return r.startServers()
	}},
}

func isRestart(f fault) bool {
	return slices.ContainsFunc(restartFaults, func(restart fault) bool { return restart.name == f.name })
}

// ballast is the file that fills the disk.
const ballast = "ballast"

var diskFull = fault{name: "disk is full", place: atSender, needsFile: true, inject: func(r *round) error {
	err := os.WriteFile(filepath.Join(r.disk, ballast), r.data(hugeSize), 0o600)
	if errors.Is(err, syscall.ENOSPC) {
		return nil
	}
	return errors.Join(errors.New("the disk is not full"), err)
}}

var diskFaults = []fault{
	diskFull,
	{name: "writes fail", place: atSender, needsFile: true, inject: func(r *round) error {
		if r.toB {
			return r.b.limitFiles(0)
		}
		return r.command.limitFiles(0)
	}},
}

var inputFaults = []fault{
	{name: "input fails", place: atSender, inject: func(r *round) error { return r.input.ours.Close() }},
}

var outputFaults = append([]fault{
	{name: "output is closed", inject: func(r *round) error { return r.output.ours.CloseRead() }},
}, diskFaults...)

var fileFaults = []fault{
	changeSource("source is overwritten", func(r *round, f *file) ([]byte, error) { return f.overwrite(r.data(len(f.current()))) }),
	changeSource("source is overwritten and keeps its time", func(r *round, f *file) ([]byte, error) {
		data, err := f.overwrite(r.data(len(f.current())))
		return data, errors.Join(err, os.Chtimes(f.source, sourceTime, sourceTime))
	}),
	changeSource("source grows", func(r *round, f *file) ([]byte, error) {
		return f.overwrite(slices.Concat(f.current(), r.data(minSize)))
	}),
	changeSource("source shrinks", func(_ *round, f *file) ([]byte, error) {
		half := len(f.current()) / 2
		return f.current()[:half], os.Truncate(f.source, int64(half))
	}),
	changeSource("source is replaced", func(r *round, f *file) ([]byte, error) {
		data := r.data(len(f.current()))
		return data, errors.Join(os.WriteFile(r.path("new"), data, 0o600), os.Rename(r.path("new"), f.source))
	}),
	{name: "partial files are removed", inject: func(r *round) error { return r.files.removePartial(r) }},
}

// changeSource returns a fault that changes all files, because it is unknown which one is being read. change
// returns the new contents.
func changeSource(name string, change func(*round, *file) ([]byte, error)) fault {
	return fault{name: name, inject: func(r *round) error {
		for _, f := range r.files.all {
			data, err := change(r, f)
			if err != nil {
				return err
			}
			f.versions = append(f.versions, data)
		}
		return nil
	}}
}

var (
	clientResets  = fault{name: "client resets", inject: func(r *round) error { return r.client.reset() }}
	serviceResets = fault{name: "service resets", inject: func(r *round) error { return r.service.reset() }}
	// TCP does not tell a sender that its last bytes have arrived after a normal close. So this fault can only be
	// noticed if the sender has more to write.
	serviceCloses = fault{
		name: "service closes early", place: atReceiver, needsHugeData: true,
		inject: func(r *round) error { return r.service.conn.Close() },
	}
)

var programKilled = fault{name: "program is killed", hitsReceiver: true, inject: func(r *round) error {
	return syscall.Kill(r.program, syscall.SIGKILL) // it waits for the test, so the id is still its own
}}
