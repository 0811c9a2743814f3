package locate

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"kith/control/internal/admin"
)

// socketExt is the extension of a default Unix socket. A token file has admin.TokenExt.
const socketExt = ".sock"

// maxSocketPath is the limit of macOS, the shortest of all systems.
const maxSocketPath = 103

// Dir is the directory in which nodes of this user create their sockets.
func Dir() string {
	if dir := os.Getenv("XDG_RUNTIME_DIR"); dir != "" {
		return filepath.Join(dir, "kith")
	}
	if dir, err := os.UserCacheDir(); err == nil && runtime.GOOS == "windows" {
		return filepath.Join(dir, "kith")
	}
	return tempDir()
}

func tempDir() string { return filepath.Join(os.TempDir(), "kith-"+strconv.Itoa(os.Getuid())) }

// dirs returns the directories in which this user's nodes can be, Dir first. A service usually has no
// XDG_RUNTIME_DIR, but a login shell has, and the last logout deletes that directory. Any other
// value separates nodes on purpose, for example those of a test, so then there is only Dir.
func dirs() []string {
	all := []string{Dir()}
	if isSeparate() {
		return all
	}
	for _, dir := range []string{filepath.Join(loginDir(), "kith"), tempDir()} {
		if !slices.Contains(all, dir) {
			all = append(all, dir)
		}
	}
	return all
}

// SocketDirs returns the directories in which nodes of this user create sockets and token files by default.
func SocketDirs() []string { return searchedDirs() }

func loginDir() string { return filepath.Join("/run/user", strconv.Itoa(os.Getuid())) }

// isSeparate reports whether to look for nodes only in Dir.
func isSeparate() bool {
	xdg := os.Getenv("XDG_RUNTIME_DIR")
	return runtime.GOOS == "windows" || (xdg != "" && filepath.Clean(xdg) != loginDir())
}

// serviceSocket is the path of the node that systemd runs: see deploy/systemd. Only root can create its
// directory, so the socket can be trusted.
const serviceSocket = "/run/kith/node.sock"

// PathIn returns the path of a socket in a directory, or of a token file if the system has no Unix
// sockets or the path would be too long.
func PathIn(dir, name string) string {
	path := filepath.Join(dir, name+socketExt)
	if runtime.GOOS == "windows" || socketLength(path) > maxSocketPath {
		return filepath.Join(dir, name+admin.TokenExt)
	}
	return path
}

// socketLength returns the bytes that a socket's path needs, also under its temporary name in listenAt.
func socketLength(path string) int {
	return max(len(path), len(filepath.Join(filepath.Dir(path), ".0123456789", "s")))
}

// makeDir creates a path's directory. Those of dirs must be private: otherwise another user could
// replace a socket and receive what is meant for a node.
func makeDir(path string) error {
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if !slices.Contains(dirs(), dir) {
		return nil
	}
	return checkPrivate(dir)
}

func checkPrivate(dir string) error {
	info, err := os.Lstat(dir)
	switch {
	case err != nil:
		return err
	case !info.IsDir():
		return fmt.Errorf("%s is not a directory", dir)
	case runtime.GOOS == "windows":
		return nil // the cache directory of a user is private
	case !isOwn(info):
		return fmt.Errorf("%s belongs to another user", dir)
	case info.Mode().Perm()&0o077 != 0:
		return fmt.Errorf("other users can access %s (mode %v); run chmod 700 on it", dir, info.Mode().Perm())
	}
	return nil
}

// allSockets returns all sockets and token files in searchedDirs and beside state files, even if no process listens.
// The error is that of Dir; the other directories may belong to another user.
func allSockets() ([]string, error) {
	var all []string
	for i, dir := range searchedDirs() {
		some, err := socketsIn(dir)
		if err != nil && i == 0 {
			return nil, err
		}
		all = append(all, some...)
	}
	return append(all, fallbackSockets()...), nil
}

func socketsIn(dir string) ([]string, error) {
	if err := checkPrivate(dir); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var all []string
	for _, e := range entries {
		isSocket := slices.Contains([]string{socketExt, admin.TokenExt}, filepath.Ext(e.Name()))
		if isSocket && !strings.HasPrefix(e.Name(), ".") {
			all = append(all, filepath.Join(dir, e.Name()))
		}
	}
	return all, nil
}

// removeStale removes the sockets of nodes that have exited. Only a refused connection proves that.
func removeStale() {
	all, _ := allSockets() // Listen reports the error
	for _, path := range all {
		conn, err := admin.DialOnce(context.Background(), path)
		if err == nil {
			conn.Close()
		} else if admin.IsRefused(err) {
			os.Remove(path)
		}
	}
}

// IsNodeSocket reports whether path leads to the local socket of a node, or will once that runs: to one of these
// sockets, or into a directory in which nodes of this user create theirs.
func IsNodeSocket(path string, sockets ...string) bool {
	path = resolve(path)
	if isFallback(path) {
		return true
	}
	for _, socket := range slices.Concat(sockets, []string{serviceSocket}) {
		if socket != "" && (resolve(socket) == path || sameFile(socket, path)) {
			return true
		}
	}
	return slices.ContainsFunc(searchedDirs(), func(dir string) bool { return resolve(dir) == filepath.Dir(path) })
}

// CheckUnreserved returns an error if a forward must not listen at path, because commands would take the member
// behind it for their node. sockets are those of [IsNodeSocket].
func CheckUnreserved(path string, sockets ...string) error {
	if IsNodeSocket(path, sockets...) {
		return fmt.Errorf("%s: the path is reserved for the local socket of a node", path)
	}
	return nil
}

// resolve returns an absolute path without symbolic links, as far as its directories exist.
func resolve(path string) string {
	if abs, err := filepath.Abs(path); err == nil && !filepath.IsAbs(path) {
		path = abs
	}
	if real, err := filepath.EvalSymlinks(path); err == nil {
		return real
	}
	if dir := filepath.Dir(path); dir != path {
		return filepath.Join(resolve(dir), filepath.Base(path))
	}
	return path
}

func sameFile(a, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	return errX == nil && errY == nil && os.SameFile(x, y)
}
