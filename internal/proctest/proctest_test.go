package proctest

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kith/internal/tier"
)

type testFunc func()

func (f testFunc) Run() int {
	f()
	return 7
}

func TestRun_SeparatesFromUser(t *testing.T) {
	user := filepath.Join(t.TempDir(), strings.Repeat("x", 50))
	if err := os.Mkdir(user, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, entry := range os.Environ() { // restores what Run removes
		if name, value, _ := strings.Cut(entry, "="); name != "" {
			t.Setenv(name, value)
		}
	}
	replaced := []string{"HOME", "LocalAppData", "TMPDIR", "XDG_RUNTIME_DIR", "XDG_CACHE_HOME", "KITH_NODE", "KITH_SEEDS"}
	for _, name := range append(replaced, testVariables...) {
		t.Setenv(name, user)
	}
	code := Run(testFunc(func() {
		for _, name := range replaced {
			if value := os.Getenv(name); value != "" && value != root {
				t.Errorf("$%s = %s, want nothing or %s", name, value, root)
			}
		}
		for _, name := range testVariables {
			if value := os.Getenv(name); value != user {
				t.Errorf("$%s = %s, want %s", name, value, user)
			}
		}
	}))
	if _, err := os.Stat(root); code != 7 || !os.IsNotExist(err) {
		t.Errorf("Run = %d, and Stat of its directory = %v; want 7 and no directory", code, err)
	}
}

func TestAddress_IsReserved(t *testing.T) {
	seen := make(map[string]bool)
	for range 100 { // without the locks, two of them would almost certainly be equal
		address := Address(t)
		if seen[address] {
			t.Fatalf("Address has returned %s twice", address)
		}
		seen[address] = true
	}
}

func TestCheckFree_ChecksUDP(t *testing.T) {
	address := Address(t)
	udp, err := net.ListenPacket("udp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	if checkFree(address) == nil {
		t.Errorf("checkFree(%s) = nil, although the UDP port is in use", address)
	}
}

func TestPoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, attempts := time.Now(), 0
		ok := Poll(time.Minute, func() bool {
			attempts++
			return time.Since(began) >= 7*time.Second
		})
		if took := time.Since(began); !ok || attempts > 30 || took > 7500*time.Millisecond {
			t.Errorf("Poll = %t after %d attempts and %v, want true after at most 30 and 7.5s", ok, attempts, took)
		}
		if Poll(time.Minute, func() bool { return false }) {
			t.Error("Poll = true, although no attempt has succeeded")
		}
	})
}

func TestBuild_Program(t *testing.T) {
	tier.Integration(t)
	dir := t.TempDir()
	source, program := filepath.Join(dir, "main.go"), filepath.Join(dir, "main.exe")
	if err := os.WriteFile(source, []byte(`package main; func main() { print("hello") }`), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := Build(program, source); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(program).CombinedOutput(); err != nil || string(out) != "hello" {
		t.Errorf("the program prints %q, %v; want hello", out, err)
	}
}

func TestBuild_DisablesCache(t *testing.T) {
	tier.Integration(t)
	for range 2 {
		out, err := exec.Command("go", "test", "-vet=off", "-run", "^TestBuild_Program$", ".").CombinedOutput()
		if err != nil {
			t.Fatalf("go test: %v\n%s", err, out)
		}
		if strings.Contains(string(out), "(cached)") {
			t.Errorf("go test has not run the test: %s", out)
		}
	}
}
