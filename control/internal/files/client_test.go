package files

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"pgregory.net/rapid"

	"kith/internal/seeded"
	"kith/internal/tier"
)

func TestCopy_Sizes(t *testing.T) {
	inBothDirections(t, func(t *testing.T, r *rig) {
		for _, size := range []int{0, 1, chunkSize, 1<<20 + 1} {
			files := tree{"a": random(1, size)}
			create(t, r.from, files)
			c := r.copy("a", "")
			check(t, r.to, files)
			if p := &c.Progress; p.Bytes.Load() != int64(size) || p.TotalBytes.Load() != int64(size) || p.Files.Load() != 1 {
				t.Errorf("the progress of %d bytes is %d of %d, in %d files", size, p.Bytes.Load(), p.TotalBytes.Load(), p.Files.Load())
			}
		}
	})
}

func TestCopy_Targets(t *testing.T) {
	for name, test := range map[string]struct {
		paths   []string
		want    tree
		problem string
	}{
		"new name":              {[]string{"f", "new"}, tree{"dir": "/", "new": "F"}, ""},
		"into a directory":      {[]string{"f", "dir"}, tree{"dir/f": "F"}, ""},
		"several":               {[]string{"f", "d", "dir"}, tree{"dir/f": "F", "dir/d/g": "G"}, ""},
		"directory, new name":   {[]string{"d", "new"}, tree{"dir": "/", "new/g": "G"}, ""},
		"directory with slash":  {[]string{"d/", "dir/"}, tree{"dir/d/g": "G"}, ""},
		"new name with slash":   {[]string{"d", "new/"}, tree{"dir": "/", "new/g": "G"}, ""},
		"contents":              {[]string{"d/.", "dir"}, tree{"dir/g": "G"}, ""},
		"contents, new name":    {[]string{"d/.", "new"}, tree{"dir": "/", "new/g": "G"}, ""},
		"link as source":        {[]string{"l", "dir"}, tree{"dir/l/g": "G"}, ""},
		"missing directory":     {[]string{"f", "new/"}, tree{"dir": "/"}, "new/: no such file"},
		"missing parent":        {[]string{"f", "new/f"}, tree{"dir": "/"}, "new/f: no such file"},
		"several, no directory": {[]string{"f", "d", "new"}, tree{"dir": "/"}, "new: no such file"},
		"missing source":        {[]string{"none", "f", "dir"}, tree{"dir/f": "F"}, "none: no such file"},
	} {
		t.Run(name, func(t *testing.T) {
			inBothDirections(t, func(t *testing.T, r *rig) {
				create(t, r.from, tree{"f": "F", "d/g": "G", "l": "->d"})
				create(t, r.to, tree{"dir": "/"})
				r.want(r.newCopy(test.paths...), strings.Fields(test.problem)...)
				check(t, r.to, test.want)
			})
		})
	}
}

func TestCopy_DirectoryNeedsRecursive(t *testing.T) {
	inBothDirections(t, func(t *testing.T, r *rig) {
		create(t, r.from, tree{"d/g": "G"})
		c := r.newCopy("d", "")
		c.Recursive = false
		r.want(c, "error", "kith cp -r")
		check(t, r.to, nil)
	})
}

// The tree has more entries than a window, and several batches.
func TestCopy_Tree(t *testing.T) {
	tier.Slow(t)
	inBothDirections(t, func(t *testing.T, r *rig) {
		r.server.Hidden = true
		files := tree{"d/empty": "/", "d/link": "->../outside", "d/absolute": "->/etc/passwd", "d/.x.part": "no partial file"}
		for i := range window + 100 {
			files[fmt.Sprintf("d/%d/%d", i%7, i)] = fmt.Sprint(i)
		}
		create(t, r.from, files)
		then := time.Date(1969, 7, 20, 20, 17, 40, 123456700, time.UTC)
		for _, name := range []string{"d/0/0", "d/0", "d"} {
			must(t, os.Chtimes(filepath.Join(r.from, name), then, then))
		}
		r.copy("d", "")
		check(t, r.to, files)
		for _, name := range []string{"d/0/0", "d/0", "d"} {
			if got := stat(t, r.to, name).ModTime(); !got.Equal(then) {
				t.Errorf("%s was modified at %v, want %v", name, got, then)
			}
		}
	})
}

// Equal sizes and times do not prove that two files are equal.
func TestCopy_SkipsOnlyEqualFiles(t *testing.T) {
	inBothDirections(t, func(t *testing.T, r *rig) {
		files := tree{"d/equal": "123456789", "d/other": "new", "d/empty": ""}
		create(t, r.from, files)
		r.copy("d", "")
		then := stat(t, r.to, "d/other").ModTime()
		create(t, r.to, tree{"d/other": "old"})
		must(t, os.Chtimes(filepath.Join(r.to, "d/other"), then, then))
		if c := r.copy("d", ""); c.Progress.Moved.Load() != 3 || c.Progress.Files.Load() != 3 {
			t.Errorf("the second copy has moved %d bytes and counts %d files, want 3 and 3", c.Progress.Moved.Load(), c.Progress.Files.Load())
		}
		check(t, r.to, files)
	})
}

func TestCopy_Resumes(t *testing.T) {
	for _, changed := range []bool{false, true} {
		inBothDirections(t, func(t *testing.T, r *rig) {
			files := tree{"a": random(1, 1<<20)}
			create(t, r.from, files)
			create(t, r.to, tree{"a": "old"})
			r.cutAt(700 << 10)
			r.want(r.newCopy("a", ""), ErrInterrupted.Error())
			if got := read(t, r.to); got["a"] != "old" || len(got[".a.part"]) < 512<<10 {
				t.Fatalf("the interrupted copy has left %d bytes in the file, and %d in the partial one", len(got["a"]), len(got[".a.part"]))
			}
			if r.tap = nil; changed {
				files["a"] = "!" + files["a"][1:]
				create(t, r.from, files)
			}
			if moved := r.copy("a", "").Progress.Moved.Load(); (moved <= 512<<10) == changed {
				t.Errorf("changed=%v: the second copy has moved %d bytes", changed, moved)
			}
			check(t, r.to, files)
		})
	}
}

// Wherever the connection breaks, no file under its name is wrong, and both another attempt and the same
// command complete the copy in the same place.
func TestCopy_InterruptedAnywhere(t *testing.T) {
	tier.Integration(t)
	inBothDirections(t, func(t *testing.T, r *rig) {
		files := tree{"a": random(1, 70_000), "b/c": random(2, 9000), "b/d/e": "", "b/l": "->c", "z": random(3, 5000)}
		create(t, filepath.Join(r.from, "d"), files)
		seeded.Check(t, func(rt *rapid.T) {
			to := filepath.Join(r.to, "new")
			must(t, os.RemoveAll(to))
			c := r.newCopy("d", "new")
			r.cutAt(rapid.IntRange(0, 20).Draw(rt, "cut") * 4096)
			if got := r.attempt(c); !strings.Contains(got, ErrInterrupted.Error()) {
				rt.Fatalf("the interrupted copy has reported %q", got)
			}
			for name, data := range read(t, r.to) {
				if !strings.HasSuffix(name, ".part") && data != "/" && data != files[strings.TrimPrefix(name, "new/")] {
					rt.Fatalf("%s is wrong after the interruption", name)
				}
			}
			if r.tap = nil; rapid.Bool().Draw(rt, "new command") {
				c = r.newCopy("d", "new")
			}
			r.want(c)
			check(t, to, files)
			if got := len(read(t, r.to)); got != len(files) {
				rt.Fatalf("the target's parent has %d entries, want %d", got, len(files))
			}
		})
	})
}

// The answer that the copy is complete may be what gets lost.
func TestCopy_AttemptAfterCompletion(t *testing.T) {
	inBothDirections(t, func(t *testing.T, r *rig) {
		create(t, r.from, tree{"d/f": "F"})
		r.want(r.copy("d", "new"))
		check(t, r.to, tree{"new/f": "F"})
	})
}

func TestCopy_SourceChanges(t *testing.T) {
	const size = 1 << 20
	for name, change := range map[string]func(*os.File) error{
		"overwritten":            func(f *os.File) error { _, err := f.WriteString(random(2, size)); return err },
		"overwritten and longer": func(f *os.File) error { _, err := f.WriteString(random(2, size+1)); return err },
		"shrinks":                func(f *os.File) error { return f.Truncate(10) },
		"time restored": func(f *os.File) error {
			then := stat(t, f.Name()).ModTime()
			_, err := f.WriteString(random(2, size))
			return errors.Join(err, os.Chtimes(f.Name(), then, then))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBothDirections(t, func(t *testing.T, r *rig) {
				create(t, r.from, tree{"a": random(1, size)})
				f, err := os.OpenFile(filepath.Join(r.from, "a"), os.O_WRONLY, 0)
				must(t, err)
				defer f.Close()
				r.at(size/2, func() { err = change(f) })
				r.copy("a", "")
				must(t, err)
				check(t, r.to, read(t, r.from))
			})
		})
	}
}

func TestCopy_SourceKeepsChanging(t *testing.T) {
	inBothDirections(t, func(t *testing.T, r *rig) {
		create(t, r.from, tree{"a": random(1, 1<<20), "b": "B"})
		create(t, r.to, tree{"a": "old"})
		f, err := os.OpenFile(filepath.Join(r.from, "a"), os.O_WRONLY, 0)
		must(t, err)
		defer f.Close()
		r.tap = func(sent int) error { // as a database does, it grows and changes its header
			_, err := f.WriteAt(fmt.Append(nil, sent), 0)
			return errors.Join(err, f.Truncate(int64(1<<20+sent)))
		}
		r.want(r.newCopy("a", "b", ""), "error", "a: the file has changed")
		check(t, r.to, tree{"a": "old", "b": "B"})
	})
}

func wantOmission(t *testing.T, c *Copy) {
	t.Helper()
	if failures, omissions := c.Progress.Failures.Load(), c.Progress.Omissions.Load(); failures != 1 || omissions != 1 {
		t.Errorf("the copy has %d failures and %d omissions, want one of each", failures, omissions)
	}
}

func TestCopy_SourceGrows(t *testing.T) {
	inBothDirections(t, func(t *testing.T, r *rig) {
		const size = 300_000
		create(t, r.from, tree{"log": random(1, size)})
		f, err := os.OpenFile(filepath.Join(r.from, "log"), os.O_WRONLY|os.O_APPEND, 0)
		must(t, err)
		defer f.Close()
		r.tap = func(int) error { _, err := f.WriteString("line\n"); return err }
		checkCopy := func(got string) {
			if len(got) < size || !strings.HasPrefix(read(t, r.from)["log"], got) || !strings.Contains(fmt.Sprint(r.problems), fmt.Sprint("first ", len(got))) {
				t.Errorf("the copy has %d bytes after %q, want that much of the source", len(got), r.problems)
			}
		}
		wantOmission(t, r.want(r.newCopy("log", ""), "error", "log: the file has grown"))
		checkCopy(read(t, r.to)["log"])
		if !r.upload {
			var out strings.Builder
			c := r.newCopy("log", "-")
			c.Output = &out
			wantOmission(t, r.want(c, "error", "log: the file has grown"))
			checkCopy(out.String())
		}
	})
}

// A file that moves from a directory that has not been read into one that has is in no list.
func TestCopy_DirectoryChanges(t *testing.T) {
	inBothDirections(t, func(t *testing.T, r *rig) {
		create(t, r.from, tree{"d/a": random(1, 1<<20)})
		r.at(1<<19, func() { create(t, r.from, tree{"d/new": ""}) })
		r.want(r.newCopy("d", "copy"), "error", errDirChanged.Error())
		r.copy("d", "copy/")
		check(t, r.to, tree{"copy/a": random(1, 1<<20), "copy/new": ""})
	})
}

func TestCopy_TargetChanges(t *testing.T) {
	tier.Slow(t)
	for name, change := range map[string]func(to string) error{
		"moved":             func(to string) error { return os.Rename(to, to+".moved") },
		"directory moved":   func(to string) error { return os.Rename(to+"/d/sub", to+"/d/moved") },
		"directory removed": func(to string) error { return os.RemoveAll(to + "/d/sub") },
		"partial removed":   func(to string) error { return os.Remove(to + "/d/sub/.a.part") },
		"partial replaced": func(to string) error {
			return errors.Join(os.Remove(to+"/d/sub/.a.part"), os.WriteFile(to+"/d/sub/.a.part", []byte("other"), 0o600))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBothDirections(t, func(t *testing.T, r *rig) {
				files := tree{"d/sub/a": random(1, 1<<20)}
				create(t, r.from, files)
				var err error
				r.at(1<<19, func() { err = change(r.to) })
				if got := r.attempt(r.newCopy("d", "")); err != nil || !strings.Contains(got, errMoved.Error()) {
					t.Errorf("the copy has reported %q (%v), want %q", got, err, errMoved)
				}
				must(t, os.MkdirAll(r.to, 0o777), os.RemoveAll(r.to+"/d/moved"))
				r.copy("d", "")
				check(t, r.to, files)
			})
		})
	}
}

func TestCopy_TwoToOneName(t *testing.T) {
	tier.Slow(t)
	for _, source := range []string{"d/a", "d"} {
		t.Run(source, func(t *testing.T) {
			t.Parallel()
			r, other := newRig(t, true), newRig(t, false)
			other.to = r.to
			create(t, r.from, tree{"d/a": random(1, 1<<20)})
			create(t, other.from, tree{"d/a": "other", "d/0": "other"})
			r.at(1<<19, func() { other.want(other.newCopy(source, "new"), ErrBusy.Error()) })
			r.copy(source, "new")
			check(t, r.to, tree{"new" + strings.TrimPrefix("d/a", source): random(1, 1<<20)})
		})
	}
}

// The rest of a tree arrives if one entry cannot be stored, and a large file is not sent in vain.
func TestCopy_Obstacles(t *testing.T) {
	inBothDirections(t, func(t *testing.T, r *rig) {
		create(t, r.from, tree{"d/a": random(1, 4<<20), "d/b/c": "C", "d/z": "Z"})
		create(t, r.to, tree{"d/a": "/", "d/b": "B"})
		c := r.newCopy("d", "")
		if got := r.attempt(c); len(r.problems) != 2 || !strings.Contains(got, "d/a: it is a directory") || !strings.Contains(got, "d/b: it is not a directory") {
			t.Errorf("the copy has reported %q", got)
		}
		check(t, r.to, tree{"d/a": "/", "d/b": "B", "d/z": "Z"})
		if moved := c.Progress.Moved.Load(); moved >= 4<<20 {
			t.Errorf("the sender has sent all %d bytes of a rejected file", moved)
		}
	})
}

func TestCopy_NameOfPartialFile(t *testing.T) {
	inBothDirections(t, func(t *testing.T, r *rig) {
		create(t, r.from, tree{"d/a": "A", "d/.a.part": "P"})
		r.want(r.newCopy("d", ""), "error", ".a.part: the name is needed")
		r.want(r.newCopy("d/.a.part", "d/a", "d"), "error", ".a.part: the name is needed")
		check(t, r.to, tree{"d/a": "A"})
	})
}

func TestCopy_Input(t *testing.T) {
	r, data := newRig(t, true), random(1, 300_000)
	input := func(in io.Reader) *Copy {
		c := r.newCopy("-", "a")
		c.Input = in
		return c
	}
	r.want(input(io.MultiReader(strings.NewReader(data), iotest.ErrReader(errors.New("broken")))), "error: standard input: broken")
	r.cutAt(200_000)
	r.want(input(strings.NewReader(data)), ErrInterrupted.Error())
	check(t, r.to, nil) // no copy could continue with a partial file
	r.tap = nil
	r.want(input(strings.NewReader(data)))
	check(t, r.to, tree{"a": data})
}

type failingWriter struct{}

func (failingWriter) Write([]byte) (int, error) { return 0, errors.New("broken") }

func TestCopy_Output(t *testing.T) {
	r, data := newRig(t, false), random(1, 1<<20)
	create(t, r.from, tree{"a": data, "d": "/"})
	output := func(source string, out io.Writer) *Copy {
		c := r.newCopy(source, "-")
		c.Output = out
		return c
	}
	var got bytes.Buffer
	if r.want(output("a", &got)); got.String() != data {
		t.Errorf("the output has %d bytes that differ from the source", got.Len())
	}
	r.want(output("a", failingWriter{}), "failure: standard output: broken")
	r.want(output("none", io.Discard), "failure: b:none: no such file")
	r.want(output("d", io.Discard), "failure: b:d: it is a directory")
	r.at(1<<19, func() { create(t, r.from, tree{"a": random(2, 1<<20)}) })
	r.want(output("a", io.Discard), "failure: b:a: the file has changed")
	check(t, r.to, nil)
}

func TestCopy_TildeMustExist(t *testing.T) {
	r := newRig(t, true)
	create(t, r.from, tree{"a": "first", "b": "second"})
	for _, target := range []string{"~", "~/", "~/a"} {
		if report := r.attempt(r.newCopy("a", target)); !strings.Contains(report, "not in a home directory") {
			t.Errorf("the copy to %s has reported %q", target, report)
		}
	}
	r.copy("a", "./~")
	r.copy("b", "~")
	check(t, r.to, tree{"~": "second"})
}
