package accesslog

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"kith/internal/atomicfile"
)

var errNotRegular = errors.New("not a regular file")

// A file is the destination of a log. A regular one is opened for each write, so it may be moved or deleted at any time.
type file struct {
	path    string
	maxSize int
	stream  *stream   // set once the path has named one, so that no file takes the place of a deleted pipe
	lost    uint64    // entries that were not written and are not reported in the file yet
	failed  time.Time // of the first of them
}

// write appends the entries, or counts them as lost. Without entries, it checks that the file can be opened.
func (f *file) write(entries []Entry) error {
	if f.lost > 0 {
		gap := Entry{Time: time.Now().UTC(), Event: Lost, Count: f.lost, Duration: time.Since(f.failed), Reason: "the file could not be written"}
		entries = append([]Entry{gap}, entries...)
	}
	for {
		written, err := f.writeSome(entries)
		entries = entries[written:]
		if written > 0 {
			f.lost = 0
		}
		if err != nil {
			f.lose(entries)
			return fmt.Errorf("write %s: %w", f.path, err)
		}
		if len(entries) == 0 {
			return nil
		}
	}
}

// writeSome returns the number of entries that it has written.
func (f *file) writeSome(entries []Entry) (int, error) {
	lines, rest, err := encode(entries, f.writeSize())
	if err != nil {
		return 0, err
	}
	if f.stream == nil && IsStream(f.path) {
		f.stream = new(stream)
	}
	if f.stream != nil {
		return f.stream.write(f.path, lines)
	}
	if err := f.append(lines); err != nil {
		return 0, err
	}
	return len(entries) - len(rest), nil
}

func (f *file) writeSize() int { return f.maxSize / 10 }

func (f *file) close() {
	if f.stream != nil {
		f.stream.close()
	}
}

// lose counts entries, among which is the one that reports earlier losses.
func (f *file) lose(entries []Entry) {
	if f.lost == 0 {
		f.failed = time.Now()
	}
	f.lost = 0
	for _, e := range entries {
		if e.Event == Lost {
			f.lost += e.Count
		} else {
			f.lost++
		}
	}
}

// encode returns about size bytes of lines, and the remaining entries.
func encode(entries []Entry, size int) (lines []byte, rest []Entry, err error) {
	var b bytes.Buffer
	for to := json.NewEncoder(&b); len(entries) > 0 && b.Len() < size; entries = entries[1:] {
		if err := to.Encode(&entries[0]); err != nil {
			return nil, nil, err
		}
	}
	return b.Bytes(), entries, nil
}

func (f *file) append(lines []byte) error {
	path := resolve(f.path)
	switch info, err := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist):
		if err := f.create(path, lines); !errors.Is(err, fs.ErrExist) { // logrotate may be faster
			return err
		}
	case err != nil:
		return errors.Unwrap(err) // without the path
	case !info.Mode().IsRegular():
		return errNotRegular
	case f.mustRotate(path, info.Size()+int64(len(lines))):
		if err := rotate(path, info); err != nil {
			return err
		}
	}
	return atomicfile.Append(path, lines, 0o600)
}

// create creates the log at its resolved path. Root keeps a file to which a link has led.
func (f *file) create(path string, lines []byte) error {
	if path != f.path {
		return atomicfile.CreateOwn(path, lines, 0o600)
	}
	return atomicfile.Create(path, lines, 0o600)
}

// resolve follows symbolic links, so that rotation does not replace one.
func resolve(path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	target, err := os.Readlink(path) // the target may not exist yet, or have been moved
	switch {
	case err != nil:
		return path // opening it reports the error
	case filepath.IsAbs(target):
		return target
	}
	return filepath.Join(resolve(filepath.Dir(path)), target)
}
