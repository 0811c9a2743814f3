package cli

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"kith/internal/deadline"
)

// awaitHandlers returns when the runtime has handled each signal that has stopped another process of this process
// group. It reports false if the system does not show that, for example without /proc.
//
// Such a signal can be in three places, and moves only forward:
//
//  1. The kernel is still going through the group. It holds its lock on the list of tasks meanwhile.
//  2. It is pending for the process.
//  3. A thread has taken it, but has not finished the handler.
func awaitHandlers(ctx context.Context) bool {
	_ = syscall.Setpgid(math.MaxInt32, 0) // waits for that lock, and then fails, because there is no such process
	const stopping = 1<<(syscall.SIGHUP-1) | 1<<(syscall.SIGINT-1) | 1<<(syscall.SIGQUIT-1) | 1<<(syscall.SIGTERM-1)
	if awaitTask(ctx, "/proc/self", func(t taskState) bool { return t.processPending&stopping == 0 }) != nil {
		return false
	}
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		return false
	}
	for _, thread := range threads {
		if err := awaitThread(ctx, thread.Name()); err != nil && !hasExited(err) {
			return false
		}
	}
	return true
}

func hasExited(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH)
}

// awaitThread returns when a thread has been outside a signal handler. The runtime's handler never sleeps, and blocks
// all signals, so the proof is that the thread sleeps or takes another signal. The runtime ignores a SIGURG.
func awaitThread(ctx context.Context, name string) error {
	id, err := strconv.Atoi(name)
	if err != nil {
		return err
	}
	sent := false
	return awaitTask(ctx, "/proc/self/task/"+name, func(t taskState) bool {
		switch {
		case t.sleeps:
			return true
		case sent:
			return t.threadPending&(1<<(syscall.SIGURG-1)) == 0
		}
		// This fails if the thread has exited, or /proc has the ids of another namespace. It will sleep sooner or later.
		sent = syscall.Tgkill(os.Getpid(), id, syscall.SIGURG) == nil
		return false
	})
}

// taskPoll is short, because each command that reads a pipe waits for it a few times.
const taskPoll = 50 * time.Microsecond

// awaitTask reads the state of a process or a thread until it is the wanted one.
func awaitTask(ctx context.Context, dir string, wanted func(taskState) bool) error {
	for attempt := 0; ; attempt++ {
		status, err := os.ReadFile(dir + "/status")
		if err != nil {
			return err
		}
		t, err := parseTaskState(string(status))
		if err != nil || wanted(t) {
			return err
		}
		if attempt > 0 && !deadline.Sleep(ctx, taskPoll) { // the calling thread has its signal at once
			return ctx.Err()
		}
	}
}

// A taskState is a part of proc_pid_status(5). Bit n of a mask stands for signal n+1.
type taskState struct {
	sleeps                        bool
	threadPending, processPending uint32
}

func parseTaskState(status string) (t taskState, err error) {
	field := func(name string) string {
		_, rest, _ := strings.Cut(status, "\n"+name+":\t")
		value, _, _ := strings.Cut(rest, "\n")
		return value
	}
	mask := func(name string) uint32 {
		digits := field(name)
		bits, invalid := strconv.ParseUint(digits[max(0, len(digits)-8):], 16, 32)
		err = errors.Join(err, invalid)
		return uint32(bits)
	}
	t = taskState{strings.HasPrefix(field("State"), "S"), mask("SigPnd"), mask("ShdPnd")}
	return t, err
}
