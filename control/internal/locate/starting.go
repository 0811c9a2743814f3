package locate

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"kith/control/internal/admin"
)

// A process that starts a node or a service announces it with a socket in Dir()/starting, at which it
// accepts no connections. A command that runs at the same time, as in a block that was pasted into a
// shell, connects to the socket and so learns when the process is ready or has exited.

// maxStart limits how long others wait for a process.
const maxStart = 5 * time.Second

// What a process starts.
const (
	StartNode    = "node"
	StartService = "service"
)

// AnnounceStart makes AwaitStart of other commands wait until ready is called, but at most for
// maxStart. ready may be called more than once.
func AnnounceStart(what string) (ready func()) {
	path := PathIn(startingDir(), fmt.Sprintf("%s-%d", what, os.Getpid()))
	if makeDir(filepath.Join(Dir(), "x")) != nil || makeDir(path) != nil {
		return func() {} // then others do not wait
	}
	s, err := listenAt(path, "")
	if err != nil {
		return func() {}
	}
	ready = sync.OnceFunc(func() { s.close() })
	time.AfterFunc(maxStart, ready)
	return ready
}

func startingDir() string { return filepath.Join(Dir(), "starting") }

// AwaitStart waits until the processes that are starting one of these things are ready, and reports
// whether there were any.
func AwaitStart(ctx context.Context, what ...string) bool {
	if checkPrivate(Dir()) != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, maxStart)
	defer cancel()
	entries, _ := os.ReadDir(startingDir()) // if it does not exist, no process is starting
	found := false
	for _, e := range entries {
		for _, w := range what {
			if strings.HasPrefix(e.Name(), w+"-") && awaitEnd(ctx, filepath.Join(startingDir(), e.Name())) {
				found = true
			}
		}
	}
	return found
}

// awaitEnd waits until the process closes the socket at path. It returns false if the process has
// exited before, and then removes the file.
func awaitEnd(ctx context.Context, path string) bool {
	conn, err := admin.Dial(ctx, path)
	if admin.IsRefused(err) {
		os.Remove(path)
	}
	if err != nil {
		return false
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	defer conn.Close()
	_, _ = conn.Read(make([]byte, 1)) // returns an error when the other side closes
	return true
}
