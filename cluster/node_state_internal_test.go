package cluster

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kith/node"
)

func TestOpenState_GenerationRises(t *testing.T) {
	n := &Node{StateFile: filepath.Join(t.TempDir(), "a.key.state")}
	if err := os.WriteFile(n.StateFile, []byte("1701161221000\n"), 0o600); err != nil { // the format of the first versions
		t.Fatal(err)
	}
	now := time.UnixMilli(1701161221917)
	for _, step := range []struct {
		name string
		now  time.Time
		want uint64
	}{
		{"file of a first version", now, 1701161221917},
		{"same millisecond", now, 1701161221918},
		{"one second later", now.Add(time.Second), 1701161222917},
		{"clock set back by 10 years", now.AddDate(-10, 0, 0), 1701161222918},
		{"clock before 1970", time.UnixMilli(-7), 1701161222919},
		{"clock 10 years ahead", now.AddDate(10, 0, 0), 2016780421917},
		{"clock right again", now, 2016780421918},
	} {
		if k := n.openState(node.ID{1}, slog.New(slog.DiscardHandler), step.now); k.last.Generation != step.want {
			t.Errorf("%s: openState = %+v, want generation %d", step.name, k, step.want)
		}
	}
}

func TestOpenState_RenamesUnusableFile(t *testing.T) {
	dir := t.TempDir()
	now := time.UnixMilli(1701161221917)
	other := &Node{StateFile: filepath.Join(dir, "of another node")}
	other.openState(node.ID{2}, slog.Default(), now)
	for name, content := range map[string]string{"garbage": "x", "huge": string(make([]byte, 1<<20)), "empty": ""} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"of another node", "garbage", "huge", "empty"} {
		file := filepath.Join(dir, name)
		var log strings.Builder
		n := &Node{StateFile: file}
		k := n.openState(node.ID{1}, slog.New(slog.NewTextHandler(&log, nil)), now)
		if k.last.Generation != 1701161221917 || !strings.Contains(log.String(), "it is now "+file+".bad1") {
			t.Errorf("%s: openState = %+v; want the time as generation, and the new name in the log:\n%s", name, k, log.String())
		}
		if _, err := os.Stat(file + ".bad1"); err != nil {
			t.Errorf("%s: the file was not renamed: %v", name, err)
		}
		if k = n.openState(node.ID{1}, slog.Default(), now); k.last.Generation != 1701161221918 {
			t.Errorf("%s: the next openState = %+v, want generation 1701161221918", name, k)
		}
	}
}

func TestOpenState_Unwritable(t *testing.T) {
	path := filepath.Join(t.TempDir(), "no", "such")
	now := time.UnixMilli(1701161221917)
	for _, n := range []*Node{{StateFile: path}, {Key: path}} {
		var log strings.Builder
		k := n.openState(node.ID{1}, slog.New(slog.NewTextHandler(&log, nil)), now)
		if k.last.Generation != 1701161221917 || !strings.Contains(log.String(), "cannot write the state file") {
			t.Errorf("openState with an unwritable file = %+v, want the time as generation, and a warning in the log:\n%s", k, log.String())
		}
	}
	if k := new(Node).openState(node.ID{1}, slog.Default(), now); k.last.Generation != 1701161221917 {
		t.Errorf("openState without a file = %+v, want the time as generation", k)
	}
}
