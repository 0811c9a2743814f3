package cluster_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kith/cluster"
	"kith/p2p/p2ptest"
)

func TestStateFile_GenerationRisesWithEachRun(t *testing.T) {
	dir := testCerts(t)
	state := dir.KeyPath("a") + ".state"
	if err := os.WriteFile(state, []byte("4102444800000\n"), 0o600); err != nil { // the year 2100
		t.Fatal(err)
	}
	for i := range uint64(3) {
		n := start(t, onSockets(dir, "a", "127.0.0.1"))
		if got, want := n.ID().Generation, 4102444800001+i; got != want {
			t.Errorf("generation of run %d = %d, want %d", i, got, want)
		}
		n.Close()
	}
}

// A node starts without its state file, and writes it as soon as that is possible.
func TestStateFile_WrittenLater(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		dir, log := filepath.Join(t.TempDir(), "missing"), new(logBuffer)
		n := inMemory(net, "a")
		n.StateFile, n.Logger = filepath.Join(dir, "a"), log.logger()
		start(t, n)
		time.Sleep(time.Hour)
		if count := strings.Count(log.String(), "state file"); !log.has("WARN", "cannot write the state file", n.StateFile) || count != 1 {
			t.Errorf("%d lines about the state file, want one warning:\n%s", count, log)
		}
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if _, err := os.Stat(n.StateFile); err != nil || !log.has("INFO", "state file written") {
			t.Errorf("the state file: %v; log:\n%s", err, log)
		}
	})
}

// A file that cannot be read is not replaced, because it may be usable later.
func TestStateFile_DirectoryInItsPlace(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		log := new(logBuffer)
		n := inMemory(net, "a")
		n.StateFile, n.Logger = t.TempDir(), log.logger()
		start(t, n)
		if !log.has("WARN", n.StateFile, "is not a file") {
			t.Errorf("the log does not name the cause:\n%s", log)
		}
	})
}

// A second node fails to start because the first one uses its address. The first must still write
// the state file.
func TestStateFile_AfterFailedStartOfAnotherRun(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		file := filepath.Join(t.TempDir(), "a")
		newRun := func() *cluster.Node {
			n := inMemory(net, "a")
			n.StateFile = file
			return n
		}
		a := start(t, newRun())
		time.Sleep(time.Minute)
		if err := newRun().Start(); err == nil {
			t.Fatal("Start with an address in use succeeds")
		}
		b := start(t, inMemory(net, "b", "a"))
		eventually(t, 5*time.Second, "b joins", func() bool { return alive(b) == 2 && alive(a) == 2 })
		time.Sleep(time.Minute)
		if got, err := os.ReadFile(file); err != nil || !strings.Contains(string(got), "\npeer kith://"+b.ID().ID.String()) {
			t.Errorf("the state file = %q, %v; want it to contain b", got, err)
		}
	})
}

func TestStateFile_Superseded(t *testing.T) {
	onLAN(t, func(t *testing.T, net *p2ptest.Network) {
		const content = "written by the newer run"
		file := filepath.Join(t.TempDir(), "b")
		a, b := start(t, inMemory(net, "a")), inMemory(net, "b", "a")
		b.StateFile = file
		start(t, b)
		eventually(t, time.Second, "b has something to write", func() bool { return alive(b) == 2 && alive(a) == 2 })
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		newer := inMemory(net, "b", "a")
		newer.ListenAddr = "b:38081"
		start(t, newer)
		<-b.Done()
		if got, err := os.ReadFile(file); err != nil || string(got) != content {
			t.Errorf("the state file = %q, %v; want it unchanged", got, err)
		}
	})
}
