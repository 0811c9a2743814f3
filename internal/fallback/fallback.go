// Package fallback has the rule for the files that a node writes: what it may not write in its place goes beside its
// state file. The name there is that of the state file with a suffix, so exposed directories withhold it too.
package fallback

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"kith/internal/sockerr"
)

// IsDenied reports whether err means that a place is read-only for this process. Other errors, such as a full disk or
// a mistyped directory, are no reason to use another place.
func IsDenied(err error) bool {
	return errors.Is(err, fs.ErrPermission) || sockerr.Is(err, syscall.EROFS)
}

// Choose returns state+suffix if path is denied and that file can be written, and otherwise path.
func Choose(path, state, suffix string) string {
	if state != "" && IsDenied(Probe(path)) && Probe(state+suffix) == nil {
		return state + suffix
	}
	return path
}

// Advise adds the remedy to the error of a file that has found no other place.
func Advise(err error) error {
	if !IsDenied(err) {
		return err
	}
	return fmt.Errorf("%w; set state_file to a path in a writable directory, which gets this file at the next start", err)
}

// Probe returns why a file can be neither written nor, if it is missing, created. It leaves no file.
func Probe(path string) error {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err == nil {
		return file.Close()
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if target, err := os.Readlink(path); err == nil { // a loop of links has another error
		if !filepath.IsAbs(target) {
			dir, _ := filepath.Split(path)
			target = dir + target
		}
		return Probe(target)
	}
	file, err = os.CreateTemp(filepath.Dir(path), ".kith")
	if err != nil {
		return fmt.Errorf("create %s: %w", path, errors.Unwrap(err)) // without the temporary name
	}
	return errors.Join(file.Close(), os.Remove(file.Name()))
}
