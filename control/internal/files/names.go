package files

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"strings"
	"unicode/utf8"
)

// maxDepth limits the levels of a tree. Each needs two file descriptors.
const maxDepth = 256

var (
	errOutside   = errors.New("the path must be relative to the exposed directory and stay in it")
	errName      = errors.New("the name is not valid on " + runtime.GOOS)
	errEncoding  = errors.New("the name is not UTF-8, which Windows requires")
	errDirectory = errors.New("it is a directory")
	errSpecial   = errors.New("it is neither a file nor a directory")
	errLink      = errors.New("it is a symbolic link, which a copy does not follow")
	errNotDir    = errors.New("it is not a directory")
	errMoved     = errors.New("it was moved, replaced or removed during the copy")
	errDeep      = fmt.Errorf("the tree has more than %d levels", maxDepth)
)

// A fileSystem resolves the paths of a command line: an exposedDir at the server, localFiles at the client.
type fileSystem interface {
	OpenRoot(name string) (*os.Root, error)
	OpenFile(name string, flag int, perm fs.FileMode) (*os.File, error)
	Stat(name string) (fs.FileInfo, error)
	Readlink(name string) (string, error)
}

type localFiles struct{}

func (localFiles) OpenRoot(name string) (*os.Root, error) { return os.OpenRoot(name) }
func (localFiles) Stat(name string) (fs.FileInfo, error)  { return os.Stat(name) }
func (localFiles) Readlink(name string) (string, error)   { return os.Readlink(name) }
func (localFiles) OpenFile(name string, flag int, perm fs.FileMode) (*os.File, error) {
	return os.OpenFile(name, flag, perm)
}

// Contents is the name of a source such as dir/. or dir/..: the target receives what is in it.
const Contents = "."

// SourceName returns the name that the copy of a source gets in a directory. The path has slashes.
func SourceName(p string) string {
	if name := path.Base(p); name != ".." && name != "/" {
		return name
	}
	return Contents
}

// checkName checks that a name from a peer is that of one entry of a directory, and that this system
// stores it unchanged.
func checkName(name string) error {
	onWindows := runtime.GOOS == "windows"
	switch {
	case onWindows && !utf8.ValidString(name):
		return errEncoding
	case name == "." || !filepath.IsLocal(name) || filepath.Base(name) != name || strings.Contains(name, "\x00"),
		onWindows && strings.TrimRight(name, ". ") != name:
		return errName
	}
	return nil
}

// localPath converts the path of a request, which has slashes, to that of this system. The server's os.Root checks
// the symbolic links in it. The path is not cleaned: .. after a link is not the lexical parent, and only a
// directory may be followed by a slash.
func localPath(p string) (string, error) {
	if path.IsAbs(p) || strings.HasPrefix(path.Clean(p)+"/", "../") {
		return "", errOutside
	}
	var names []string
	needsDir := false
	for name := range strings.SplitSeq(p, "/") {
		needsDir = name == "" || name == "." || name == ".."
		if err := checkName(name); err != nil && !needsDir {
			return "", err
		}
		if name != "" && name != "." {
			names = append(names, name)
		}
	}
	if needsDir {
		names = append(names, ".")
	}
	return strings.Join(names, string(filepath.Separator)), nil
}

// trimSeparators removes the separators at the end of a path, unless it is the root.
func trimSeparators(path string) string {
	for len(path) > len(filepath.VolumeName(path))+1 && os.IsPathSeparator(path[len(path)-1]) {
		path = path[:len(path)-1]
	}
	return path
}

var errNoHome = errors.New("a path at a member starts in its exposed directory, not in a home directory")

// explainMissing adds to the error for a path at the server that scp would have expanded it.
func explainMissing(path string, err error) error {
	switch {
	case !errors.Is(err, fs.ErrNotExist):
	case strings.HasPrefix(path+"/", "~/"):
		return fmt.Errorf("%w; %w", plain(err), errNoHome)
	case strings.ContainsAny(path, `*?[{\`):
		return fmt.Errorf("%w; a path at a member has no wildcards or escapes", plain(err))
	}
	return err
}

// joinPath returns the path of an entry for messages.
func joinPath(dir, name string) string {
	if dir != "" && !strings.HasSuffix(dir, "/") {
		dir += "/"
	}
	return string(clipPath(dir + name))
}

// openDir opens an entry of a directory that is a directory itself, and not a link to one.
func openDir(parent *os.Root, name string) (*os.Root, error) {
	info, err := parent.Lstat(name)
	switch {
	case err != nil:
		return nil, err
	case info.Mode().Type() == fs.ModeSymlink:
		return nil, errLink
	case !info.IsDir():
		return nil, errNotDir
	}
	dir, err := parent.OpenRoot(name)
	if err == nil && !isDir(dir, info) {
		dir.Close()
		return nil, errMoved
	}
	return dir, err
}

// openSelf opens a directory as a file.
func openSelf(dir *os.Root) (*os.File, fs.FileInfo, error) {
	info, err := dir.Stat(".")
	if err != nil {
		return nil, nil, err
	}
	f, err := dir.Open(".")
	return f, info, err
}

func isDir(dir *os.Root, info fs.FileInfo) bool {
	opened, err := dir.Stat(".")
	return err == nil && os.SameFile(opened, info)
}

// openRegular opens a file. It does not open pipes, which would block, and devices.
func openRegular(dir fileSystem, name string, flag int) (*os.File, fs.FileInfo, error) {
	info, err := dir.Stat(name)
	if err != nil {
		return nil, nil, err
	}
	return openFound(dir, name, flag, info)
}

func openFound(dir fileSystem, name string, flag int, info fs.FileInfo) (*os.File, fs.FileInfo, error) {
	if err := checkRegular(info); err != nil {
		return nil, nil, err
	}
	f, err := dir.OpenFile(name, flag|noBlock, 0) // the name may be that of a pipe by now
	if err != nil {
		return nil, nil, err
	}
	if info, err = f.Stat(); err == nil {
		err = checkRegular(info)
	}
	if err != nil {
		f.Close()
		return nil, nil, err
	}
	return f, info, nil
}

// openEntry is openRegular for an entry that must not be a symbolic link.
func openEntry(dir *os.Root, name string, flag int) (*os.File, fs.FileInfo, error) {
	entry, err := dir.Lstat(name)
	if err != nil {
		return nil, nil, err
	} else if entry.Mode().Type() == fs.ModeSymlink {
		return nil, nil, errLink
	}
	f, info, err := openFound(dir, name, flag, entry)
	if err == nil && !os.SameFile(entry, info) {
		f.Close()
		return nil, nil, errMoved
	}
	return f, info, err
}

func checkRegular(info fs.FileInfo) error {
	switch {
	case info.IsDir():
		return errDirectory
	case !info.Mode().IsRegular():
		return errSpecial
	}
	return nil
}

// A dirStack has the open directories of a walk. One that could not be opened is nil.
type dirStack []*os.Root

func (s dirStack) top() *os.Root { return s[len(s)-1] }

func (s *dirStack) pop() {
	if dir := s.top(); dir != nil {
		dir.Close()
	}
	*s = (*s)[:len(*s)-1]
}

func (s *dirStack) close() {
	for len(*s) > 0 {
		s.pop()
	}
}
