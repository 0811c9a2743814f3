package locate

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
)

// macOS has no XDG_RUNTIME_DIR, and sets TMPDIR only for some processes. Sockets stay in Dir, where the clients
// for Node.js and Python look for them, and a link in a fixed directory leads all other processes there.

const linkExt = ".link"

// sharedDir returns the directory with the links, or "" if there is none. Tests replace it.
var sharedDir = func() string {
	if runtime.GOOS != "darwin" || isSeparate() {
		return ""
	}
	return "/tmp/kith-" + strconv.Itoa(os.Getuid())
}

// linkDir adds Dir to the searchedDirs of all processes of this user. The link serves all nodes there, so it stays.
func linkDir() error {
	shared := sharedDir()
	if shared == "" {
		return nil
	}
	if err := os.MkdirAll(shared, 0o700); err != nil {
		return err
	}
	if err := checkPrivate(shared); err != nil {
		return err
	}
	dir := resolve(Dir())
	name := fmt.Sprintf("%.8x%s", sha256.Sum256([]byte(dir)), linkExt)
	if err := os.Symlink(dir, filepath.Join(shared, name)); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// searchedDirs returns dirs, and then the directories of nodes with another TMPDIR.
func searchedDirs() []string {
	all := dirs()
	for _, dir := range linkedDirs() {
		if !slices.ContainsFunc(all, func(known string) bool { return sameFile(known, dir) }) {
			all = append(all, dir)
		}
	}
	return all
}

// linkedDirs includes the shared directory, which is the Dir of a node without TMPDIR.
func linkedDirs() []string {
	shared := sharedDir()
	if shared == "" || checkPrivate(shared) != nil {
		return nil
	}
	all := []string{shared}
	links, _ := filepath.Glob(filepath.Join(shared, "*"+linkExt)) // the pattern is valid
	for _, link := range links {
		if dir, err := filepath.EvalSymlinks(link); err == nil { // otherwise the directory has been removed
			all = append(all, dir)
		}
	}
	return all
}
