package files

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// A placement says what the target of a copy means. If it is empty, the receiver decides as cp does.
type placement string

const (
	placeInto placement = "into" // the target is a directory, in which the sources keep their names
	placeAs   placement = "as"   // the target is the new name of the only source
)

// A target is the directory that receives the sources.
type target struct {
	*os.Root
	fsys  fileSystem
	dir   string // the path of Root in fsys
	place placement
	name  string // with placeAs
	path  string // as the user has typed it
	// noFile is the error for a source that is a file, if the path is a new name with a slash at its end.
	noFile error

	within *target // the exposed directory, or nil
}

// openTarget opens the target at local in fsys, whose symbolic links it follows, because the user has named
// them. source is the name of the first source.
func openTarget(fsys fileSystem, local, path string, place placement, source string) (*target, error) {
	hasSlash := path != "" && os.IsPathSeparator(path[len(path)-1])
	local = trimSeparators(local)
	info, err := fsys.Stat(local)
	meansHome := errors.Is(err, errNoHome) && trimSeparators(path) == "~" // only ./~ creates a file with this name
	if meansHome || (err != nil && !errors.Is(err, fs.ErrNotExist)) {
		return nil, &Problem{Path: path, Err: err}
	}
	dir, name := filepath.Split(followLinks(fsys, local))
	if place == "" && err == nil && (info.IsDir() || hasSlash) {
		unfinished, err := isUnfinished(fsys, dir, name, source)
		if err != nil {
			return nil, &Problem{Path: path, Err: err}
		}
		if !unfinished {
			place = placeInto
		}
	}
	place = cmp.Or(place, placeAs)
	t := &target{fsys: fsys, dir: cmp.Or(dir, "."), place: place, name: name, path: path}
	if place != placeAs {
		t.dir, t.place = local, placeInto
	} else if hasSlash && err != nil {
		t.noFile = explainMissingDir(err)
	} else if hasSlash {
		t.noFile = errDirectory
	}
	if info, err := fsys.Stat(t.dir); err == nil && !info.IsDir() { // OpenRoot would wait for a pipe
		return nil, &Problem{Path: path, Err: errNotDir}
	} else if errors.Is(err, fs.ErrNotExist) { // with the hint of explainMissing
		return nil, &Problem{Path: path, Err: explainMissingDir(err)}
	}
	if t.Root, err = fsys.OpenRoot(t.dir); err != nil {
		return nil, &Problem{Path: path, Err: err}
	}
	return t, nil
}

// explainMissingDir adds the next step to the error for a target in a directory that does not exist.
func explainMissingDir(err error) error {
	if _, isBare := err.(*fs.PathError); !isBare {
		return err // explainMissing has found a better reason
	}
	return fmt.Errorf("%w; create the directory first, or copy a directory that has the file with kith cp -r", plain(err))
}

// followLinks returns the path of what a symbolic link refers to, which need not exist. It does not clean
// the path, because .. after another link is not the lexical parent.
func followLinks(fsys fileSystem, path string) string {
	for range 40 { // the limit of Linux; Stat has reported a loop
		to, err := fsys.Readlink(path)
		if err != nil {
			break // it is no link
		}
		if dir, _ := filepath.Split(path); !filepath.IsAbs(to) {
			to = dir + to
		}
		path = to
	}
	return path
}

// entry returns the name that a source gets in the directory, and its path for messages.
func (t *target) entry(source string) (name, path string) {
	if t.place == placeAs {
		return t.name, t.path
	}
	return source, joinPath(t.path, source)
}

// sync makes the names in the directory permanent.
func (t *target) sync() error {
	if err := t.checkUnmoved(); err != nil {
		return err
	}
	if err := syncDir(t.Root); err != nil {
		return &Problem{Path: t.path, Err: &DiskError{err}}
	}
	return nil
}

// checkUnmoved returns an error if the path of the target leads somewhere else by now.
func (t *target) checkUnmoved() error {
	if info, err := t.fsys.Stat(t.dir); err != nil || !isDir(t.Root, info) {
		return &Problem{Path: t.path, Err: errMoved}
	}
	if t.within != nil {
		return t.within.checkUnmoved()
	}
	return nil
}
