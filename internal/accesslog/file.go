package accesslog

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"kith/internal/atomicfile"
	"kith/internal/textfile"
)

const (
	// maxSize limits the file, and the previous one.
	maxSize = 10_000_000
	// previousSuffix is part of the name of the previous file. Exposed directories withhold NAME.* with NAME.
	previousSuffix = ".1"
)

var errNotRegular = errors.New("not a regular file")

// A file is opened for each write, so it may be moved or deleted at any time.
type file struct {
	path    string
	maxSize int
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
		lines, rest, err := encode(entries, f.maxSize/10)
		if err == nil {
			err = f.append(lines)
		}
		if err != nil {
			f.lose(entries)
			return fmt.Errorf("write %s: %w", f.path, err)
		}
		f.lost = 0
		if len(rest) == 0 {
			return nil
		}
		entries = rest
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
	case err != nil:
		return errors.Unwrap(err) // without the path
	case !info.Mode().IsRegular():
		return errNotRegular
	case info.Size()+int64(len(lines)) < int64(f.maxSize):
		return atomicfile.Append(path, lines, 0o600)
	default:
		if err := atomicfile.Rename(path, path+previousSuffix); err != nil {
			return err
		}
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

// Read passes the entries of a log to each, beginning with those of the previous file, until each fails. It returns
// the number of lines that are no entries, such as one that a crash has left incomplete.
func Read(path string, each func(Entry) error) (damaged int, err error) {
	path = resolve(path)
	// In this order, a rotation in between yields one file twice instead of a gap.
	current, err := readFile(path)
	previous, previousErr := readFile(path + previousSuffix)
	switch {
	case err != nil && (previousErr != nil || !errors.Is(err, fs.ErrNotExist)):
		return 0, err
	case previousErr != nil && !errors.Is(previousErr, fs.ErrNotExist):
		return 0, previousErr
	case bytes.HasPrefix(previous, current):
		current = nil
	}
	return scan(slices.Concat(textfile.Decode(previous), []byte{'\n'}, textfile.Decode(current)), each)
}

// readFile does not keep the file open for a slow reader of the output, because Windows could not rotate it then.
func readFile(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("read %s: %w", path, errNotRegular)
	}
	return os.ReadFile(path)
}

func scan(lines []byte, each func(Entry) error) (damaged int, err error) {
	for line := range bytes.Lines(lines) {
		var e Entry
		switch {
		case len(bytes.TrimSpace(line)) == 0:
		case len(line) > maxLine || json.Unmarshal(line, &e) != nil || e.Event == "":
			damaged++
		default:
			e.clean()
			if err := each(e); err != nil {
				return damaged, err
			}
		}
	}
	return damaged, nil
}
