package atomicfile

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
)

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// wantFiles compares the regular files of the working directory.
func wantFiles(t *testing.T, want map[string]string) {
	t.Helper()
	entries, err := os.ReadDir(".")
	succeed(t, err)
	got := map[string]string{}
	for _, e := range entries {
		if e.Type().IsRegular() {
			data, err := os.ReadFile(e.Name())
			succeed(t, err)
			got[e.Name()] = string(data)
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("the files are %q, want %q", got, want)
	}
}

func TestWriteAll_AllOrNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	before := map[string]string{"log": "old\n", "key": "old", "taken": "old"}
	for name, data := range before {
		succeed(t, os.WriteFile(name, []byte(data), 0o600))
	}
	succeed(t, os.Mkdir("dir", 0o700))
	file := func(path string, p Policy) File {
		return File{Path: path, Data: []byte("new"), Mode: 0o600, IfExists: p}
	}
	files := []File{file("log", AddLines), file("log2", AddLines), file("key", Replace), file("key", Replace), file("a", Replace), file("b", Fail)}
	for _, bad := range []File{file("taken", Fail), file("dir", Replace), file("dir", AddLines), file("missing/a", Fail)} {
		err := WriteAll(append(slices.Clone(files), bad, file("last", Fail))...)
		if e, ok := errors.AsType[*fs.PathError](err); !ok || e.Path != bad.Path {
			t.Errorf("WriteAll = %v, want an error about %s", err, bad.Path)
		}
		wantFiles(t, before)
	}
	succeed(t, WriteAll(files...))
	wantFiles(t, map[string]string{"log": "old\nnew", "log2": "new", "key": "new", "a": "new", "b": "new", "taken": "old"})
}

func TestWriteAll_WithoutHardLinks(t *testing.T) {
	t.Chdir(t.TempDir())
	c := change{Path: "key", Data: []byte("new"), Mode: 0o600}
	succeed(t, os.WriteFile("key", []byte("old"), 0o600), c.prepare(), c.exchange(func(_, _ string) error { return errors.ErrUnsupported }))
	wantFiles(t, map[string]string{"key": "new", c.backup: "old"})
	succeed(t, c.undo())
	wantFiles(t, map[string]string{"key": "old"})
}

func TestWriteAll_NamesWhatItCannotRestore(t *testing.T) {
	t.Chdir(t.TempDir())
	changes := []change{
		{Path: "log", Data: []byte("new"), Mode: 0o600, IfExists: AddLines},
		{Path: "key", Mode: 0o600, IfExists: Replace},
	}
	key := &changes[1]
	succeed(t, os.WriteFile("key", []byte("old"), 0o600), key.prepare(), changes[0].apply(), key.apply(), os.Remove("key"), os.Mkdir("key", 0o700))
	err := undoAll(changes, fs.ErrInvalid)
	if !errors.Is(err, fs.ErrInvalid) || !strings.Contains(err.Error(), key.backup) || !strings.Contains(err.Error(), "log stays") {
		t.Errorf("undoAll = %v, want the reason and both files", err)
	}
	wantFiles(t, map[string]string{"log": "new", key.backup: "old"})
}
