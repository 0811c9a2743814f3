//go:build unix

package main

import (
	"bytes"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"kith/internal/slow"
)

// Both commands that run nodes can be services of systemd with Type=notify.
func TestServices_NotifySystemd(t *testing.T) {
	slow.Test(t)
	dir := t.TempDir()
	kith := func(args ...string) *exec.Cmd {
		cmd := exec.Command("kith", args...)
		cmd.Dir = dir
		return cmd
	}
	if out, err := kith("init", "--name", "a", "--listen", "127.0.0.1:0").CombinedOutput(); err != nil {
		t.Fatalf("kith init: %v\n%s", err, out)
	}
	script := `require("native/js_p2p.js").P2PNat.startP2P(require("./a.json"))`
	if err := os.WriteFile(filepath.Join(dir, "a.js"), []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"up", "-c", "a.json"}, {"run", "a.js"}} {
		t.Run(args[0], func(t *testing.T) { testNotifies(t, kith(args...)) })
	}
}

func testNotifies(t *testing.T, cmd *exec.Cmd) {
	socket := filepath.Join(t.TempDir(), "s")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	var output bytes.Buffer
	cmd.Stdout, cmd.Stderr = &output, &output
	cmd.Env = append(os.Environ(), "NOTIFY_SOCKET="+socket, "WATCHDOG_USEC=1000000", "XDG_RUNTIME_DIR="+t.TempDir())
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() {
		ended <- cmd.Wait()
		conn.Close()
	}()
	defer time.AfterFunc(scriptTimeout, func() { _ = cmd.Process.Kill() }).Stop()
	await := func(message string) {
		t.Helper()
		for b := make([]byte, 1000); ; {
			size, err := conn.Read(b)
			if err != nil {
				t.Fatalf("%v has ended without the message %s: %v\n%s", cmd.Args, message, <-ended, &output)
			}
			if strings.HasPrefix(string(b[:size]), message) {
				return
			}
		}
	}
	await("READY=1")
	await("STATUS=The only member")
	await("WATCHDOG=1")
	for _, step := range []struct {
		signal   os.Signal
		messages []string
	}{{syscall.SIGHUP, []string{"RELOADING=1", "READY=1"}}, {syscall.SIGTERM, []string{"STOPPING=1"}}} {
		if err := cmd.Process.Signal(step.signal); err != nil {
			t.Fatal(err)
		}
		for _, m := range step.messages {
			await(m)
		}
	}
	if err := <-ended; err != nil {
		t.Errorf("%v: %v\n%s", cmd.Args, err, &output)
	}
}
