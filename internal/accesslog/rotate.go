package accesslog

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

const (
	// maxSize limits the file, and the previous one.
	maxSize = 10_000_000
	// archivedFactor raises that limit for a file that another program rotates.
	archivedFactor = 10
	// previousSuffix is part of the name of the previous file. Exposed directories withhold NAME.* with NAME.
	previousSuffix = ".1"
)

// archiveSuffix matches what logrotate and newsyslog append to a name: ".2", ".1.gz" or "-20261224.xz".
var archiveSuffix = regexp.MustCompile(`^[.-]\d[\d-]*(\.(gz|bz2|xz|zst))?$`)

// mustRotate reports whether the file at path may not grow to size. If another program rotates it, replacing the
// previous file would destroy an archive, so that happens only when the program has evidently stopped.
func (f *file) mustRotate(path string, size int64) bool {
	limit := int64(f.maxSize)
	if size < limit {
		return false
	}
	return size >= archivedFactor*limit || !f.isArchived(path)
}

// isArchived reports whether the log has an earlier file that is not the result of rotate, which only gets files
// within one write of the limit.
func (f *file) isArchived(path string) bool {
	previous, err := os.Stat(path + previousSuffix)
	isSmall := err == nil && previous.Size() < int64(f.maxSize-2*f.writeSize())
	return isSmall || len(Archives(path)) > 0
}

// Archives returns the earlier files of a log that another program has left beside it, and that [Read] omits.
func Archives(path string) (paths []string) {
	path = resolve(path)
	files, _ := os.ReadDir(filepath.Dir(path)) // the log also works in a directory that cannot be listed
	for _, f := range files {
		suffix, ok := strings.CutPrefix(f.Name(), filepath.Base(path))
		if ok && suffix != previousSuffix && archiveSuffix.MatchString(suffix) {
			paths = append(paths, path+suffix)
		}
	}
	return paths
}
