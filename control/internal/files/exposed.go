package files

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

var errLinkLoop = errors.New("too many levels of symbolic links")

// An exposedDir is the fileSystem of a Server. It follows the links in a path itself, so that the guard sees each name
// on the way, and the directory and the name of the file that is really opened.
type exposedDir struct {
	root  *os.Root
	guard *guard
}

// Readlink serves only to find another path, which the other methods check.
func (d exposedDir) Readlink(path string) (string, error) { return d.root.Readlink(path) }

func (d exposedDir) OpenRoot(path string) (*os.Root, error) {
	dir, _, err := d.resolve(path + "/.")
	if err != nil {
		return nil, err
	}
	if err := d.guard.checkDir(dir); err != nil {
		dir.Close()
		return nil, err
	}
	return dir, nil
}

func (d exposedDir) Stat(path string) (fs.FileInfo, error) {
	dir, name, err := d.resolve(path)
	if err != nil {
		return nil, explainMissing(filepath.ToSlash(path), err)
	}
	defer dir.Close()
	info, missing := dir.Lstat(name)
	if err := d.guard.check(dir, name, info, reading); err != nil {
		return nil, err
	}
	if err := d.checkLinkName(path); err != nil {
		return nil, err
	}
	return info, explainMissing(filepath.ToSlash(path), missing)
}

// OpenFile opens only regular files, and only for reading.
func (d exposedDir) OpenFile(path string, _ int, _ fs.FileMode) (*os.File, error) {
	if err := d.checkLinkName(path); err != nil {
		return nil, err
	}
	dir, name, err := d.resolve(path)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	if name != path { // otherwise it is the exposed directory, and a new survey for each file would be slow
		if err := d.guard.checkDir(dir); err != nil {
			return nil, err
		}
	}
	f, _, err := d.guard.openEntry(dir, name)
	return f, err
}

// checkLinkName rejects a ca.key that is a link to a file of another name, which is all that the guard sees.
func (d exposedDir) checkLinkName(path string) error {
	if everywhere.withholds(filepath.Base(path)) && followLinks(d, path) != path {
		return errCAKey
	}
	return nil
}

// resolve opens the directory to which a path leads, and returns the last name, which is not that of a link and need
// not exist. Each step starts from an open directory, so a caller gains nothing by replacing a link meanwhile.
func (d exposedDir) resolve(path string) (dir *os.Root, name string, err error) {
	top, err := d.root.OpenRoot(".")
	if err != nil {
		return nil, "", err
	}
	r := resolver{guard: d.guard, dirs: dirStack{top}, names: splitNames(path)}
	defer r.dirs.close()
	for name == "" {
		if name, err = r.step(); err != nil {
			return nil, "", err
		}
	}
	dir, r.dirs = r.dirs.top(), r.dirs[:len(r.dirs)-1]
	return dir, name, nil
}

// A resolver follows one path.
type resolver struct {
	guard *guard
	dirs  dirStack // from the exposed directory to the current one
	names []string // what is left of the path
	links int
}

func splitNames(path string) []string { return strings.Split(filepath.ToSlash(path), "/") }

// step follows the next name. At the end of the path, it returns the last one.
func (r *resolver) step() (last string, err error) {
	if len(r.names) == 0 {
		return ".", nil
	}
	dir, name := r.dirs.top(), r.names[0]
	r.names = r.names[1:]
	switch {
	case name == "" || name == ".":
		return "", nil
	case name == ".." && len(r.dirs) == 1:
		return "", errOutside
	case name == "..":
		r.dirs.pop()
		return "", nil
	}
	info, _ := dir.Lstat(name) // opening the entry reports an error
	if err := r.guard.checkHidden(dir, name, info); err != nil {
		return "", err
	}
	switch to, err := dir.Readlink(name); {
	case err == nil:
		return "", r.follow(to)
	case len(r.names) == 0:
		return name, nil
	}
	return "", r.enter(name)
}

func (r *resolver) follow(to string) error {
	r.links++
	switch {
	case r.links > maxLinks:
		return errLinkLoop
	case filepath.VolumeName(to) != "" || strings.HasPrefix(filepath.ToSlash(to), "/"):
		return errOutside
	}
	r.names = slices.Concat(splitNames(to), r.names)
	return nil
}

func (r *resolver) enter(name string) error {
	if len(r.dirs) > maxDepth {
		return errDeep
	}
	dir, err := openDir(r.dirs.top(), name)
	if err == nil {
		r.dirs = append(r.dirs, dir)
	}
	return err
}
