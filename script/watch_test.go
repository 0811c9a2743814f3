package script_test

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kith/cluster"
	"kith/internal/tier"
	"kith/script"
)

// modifyFile changes a file and sets a later time, because file times may have a low resolution.
func modifyFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	later := time.Now().Add(time.Duration(len(text)) * time.Second)
	if err := os.Chtimes(path, later, later); err != nil {
		t.Fatal(err)
	}
}

func waitReply(t *testing.T, r *testProgram, b *cluster.Node, want string) {
	t.Helper()
	eventually(t, "the reply is not "+want, func() bool {
		got, err := request(t, b, r.node, 1, "", timeout)
		if err != nil {
			t.Fatalf("Request = %v", err)
		}
		return got == want
	})
}

func TestWatch(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	r, b := withPeer(t, `exports.handle = async (reply, msg) => { if (msg.length) { console.log("begun"); await new Promise((r) => setTimeout(r, 2000)) } return require("./words").word }`,
		`console.log("ready")`, func(p *script.Program) {
			p.Watch = true
			write(t, filepath.Join(filepath.Dir(p.File), "words.js"), []byte(`exports.word = "one"`))
		})
	dir := filepath.Dir(r.program.File)
	id := r.node.ID()
	waitReply(t, r, b, "one")

	old := make(chan string, 1)
	go func() {
		reply, err := request(t, b, r.node, 1, "hold", timeout)
		if err != nil {
			reply = err.Error()
		}
		old <- reply
	}()
	r.waitStdout("begun")
	modifyFile(t, filepath.Join(dir, "words.js"), `exports.word = "two!"`)
	waitReply(t, r, b, "two!")
	r.waitStderr("words.js has changed: reloaded in VM 1\n")
	if got := <-old; got != "one" {
		t.Errorf("call during the change = %q, want the reply of the old code", got)
	}

	modifyFile(t, filepath.Join(dir, "handler.js"), `exports.handle = (`)
	r.waitStderr("handler.js has changed but cannot be loaded; still using the previous version: ")
	waitReply(t, r, b, "two!")
	modifyFile(t, filepath.Join(dir, "handler.js"), `exports.other = () => {}`)
	r.waitStderr(`no export "handle"; it exports other`)
	waitReply(t, r, b, "two!")
	modifyFile(t, filepath.Join(dir, "handler.js"), `exports.handle = () => "three"`)
	waitReply(t, r, b, "three")

	modifyFile(t, filepath.Join(dir, "main.js"), `// another one altogether`)
	r.waitStderr("main.js has changed: restart the program to run the new version\n")
	if r.node.ID() != id || r.node.Err() != nil {
		t.Error("the node was restarted")
	}
}

func TestWatch_Off(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		r, b := withPeer(t, `exports.handle = () => "one"`, "", nil)
		modifyFile(t, filepath.Join(filepath.Dir(r.program.File), "handler.js"), `exports.handle = () => "two"`)
		time.Sleep(700 * time.Millisecond)
		waitReply(t, r, b, "one")
	})
}

// An open connection keeps the old code, and the next one gets the new code.
func TestWatch_Connections(t *testing.T) {
	tier.Slow(t)
	const handler = `exports.handle = async (c) => { await c.write("one"); await c.read(); await c.write("old") }`
	r, dial := dialScript(t, handler, func(p *script.Program) { p.Watch = true })
	read := func(c net.Conn) string {
		text := make([]byte, 3)
		if _, err := io.ReadFull(c, text); err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	old := dial()
	defer old.Close()
	if got := read(old); got != "one" {
		t.Errorf("the handler has sent %q", got)
	}
	modifyFile(t, filepath.Join(filepath.Dir(r.program.File), "handler.js"), strings.Replace(handler, "one", "two", 1))
	r.waitStderr("handler.js has changed: reloaded in VM 1\n")
	fresh := dial()
	defer fresh.Close()
	if got := read(fresh); got != "two" {
		t.Errorf("the new handler has sent %q", got)
	}
	_, _ = old.Write([]byte("x"))
	if got := read(old); got != "old" {
		t.Errorf("the old handler has sent %q", got)
	}
}
