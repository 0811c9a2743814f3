package locate

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/internal/atomicfile"
	"kith/internal/deadline"
	"kith/internal/fallback"
	"kith/internal/sockerr"
)

const (
	// checkInterval is how often a listener checks that its file still exists by default, and retryInterval how
	// often it tries to create it if it has none.
	checkInterval = time.Second
	retryInterval = 200 * time.Millisecond
	// warnDelay gives an older generation of the node time to exit before there is a warning.
	warnDelay = 5 * time.Second
)

// A listener is a net.Listener with a file through which clients find it: a Unix socket or a token
// file. The file can disappear, because systemd-tmpfiles and logouts delete it, and an older generation of
// the same node can have it. So Keep creates it again, each time with a new socket.
type listener struct {
	paths    []string      // the first possible one is used
	abs      string        // the absolute form of the path that the user has chosen, or empty
	fallback string        // the path for a node that may create none of paths, or empty
	id       string        // of the node
	interval time.Duration // between the checks of the file
	token    string        // that clients of a token file must send
	noRoom   error         // set if a full disk has prevented the first socket
	beside   []string      // the default sockets that other nodes had when this one was opened

	opened    chan *socket // the next one for Accept
	accepting *socket      // only used by Accept
	done      chan struct{}

	mu     sync.Mutex // protects the fields below; never held while waiting
	socket *socket    // nil while another generation of the node has the file
	closed bool
}

// A socket is a net.Listener and the file that belongs to it.
type socket struct {
	net.Listener
	path string
	file os.FileInfo // when it was created
}

// Listen opens the local socket of the node with this id, by default in Dir, named after the
// short id. It never replaces a file while another process answers there. If that is another generation of
// the same node, the listener has no socket until that process has exited.
func Listen(path, id, short string) (admin.Listener, error) {
	return ListenOrBeside(path, "", id, short)
}

// ListenOrBeside is like Listen, but creates the socket beside the state file if the default directories are denied.
// A path that the user has chosen is never replaced, because clients expect the socket there.
func ListenOrBeside(path, state, id, short string) (admin.Listener, error) {
	return newListener(path, state, id, short, false, checkInterval)
}

// ListenWhenRoom is like ListenOrBeside, but on a full disk the Server warns, and creates a default socket later. The
// node may carry the tunnel that is needed to clean up. The listener checks once in each interval that its file still exists.
func ListenWhenRoom(path, state, id, short string, interval time.Duration) (admin.Listener, error) {
	return newListener(path, state, id, short, path == "", interval)
}

func newListener(path, state, id, short string, awaitRoom bool, interval time.Duration) (admin.Listener, error) {
	l := &listener{id: id, interval: interval, token: rand.Text(), opened: make(chan *socket, 1), done: make(chan struct{})}
	if path == "" {
		removeStale()
		l.fallback = fallbackPath(state)
		for _, dir := range dirs() {
			l.paths = append(l.paths, PathIn(dir, short))
		}
	} else {
		abs, err := filepath.Abs(path)
		if err != nil {
			return nil, fmt.Errorf("admin: listen at %s: %w", path, err)
		}
		l.paths, l.abs = []string{bindPath(path, abs)}, abs
	}
	err := l.open(context.Background())
	if path == "" {
		l.beside = otherSockets(l.Addr().String())
	}
	if awaitRoom && (sockerr.Is(err, syscall.ENOSPC) || sockerr.Is(err, syscall.EDQUOT)) {
		l.noRoom = err
		return l, nil
	}
	if _, busy := errors.AsType[*busyError](err); err != nil && !busy {
		return nil, fmt.Errorf("admin: listen at %w", err)
	}
	return l, nil
}

// bindPath returns the absolute form of a path, unless that is too long for a socket. A relative path is then
// kept, so that the depth of the working directory does not matter.
func bindPath(path, abs string) string {
	if socketLength(abs) > maxSocketPath && filepath.Ext(abs) != admin.TokenExt {
		return filepath.Clean(path)
	}
	return abs
}

// open creates the socket at the first possible path. The error is that of the first path.
func (l *listener) open(ctx context.Context) error {
	var first error
	for _, path := range l.paths {
		s, err := l.openAt(ctx, path)
		if err == nil {
			return l.use(s)
		}
		err = fmt.Errorf("%s: %w", path, err)
		if _, busy := errors.AsType[*busyError](err); busy {
			return err
		}
		first = cmp.Or(first, err)
	}
	if l.abs != "" || !fallback.IsDenied(first) {
		return first
	}
	if l.fallback == "" {
		return fallback.Advise(first)
	}
	s, err := l.openAt(ctx, l.fallback)
	if err != nil {
		return fallback.Advise(fmt.Errorf("%w; and at %s: %w", first, l.fallback, err))
	}
	return l.use(s)
}

func (l *listener) openAt(ctx context.Context, path string) (*socket, error) {
	if err := makeDir(path); err != nil {
		return nil, err
	}
	if err := checkReplaceable(ctx, path, l.id); err != nil {
		return nil, err
	}
	return listenAt(path, l.token)
}

// use makes Accept continue with another socket.
func (l *listener) use(s *socket) error {
	l.mu.Lock()
	old, closed := l.socket, l.closed
	if !closed {
		l.socket = s
	}
	l.mu.Unlock()
	if closed {
		return s.close()
	}
	if old != nil {
		old.Listener.Close()
	}
	select {
	case l.opened <- s:
	case <-l.done:
	}
	return nil
}

// Keep creates the socket again whenever its file has disappeared, until ctx is cancelled.
func (l *listener) Keep(ctx context.Context, log *slog.Logger) {
	const unreachable = "commands cannot reach this process; trying again"
	warned := l.noRoom != nil
	if warned {
		log.Warn(unreachable, "err", l.noRoom)
	} else {
		l.link(log)
	}
	var since time.Time // since when there is no file
	for wait := retryInterval; ; {
		select {
		case <-time.After(wait):
		case <-l.done:
			return
		case <-ctx.Done():
			return
		}
		if l.exists() {
			wait, since, warned = deadline.UntilMultiple(l.interval), time.Time{}, false
			continue
		}
		err := l.open(ctx)
		if err == nil {
			l.link(log)
			continue
		}
		if wait = retryInterval; since.IsZero() {
			since = time.Now()
		}
		if !warned && time.Since(since) >= warnDelay && ctx.Err() == nil {
			warned = true
			log.Warn(unreachable, "err", err)
		}
	}
}

// link calls linkDir, unless the user has chosen the path.
func (l *listener) link(log *slog.Logger) {
	if l.abs != "" {
		return
	}
	if l.Addr().String() == l.fallback {
		log.Warn("the directory of local sockets is not writable; commands may need --node with this path", "path", l.fallback)
		return
	}
	if err := linkDir(); err != nil {
		log.Warn("commands with another TMPDIR cannot find this process", "err", err)
	}
}

func (l *listener) exists() bool {
	l.mu.Lock()
	s := l.socket
	l.mu.Unlock()
	return s != nil && s.created(s.path)
}

// Admits rejects requests over TCP that do not have the token.
func (l *listener) Admits(r *http.Request) bool {
	if local, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok && local.Network() == "unix" {
		return true
	}
	return subtle.ConstantTimeCompare([]byte(r.Header.Get("Authorization")), []byte("Bearer "+l.token)) == 1
}

// StartedBeside implements admin.Listener.
func (l *listener) StartedBeside() []string { return l.beside }

// Accept is for one goroutine at a time.
func (l *listener) Accept() (net.Conn, error) {
	for {
		if l.accepting != nil {
			c, err := l.accepting.Accept()
			if !errors.Is(err, net.ErrClosed) {
				return c, err
			}
		}
		select {
		case l.accepting = <-l.opened:
		case <-l.done:
			return nil, net.ErrClosed
		}
	}
}

// Addr returns the absolute path.
func (l *listener) Addr() net.Addr {
	l.mu.Lock()
	defer l.mu.Unlock()
	path := l.paths[0]
	if l.socket != nil {
		path = l.socket.path
	}
	return &net.UnixAddr{Name: cmp.Or(l.abs, path), Net: "unix"}
}

// Close also removes the file, unless another generation of the node has replaced it.
func (l *listener) Close() error {
	l.mu.Lock()
	s, closed := l.socket, l.closed
	l.closed = true
	l.mu.Unlock()
	if closed {
		return net.ErrClosed
	}
	close(l.done)
	if s == nil {
		return nil
	}
	return s.close()
}

// listenAt creates a Unix socket or a token file in a private directory and then moves it, so that no other user
// can connect before it has its mode.
func listenAt(path, token string) (*socket, error) {
	dir, err := os.MkdirTemp(filepath.Dir(path), tempPrefix(path))
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	s, temp := &socket{path: path}, filepath.Join(dir, "s")
	if filepath.Ext(path) == admin.TokenExt {
		s.Listener, err = listenLoopback(temp, token)
	} else if n := max(len(temp), len(path)); n > maxSocketPath {
		err = fmt.Errorf("the path has %d bytes, but that of a socket can have at most %d; "+
			"set a shorter one with --admin PATH", n, maxSocketPath)
	} else {
		s.Listener, err = listenUnix(temp)
	}
	if err == nil {
		s.file, err = os.Lstat(temp)
	}
	if err == nil {
		// On Windows, the first comparison reads the identity of a file, by the name that Lstat was given.
		os.SameFile(s.file, s.file)
		err = os.Rename(temp, path)
	}
	if err != nil && s.Listener != nil {
		s.Listener.Close()
	}
	return s, err
}

// tempPrefix begins the temporary names of a file. Exposed directories withhold those of a token file by its name.
// Those of a socket must be short.
func tempPrefix(path string) string {
	if filepath.Ext(path) == admin.TokenExt {
		return "." + filepath.Base(path) + "."
	}
	return "."
}

// listenUnix also returns the listener if only its mode is wrong.
func listenUnix(path string) (net.Listener, error) {
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		return nil, err
	}
	l.SetUnlinkOnClose(false)
	return l, os.Chmod(path, 0o600)
}

// listenLoopback listens on a loopback port, and then writes the token file. Every process that can read that
// file can send requests.
func listenLoopback(path, token string) (net.Listener, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	data, _ := json.Marshal(admin.TokenFile{Address: l.Addr().String(), Token: token}) // never fails for texts
	return l, atomicfile.WriteOwn(path, data, 0o600)
}

// created reports whether the file at path is that of this socket. The time distinguishes token files
// that have got the same inode.
func (s *socket) created(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && os.SameFile(info, s.file) && info.ModTime().Equal(s.file.ModTime())
}

func (s *socket) close() error {
	if s.created(s.path) {
		s.removeFile()
	}
	return s.Listener.Close()
}

// removeFile renames the file before checking it again, because another generation may replace it at any
// moment. In that case the file is moved back.
func (s *socket) removeFile() {
	temp := filepath.Join(filepath.Dir(s.path), tempPrefix(s.path)+rand.Text())
	if atomicfile.Rename(s.path, temp) != nil { // a command may be reading the token file
		return
	}
	if !s.created(temp) && os.Rename(temp, s.path) == nil {
		return
	}
	os.Remove(temp)
}

// A busyError means that a process listens at a path, but may soon exit.
type busyError struct{ reason string }

func (e *busyError) Error() string { return e.reason }

// CheckPath returns why Listen cannot use a path, whichever processes run. It creates nothing.
func CheckPath(path string) error {
	if path == "" {
		return nil
	}
	abs, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	path = bindPath(path, abs)
	if n := socketLength(path); n > maxSocketPath && filepath.Ext(path) != admin.TokenExt {
		return fmt.Errorf("%s: the path needs %d bytes, but that of a socket can have at most %d", path, n, maxSocketPath)
	}
	if _, err := checkKind(path); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// checkKind returns an error if there is a file at path that no node has created.
func checkKind(path string) (exists bool, err error) {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	isToken := filepath.Ext(path) == admin.TokenExt
	hasRightType := info.Mode()&fs.ModeSocket != 0
	if isToken {
		hasRightType = info.Mode().IsRegular()
		_, err = admin.ReadTokenFile(path)
	}
	if err != nil || !hasRightType {
		return true, errors.New("there is another file; remove it, or choose another path")
	}
	return true, nil
}

// checkReplaceable returns an error if there is a file at path that must stay: one of another kind,
// or a socket at which a process listens.
func checkReplaceable(ctx context.Context, path, id string) error {
	if exists, err := checkKind(path); err != nil || !exists {
		return err
	}
	c := admin.Open(path)
	defer c.Close()
	other, err := c.Status(ctx)
	switch {
	case err == nil && other.ID == id:
		return &busyError{fmt.Sprintf("process %d also runs this node, and has the socket until it exits", other.PID)}
	case err == nil:
		return fmt.Errorf("node %s (%s) listens there; choose another path", other.Name, other.ID)
	case admin.IsRefused(err), filepath.Ext(path) == admin.TokenExt, slices.Contains(dirs(), filepath.Dir(path)):
		return nil // only nodes create these files, so the process has exited or hangs
	case exit.CodeOf(err) == exit.NoNode, exit.CodeOf(err) == exit.Timeout:
		return &busyError{"the process that listens there does not answer"}
	}
	return errors.New("another program listens there; choose another path")
}
