package files

import (
	"errors"
	"io/fs"
	"os"
	"regexp"
	"strings"
)

var errHidden = errors.New(`withheld, because a name in its path begins with a dot; ` +
	`to share it, its owner must restart kith expose with --hidden, or set "hidden": true`)

// isHidden reports whether a name begins with a dot, on any file system.
func isHidden(name string) bool {
	return name != "." && name != ".." && strings.HasPrefix(foldName(name), ".")
}

// checkHidden decides about the name of an entry. info is nil if the entry does not exist.
func (g *guard) checkHidden(dir *os.Root, name string, info fs.FileInfo) error {
	switch {
	case g.sharesHidden:
		return nil
	case isHidden(name):
		return errHidden
	case info != nil && shortName.MatchString(name):
		return checkAlias(dir, info)
	}
	return nil
}

// shortName matches the second name that NTFS and FAT give to a file, such as ENV~1 for .env.
var shortName = regexp.MustCompile(`^[^.]{0,6}~[0-9]{1,6}(\.[^.]{0,3})?[. ]*$`)

// checkAlias rejects a file that also has a hidden name in its directory.
func checkAlias(dir *os.Root, info fs.FileInfo) error {
	names, err := readNames(dir)
	for _, name := range names {
		if isHidden(name) && hasName(dir, name, info) {
			return errHidden
		}
	}
	return err
}

// maxSearched limits the entries at which FindHidden looks, because a share can have millions.
const maxSearched = 10_000

// FindHidden returns the path of a file that a Server of dir withholds because of its name, or "" if it finds none.
// It searches the upper levels first, and ignores partial files and the directories that callers could not read either.
func FindHidden(dir string) string {
	left := maxSearched
	for dirs := []string{dir}; len(dirs) > 0 && left > 0; dirs = dirs[1:] {
		entries := firstEntries(dirs[0], left)
		left -= len(entries)
		for _, e := range entries {
			path := trimSeparators(dirs[0]) + string(os.PathSeparator) + e.Name()
			if isHidden(e.Name()) && !strings.HasSuffix(e.Name(), partialSuffix) {
				return path
			} else if e.IsDir() {
				dirs = append(dirs, path)
			}
		}
	}
	return ""
}

func firstEntries(path string, n int) []fs.DirEntry {
	dir, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer dir.Close()
	entries, _ := dir.ReadDir(n) // see FindHidden
	return entries
}
