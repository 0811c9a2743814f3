package accesslog

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"

	"kith/internal/textfile"
)

const gzipMagic = "\x1f\x8b"

var errTooLarge = errors.New("larger than any access log")

// Read passes the entries of a log to each, beginning with those of the previous file, until each fails. It returns
// the number of lines that are no entries, such as one that a crash has left incomplete. A file may be compressed
// with gzip.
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
	data, err := os.ReadFile(path)
	if err != nil || !bytes.HasPrefix(data, []byte(gzipMagic)) {
		return data, err
	}
	data, err = decompress(data)
	if err != nil {
		return nil, fmt.Errorf("decompress %s: %w", path, err)
	}
	return data, nil
}

func decompress(data []byte) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	data, err = io.ReadAll(io.LimitReader(r, archivedFactor*maxSize+1))
	if len(data) > archivedFactor*maxSize {
		return nil, errTooLarge
	}
	return data, err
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
