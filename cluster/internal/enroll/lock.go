package enroll

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"kith/cluster/internal/filelock"
	"kith/internal/atomicfile"
	"kith/internal/deadline"
)

// A Lock shows other processes that an identity is in use. It covers the key and the state file, because two
// configurations may have only one of them in common.
//
// A node that is stopping also locks its certificate. Unlike a note in a file, that works on a read-only disk, and
// does not survive a crash.
type Lock struct {
	files    []*filelock.File
	stopping *filelock.Flag
}

// openLock returns the lock without taking it. It leaves out what cannot be locked, since a node also runs without a
// writable disk. The files *.lock stay: removing one would let two processes lock different files.
func (f Files) openLock() (l Lock) {
	l.stopping = &filelock.Flag{Path: f.Cert}
	if f.Key != "" {
		file, err := openLockFile(f.defaultState())
		if err != nil { // the directory is read-only, so no join replaces the key
			file, err = filelock.Open(f.Key)
		}
		if err == nil {
			l.files = append(l.files, file)
		}
	}
	if f.State != "" && !isSameFile(f.State+lockSuffix, f.defaultState()+lockSuffix) {
		if file, err := openLockFile(f.State); err == nil {
			l.files = append(l.files, file)
		}
	}
	return l
}

const lockSuffix = ".lock"

func (f Files) defaultState() string { return f.Key + ".state" }

func openLockFile(state string) (*filelock.File, error) {
	path := state + lockSuffix
	if !exists(path) {
		if err := atomicfile.Create(path, nil, 0o600); err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, err
		}
	}
	return filelock.Open(path)
}

func isSameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// TryLock takes the lock, unless the identity is in use. The identity need not exist yet.
func (f Files) TryLock() (Lock, bool) {
	for _, path := range []string{f.Key, f.State} {
		_ = atomicfile.MkdirAll(filepath.Dir(path), 0o700) // Writable reports a directory that the join needs
	}
	l := f.openLock()
	for i, file := range l.files {
		// A script may guard the node with flock(1) on STATE.lock. Only the lock of a node can be shared.
		if !file.TryFirst() && (i == 0 || file.Share()) {
			l.Close()
			return Lock{}, false
		}
	}
	return l, true
}

const stopPoll = 100 * time.Millisecond

// awaitLock is like TryLock, but waits for a stopping node until giveUp.
func (f Files) awaitLock(ctx context.Context, giveUp time.Time) (Lock, bool, error) {
	if l, ok := f.TryLock(); ok {
		return l, true, nil
	}
	for stopping := filelock.IsRaised(f.Cert); stopping && time.Now().Before(giveUp); {
		stopping = filelock.IsRaised(f.Cert)
		// The last pause lets the process close its dashboard and its forwards, which outlast the node.
		if !deadline.Sleep(ctx, stopPoll) {
			return Lock{}, false, ctx.Err()
		}
	}
	l, ok := f.TryLock()
	return l, ok, nil
}

// ShareLock takes the lock even if the identity is in use, so that it stays locked when the older process exits.
func (f Files) ShareLock() Lock {
	l := f.openLock()
	for _, file := range l.files {
		file.Share()
	}
	return l
}

// MarkStopping makes a successor wait for Close.
func (l Lock) MarkStopping() {
	if l.stopping != nil {
		l.stopping.Raise()
	}
}

// Reserve keeps the lock for the next TryLock or ShareLock in this process, and makes l zero.
func (l *Lock) Reserve() *filelock.Reservation {
	files := l.files
	*l = Lock{}
	return filelock.Reserve(files)
}

// Close releases the lock, which may be zero.
func (l Lock) Close() {
	for _, file := range l.files {
		file.Close()
	}
	if l.stopping != nil {
		l.stopping.Close()
	}
}
