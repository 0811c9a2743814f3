package accesslog

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"unicode"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func start(t *testing.T, path string, callback func(Entry)) *Log {
	l := &Log{Path: path, Callback: callback, Logger: slog.New(slog.DiscardHandler)}
	l.Start()
	t.Cleanup(l.Close)
	return l
}

func readAll(t *testing.T, path string) (all []Entry, damaged int) {
	t.Helper()
	damaged, err := Read(path, func(e Entry) error {
		all = append(all, e)
		return nil
	})
	must(t, err)
	return all, damaged
}

func TestLog_SummarizesEachMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lines, counts := map[string]int{}, map[string]uint64{}
		l := start(t, "", func(e Entry) {
			lines[e.Event]++
			counts[e.Event] += e.Count
		})
		var calls Counter
		var callers sync.WaitGroup
		for range 4 {
			callers.Go(func() {
				for range 150 {
					if calls.Add(1) {
						l.Track(Caller{Member: "ann"}, &calls)
					}
					l.Refuse(Caller{Member: "bob"}, "no")
					time.Sleep(time.Second)
				}
			})
		}
		callers.Wait()
		time.Sleep(time.Hour)
		l.Close()
		if lines[Requests] != 3 || lines[Refused] != 3*(maxRefusals+1) || counts[Requests] != 600 || counts[Refused] != 600 {
			t.Errorf("600 requests and refusals in 3 minutes have the lines %v and the counts %v", lines, counts)
		}
	})
}

func TestLog_CountsWhatABlockedCallbackLoses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		counts, release := map[string]uint64{}, make(chan struct{})
		l := start(t, "", func(e Entry) {
			<-release
			counts[e.Event] += e.Count
		})
		l.Record(Entry{Event: Accepted})
		synctest.Wait()
		for i := range maxQueue + maxTracked + 1 {
			calls := new(Counter)
			calls.Add(1)
			l.Track(Caller{Port: uint16(i)}, calls)
		}
		close(release)
		l.Close()
		if counts[Requests] != maxQueue+1 || counts[Lost] != maxTracked {
			t.Errorf("counts = %v, want %d requests and %d lost", counts, maxQueue+1, maxTracked)
		}
	})
}

func TestLog_CountsWhatTheFileLoses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "missing", "log")
		l := start(t, path, nil)
		for range 3 {
			l.Record(Entry{Event: Accepted})
			if err := l.Flush(t.Context()); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("Flush = %v, want ErrNotExist", err)
			}
		}
		must(t, os.Mkdir(filepath.Dir(path), 0o700))
		time.Sleep(retryInterval + time.Second)
		must(t, l.Err())
		if all, _ := readAll(t, path); len(all) != 1 || all[0].Event != Lost || all[0].Count != 3 {
			t.Errorf("the file has %+v, want 3 lost entries", all)
		}
	})
}

func TestFile_Rotates(t *testing.T) {
	dir := t.TempDir()
	f := &file{path: filepath.Join(dir, "log"), maxSize: 2000}
	var entries []Entry
	for i := range uint64(100) {
		entries = append(entries, Entry{Event: Requests, Count: i})
	}
	must(t, f.write(entries))
	files, err := os.ReadDir(dir)
	must(t, err)
	for _, file := range files {
		if info, err := file.Info(); err != nil || info.Size() > 2000 || len(files) != 2 {
			t.Errorf("one of %d files is %+v, %v", len(files), info, err)
		}
	}
	all, _ := readAll(t, f.path)
	if len(all) < 30 || all[len(all)-1].Count != 99 || all[0].Count != uint64(100-len(all)) {
		t.Errorf("the files have %+v, want the latest entries without a gap", all)
	}
}

// accepted returns different entries of about 60 bytes each.
func accepted(n int) (entries []Entry) {
	for port := range uint16(n) {
		entries = append(entries, Entry{Event: Accepted, Port: port})
	}
	return entries
}

func TestFile_LeavesRotationToAnotherProgram(t *testing.T) {
	for suffix, limit := range map[string]int64{".1": 20000, ".1.gz": 20000, "-20261224": 20000, ".bak": 2000, "-2.log": 2000} {
		f := &file{path: filepath.Join(t.TempDir(), "log"), maxSize: 2000}
		must(t, os.WriteFile(f.path+suffix, nil, 0o600))
		if f.mustRotate(f.path, limit-1) || !f.mustRotate(f.path, limit) {
			t.Errorf("beside log%s, the limit is not %d", suffix, limit)
		}
	}
}

func TestFile_CreatesTheTargetOfALink(t *testing.T) {
	dir := t.TempDir()
	f := &file{path: filepath.Join(dir, "link"), maxSize: maxSize}
	must(t, os.Symlink("target", f.path))
	must(t, f.write([]Entry{{Event: Accepted}}))
	if all, _ := readAll(t, filepath.Join(dir, "target")); len(all) != 1 {
		t.Errorf("the target has %+v, want one entry", all)
	}
}

func TestFile_ContinuesAfterIncompleteLine(t *testing.T) {
	f := &file{path: filepath.Join(t.TempDir(), "log"), maxSize: maxSize}
	must(t, os.WriteFile(f.path, []byte(`{"time":"20`), 0o600))
	must(t, f.write([]Entry{{Event: Accepted}}))
	if all, damaged := readAll(t, f.path); len(all) != 1 || damaged != 1 {
		t.Errorf("Read = %+v and %d damaged lines, want one of each", all, damaged)
	}
}

// Any text remains one printable entry, and any file yields only such entries.
func FuzzScan(f *testing.F) {
	f.Add("\"}\n{\"event\":\"accepted\",\"member\":\"\\u001b[2J\"}\n\x1b\xff\u202e")
	f.Add(strings.Repeat("<", 2*maxLine))
	f.Fuzz(func(t *testing.T, text string) {
		count := 0
		check := func(e Entry) error {
			count++
			if strings.ContainsFunc(e.Event+e.Member+e.ID+e.Service+e.Path+e.Reason, func(r rune) bool { return !unicode.IsPrint(r) }) {
				t.Errorf("%#v is not printable", e)
			}
			return nil
		}
		var l Log
		l.Record(Entry{Event: "x" + text, Member: text, ID: text, Service: text, Path: text, Reason: text})
		must(t, check(l.queue[0]))
		lines, _, err := encode(l.queue, 1)
		must(t, err)
		if damaged, err := scan(lines, check); count != 2 || damaged != 0 || err != nil {
			t.Errorf("scan(%q) = %d entries, %d damaged lines, %v", lines, count-1, damaged, err)
		}
		_, err = scan([]byte(text), check)
		must(t, err)
	})
}
