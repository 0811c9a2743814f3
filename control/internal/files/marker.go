package files

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"

	"kith/internal/sockerr"
)

// unfinishedText is in the marker: the partial file of a directory that a copy is creating under a new name. Without
// it, the command that continues the copy would find that directory and put a second copy into it.
func unfinishedText(source string) string { return "kith cp -r " + source + "\n" }

// isUnfinished reports whether the directory with this name has a marker.
func isUnfinished(fsys fileSystem, dir, name, source string) (bool, error) {
	var f *os.File
	parent, err := fsys.OpenRoot(cmp.Or(dir, "."))
	if err == nil {
		defer parent.Close()
		f, _, err = openEntry(parent, partialName(name), os.O_RDONLY) // fsys may withhold this hidden name
	}
	if sockerr.Is(err, syscall.EIO) {
		return false, &DiskError{err}
	}
	if err != nil {
		return false, nil // it is missing, or no copy of this user has written it
	}
	defer f.Close()
	return isMarker(f, source)
}

func isMarker(f *os.File, source string) (bool, error) {
	text, err := io.ReadAll(io.NewSectionReader(f, 0, maxLine))
	if err != nil {
		return false, &DiskError{err}
	}
	return string(text) == unfinishedText(source), nil
}

// mark makes p the marker. It does not write that of an earlier attempt again, because the disk may still be full.
func (r *receiver) mark(p *partial, source string) error {
	if r.marker != nil { // only one source can get the new name
		p.close()
		return errUnrequested
	}
	r.marker = p
	found, err := isMarker(p.File, source)
	if err != nil {
		return err
	}
	// The sender of an upload can leave a marker beside any directory, and must not change its permissions that way.
	r.ownsDirs = found && !r.senderMayRead
	if !found {
		if err := p.Truncate(0); err != nil {
			return err
		}
		if err := p.write([]byte(unfinishedText(source)), false); err != nil {
			return err
		}
	}
	return p.Sync()
}

// closeMarker removes the marker if the copy is complete, or has not created the directory. After that, a failure
// is only a warning, because a repeated command would make a second copy.
func (r *receiver) closeMarker(complete bool) error {
	p := r.marker
	if p == nil {
		return nil
	}
	if _, err := p.dir.Lstat(p.name); !complete && !errors.Is(err, fs.ErrNotExist) {
		p.close()
		return nil
	}
	p.remove()
	if err := syncDir(p.dir); err != nil && complete {
		text := "the copy is complete, but " + Printable(p.temp) + " may remain: " + plain(err).Error()
		return r.settle(r.target.path, warning(text))
	}
	return nil
}
