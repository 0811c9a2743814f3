package files

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
)

// A directory is one that is receiving entries.
type directory struct {
	slot
	root    *os.Root // nil if its entries are discarded
	entries ledger
	// lacks has the owner's permissions that a new directory has only while it is filled.
	lacks fs.FileMode
	// claim keeps other copies away from a directory that the command line has named, unless receiver.marker does.
	claim *partial
}

// enter creates or opens a directory.
func (r *receiver) enter(ctx context.Context, at slot, m message) (err error) {
	d := &directory{slot: at}
	r.dirs = append(r.dirs, d)
	if at.dir == nil {
		return nil
	}
	if at.source != "" && at.name != Contents {
		if err := r.claim(ctx, d); err != nil {
			return err
		}
	}
	if err := at.store(func() error { return d.create(fs.FileMode(m.Mode).Perm(), r.ownsDirs) }); err != nil {
		return err
	}
	if d.root, err = r.guard.openDir(at.dir, at.name); err == nil {
		r.progress.IsTree.Store(true)
	}
	return err
}

// create creates the directory with the permissions of its source, less the umask, unless the name exists.
// isOwn means that an earlier attempt has created it in that case.
func (d *directory) create(mode fs.FileMode, isOwn bool) error {
	err := d.dir.Mkdir(d.name, mode|0o700)
	if err != nil {
		if _, missing := d.dir.Lstat(d.name); missing != nil {
			return err
		}
	}
	if err == nil || isOwn {
		d.lacks = 0o700 &^ mode
	}
	return nil
}

func (r *receiver) claim(ctx context.Context, d *directory) error {
	info, err := d.dir.Lstat(d.name)
	if err == nil && !info.IsDir() {
		return nil // enter reports it
	}
	p, failed := r.openPartial(ctx, d.slot)
	if err == nil && errors.Is(failed, fs.ErrPermission) {
		return nil // the directory may be writable although its parent is not
	} else if failed != nil {
		return failed
	}
	if r.target.place == placeInto {
		d.claim = p
		return nil
	}
	return r.mark(p, d.source)
}

// leave completes a directory, after the files in it have got their names.
func (r *receiver) leave(m message) error {
	if len(r.dirs) == 0 {
		return errAnswer
	}
	d := r.dirs[len(r.dirs)-1]
	r.dirs = r.dirs[:len(r.dirs)-1]
	if d.root == nil {
		d.close(true)
		return nil
	}
	f, info, err := openSelf(d.root)
	if err != nil {
		// Its files are waiting, and need it to be open.
		defer d.close(false)
		return errors.Join(r.commits.finish(), r.settle(d.path, err))
	}
	finish := func() error {
		if r.commits.diskFailed {
			return nil // it must stay writable for the next attempt
		}
		return d.finish(f, m)
	}
	return r.commits.add(commit{path: d.path, file: f, info: info, finish: finish, close: func() {
		f.Close()
		d.close(r.progress.Failures.Load() == 0)
	}})
}

func (d *directory) finish(f *os.File, up message) error {
	if d.name == Contents {
		return nil // the target is not a copy of the source
	}
	info, err := d.dir.Lstat(d.name)
	if err != nil || !isDir(d.root, info) {
		return errMoved
	}
	timeErr := setTime(d.dir, d.name, up.Time.time())
	if d.lacks != 0 {
		if err := f.Chmod(info.Mode() &^ d.lacks); err != nil {
			return err
		}
	}
	return timeErr
}

// close closes the directory. Unless it is complete, a claim with an unfinishedText stays.
func (d *directory) close(complete bool) {
	if d.root != nil {
		d.root.Close()
	}
	if d.claim != nil && complete {
		d.claim.remove()
	} else if d.claim != nil {
		d.claim.close()
	}
}

func (r *receiver) closeDirs() {
	for _, d := range r.dirs {
		d.close(false)
	}
}

// createLink creates a symbolic link, in place of a file or another link if there is one.
func createLink(at slot, to string) error {
	if old, err := at.dir.Readlink(at.name); err == nil && old == to {
		return nil
	}
	if err := checkReplaceableBy(at.dir, at.name, fs.ModeSymlink); err != nil {
		return err
	}
	temp := partialName(rand.Text())
	if err := at.dir.Symlink(to, temp); err != nil {
		return err
	}
	if err := at.dir.Rename(temp, at.name); err != nil {
		_ = at.dir.Remove(temp) // the user needs the first error
		return err
	}
	return nil
}
