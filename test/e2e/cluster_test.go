package e2e

import (
	"bytes"
	"crypto/rand"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"kith/internal/tier"
)

const interval = time.Second // between heartbeats of the fast profile

// newOpensslCA creates the CA and node certificates with openssl only. The map contains the options
// for each key.
func newOpensslCA(t *testing.T, nodes map[string][]string) string {
	t.Helper()
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("SKIP openssl: no tool")
	}
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	writeFile(t, at("ext"), []byte("extendedKeyUsage=serverAuth,clientAuth\nkeyUsage=digitalSignature\n"))
	mustRun(t, "openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-keyout", at("ca.key"), "-out", at("ca.pem"), "-subj", "/CN=ossl", "-days", "30")
	for name, key := range nodes {
		args := append([]string{"openssl", "req", "-newkey"}, key...)
		mustRun(t, append(args, "-nodes", "-keyout", at(name+".key"), "-out", at(name+".csr"), "-subj", "/CN="+name)...)
		mustRun(t, "openssl", "x509", "-req", "-in", at(name+".csr"), "-CA", at("ca.pem"), "-CAkey", at("ca.key"), "-days", "10", "-extfile", at("ext"), "-out", at(name+".crt"))
	}
	return dir
}

// Three machines listen on all their addresses and have one seed.
func TestCluster_OpensslCertificates(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	l := newLab(t)
	p256 := []string{"ec", "-pkeyopt", "ec_paramgen_curve:P-256"}
	w := newTestCluster(t, l, newOpensslCA(t, map[string][]string{"a": {"ed25519"}, "b": p256, "c": {"ed25519"}}))
	a := w.startMember("a", nil)
	b := w.startMember("b", nil, a)
	c := w.startMember("c", map[string]any{"serve": []any{map[string]any{"port": 8081, "name": "cat", "mode": "request", "command": []string{"cat"}}}}, a)
	for _, m := range []*member{a, b, c} {
		m.waitState("alive", "a", "b", "c")
		for _, of := range []*member{a, b, c} {
			if v := m.members()[of.name]; v.ID != of.id || v.Generation != of.gen || v.Address != of.addr || v.Self != (m == of) {
				t.Errorf("%s reports %+v, want %s/%d at %s", m.name, v, of.id, of.gen, of.addr)
			}
		}
	}
	t.Run("call", func(t *testing.T) { testCalls(t, a, b, c) })
	t.Run("crash", func(t *testing.T) { testCrash(t, a, b, c) })
	t.Run("leave", func(t *testing.T) { testLeave(t, a, b, c) })
	for _, m := range []*member{a, b} {
		m.signal(syscall.SIGTERM)
		if code := m.exit(); code != 0 {
			t.Errorf("%s exited with %d, want 0\n%s", m.name, code, m.log.tail())
		}
	}
}

// testCalls calls a port that is served by tr, and sends 10 MiB there and back.
func testCalls(t *testing.T, a, b, c *member) {
	if _, err := exec.LookPath("tr"); err != nil {
		t.Skip("SKIP tr: no tool")
	}
	serving := launch(t, nil, b.cluster.kith, "--node", b.sock, "serve", "8080", "--name", "upper", "--", "tr", "a-z", "A-Z")
	eventually(t, maxWait, "the port is served", func() bool { return serving.log.line("port 8080") != "" })
	for _, peer := range []string{"b", b.id, b.id[:12]} {
		r := a.run("call", peer, "8080", "hello")
		if r.out != "HELLO" || r.code != 0 {
			t.Errorf("call %s = %+v, want HELLO", peer, r)
		}
	}
	big := make([]byte, 10<<20)
	if _, err := rand.Read(big); err != nil {
		t.Fatal(err)
	}
	r := b.cluster.run(string(big), "--node", b.sock, "call", "c", "8081", "-", "--timeout", maxWait.String())
	if r.code != 0 || r.out != string(big) {
		t.Errorf("10 MiB came back as %d bytes, exit %d: %s", len(r.out), r.code, r.err)
	}
	testExitCodes(t, a, serving)
}

func testExitCodes(t *testing.T, a *member, serving *child) {
	a.run("call", "b", "9999", "x").want(t, "call of a port without handler", 6, "no such port")
	a.run("call", "nobody", "8080", "x").want(t, "call of an unknown member", 6, "nobody")
	a.run("call", "b", "0", "x").want(t, "call of port 0", 2)
	a.run("send", "b", "8080", "x").want(t, "send to a port for requests", 7, "wrong mode")
	a.run("frobnicate").want(t, "an unknown command", 2)
	a.cluster.run("", "--node", filepath.Join(a.cluster.dir, "nothing.sock"), "members").want(t, "members without a running node", 4, "no running node")
	slow := launch(t, nil, a.cluster.kith, "--node", a.sock, "serve", "8090", "--", "sleep", "600")
	eventually(t, maxWait, "the slow port is served", func() bool { return slow.log.line("port 8090") != "" })
	a.run("call", "self", "8090", "x", "--timeout", "300ms").want(t, "call of a slow port", 5)
	bad := launch(t, nil, a.cluster.kith, "--node", a.sock, "serve", "8091", "--", "sh", "-c", "echo it broke >&2; exit 3")
	eventually(t, maxWait, "the bad port is served", func() bool { return bad.log.line("port 8091") != "" })
	a.run("call", "self", "8091", "x").want(t, "call of a failing port", 1, "it broke")
	serving.signal(syscall.SIGINT)
	if code := serving.exit(); code != 0 {
		t.Errorf("kith serve exited with %d after Ctrl-C, want 0", code)
	}
	eventually(t, maxWait, "the port is closed", func() bool { return a.run("call", "b", "8080", "x").code == 6 })
}

// testCrash kills and restarts c. The others must report one failure and one join.
func testCrash(t *testing.T, a, b, c *member) {
	old := c.gen
	killed := time.Now()
	c.kill()
	for _, m := range []*member{a, b} {
		if e := m.waitEvent("c", "dead", killed); e.Generation != old {
			t.Errorf("%s reported generation %d dead, want %d", m.name, e.Generation, old)
		}
	}
	c.start()
	if c.gen <= old {
		t.Errorf("generation %d after %d", c.gen, old)
	}
	for _, m := range []*member{a, b} {
		m.waitState("alive", "a", "b", "c")
		joins := m.events("c", "joined")
		if len(joins) != 2 || joins[1].Generation != c.gen {
			t.Errorf("%s reported the joins of c as %+v, want generations %d and %d", m.name, joins, old, c.gen)
		}
		if dead := m.events("c", "dead"); len(dead) != 1 {
			t.Errorf("%s reported c dead %d times: %+v", m.name, len(dead), dead)
		}
	}
	if dead := append(c.events("a", "dead"), c.events("b", "dead")...); len(dead) > 0 {
		t.Errorf("c reported others dead: %+v", dead)
	}
}

// testLeave makes c leave. The others must report that it left, not that it failed.
func testLeave(t *testing.T, a, b, c *member) {
	asked := time.Now()
	c.run("leave").want(t, "leave", 0)
	if code := c.exit(); code != 0 {
		t.Errorf("kith up exited with %d after a leave, want 0", code)
	}
	for _, m := range []*member{a, b} {
		m.waitEvent("c", "left", asked)
		m.waitState("left", "c")
	}
	time.Sleep(2 * interval) // detecting a silent member takes longer, but a closed session is noticed immediately
	for _, m := range []*member{a, b} {
		if dead := m.events("c", "dead", "suspect"); len(dead) > 1 { // the first is from testCrash
			for _, e := range dead {
				if e.Time.After(asked) {
					t.Errorf("%s reported about c, which has left: %s", m.name, e.Text)
				}
			}
		}
		if s := m.members()["c"].State; s != "left" && s != "" {
			t.Errorf("%s reports c, which has left, as %s", m.name, s)
		}
	}
}

// Both logs contain the reason.
func TestCluster_RejectsOtherCA(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	dir, other := newCA(t, "a"), newCA(t, "x")
	a := newTestCluster(t, nil, dir).startMember("a", nil)
	x := newTestCluster(t, nil, other).startMember("x", nil, a)
	eventually(t, maxWait, "the log of a", func() bool { return a.log.line("refused", "bad certificate") != "" })
	eventually(t, maxWait, "the log of x", func() bool { return x.log.line("unknown authority") != "" })

	// Now x trusts the CA of a, but a does not trust the CA of x.
	x.kill()
	writeFile(t, filepath.Join(other, "ca.pem"), bytes.Join([][]byte{readFile(t, other, "ca.pem"), readFile(t, dir, "ca.pem")}, nil))
	x.start()
	eventually(t, maxWait, "the log of a", func() bool { return a.log.line("refused", "certificate of x signed by unknown authority") != "" })
	eventually(t, maxWait, "the log of x", func() bool {
		return x.log.line("the seed rejects this node", "certificate of x signed by unknown authority") != ""
	})
	for _, m := range []*member{a, x} {
		if all := m.members(); len(all) != 1 {
			t.Errorf("%s reports %+v, want only itself", m.name, all)
		}
	}
}

func readFile(t *testing.T, path ...string) []byte {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// Rule: without valid certificates, a node never listens.
func TestUp_RejectsInvalidCertificateFiles(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	good := newCA(t, "a")
	for _, file := range []string{"ca.pem", "a.crt", "a.key"} {
		for how, data := range map[string][]byte{"empty": {}, "garbage": []byte("garbage"), "missing": nil, "another": readFile(t, newCA(t, "a"), file)} {
			dir := t.TempDir()
			for _, f := range []string{"ca.pem", "a.crt", "a.key"} {
				if f != file {
					writeFile(t, filepath.Join(dir, f), readFile(t, good, f))
				} else if data != nil {
					writeFile(t, filepath.Join(dir, f), data)
				}
			}
			w := newTestCluster(t, nil, dir)
			conf := w.writeConfig("a", "127.0.0.1:0", nil, nil)
			r := w.run("", "up", "-c", conf, "--admin", filepath.Join(dir, "a.sock"))
			r.want(t, "up with "+how+" "+file, 3, "kith: error: ")
			if strings.Contains(r.out+r.err, "listening") {
				t.Errorf("up with %s %s listened:\n%s%s", how, file, r.out, r.err)
			}
		}
	}
}
