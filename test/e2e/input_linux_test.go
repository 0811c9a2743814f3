package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"kith/internal/tier"
)

// memoryCap is the data limit of the commands in KiB. An idle one has mapped about 100 MiB of it, and reading
// a whole input of ten times 16 MiB would take another 320 MiB.
const memoryCap = 384 << 10

// An inputLimit is a limit that a command enforces on its input.
type inputLimit struct {
	what  string
	limit int
	// command returns the arguments for a size or a number n. If input is set, it returns standard input.
	command func(n int) []string
	input   func(n int) io.Reader
	// accepted is the exit code at the limit: 0, or that of a later step. refused is the one above the limit,
	// and message is part of that error.
	accepted, refused int
	message           string
}

// check runs the command at the limit, just above it, and at ten times the limit.
func (l inputLimit) check(t *testing.T, w *testCluster) {
	for _, n := range []int{l.limit, l.limit + 1, 10 * l.limit} {
		var input io.Reader
		if l.input != nil {
			input = l.input(n)
		}
		r, what := w.runCapped(input, l.command(n)...), fmt.Sprintf("%s of %d", l.what, n)
		if n > l.limit {
			r.want(t, what, l.refused, l.message)
		} else if r.want(t, what, l.accepted); strings.Contains(r.err, l.message) {
			t.Errorf("%s is refused: %s", what, r.err)
		}
	}
}

func (w *testCluster) capped(args ...string) []string {
	// Each thread has a stack that counts as data, so their size and number must not depend on the machine.
	return append([]string{"sh", "-c", fmt.Sprintf(`ulimit -s 1024 && ulimit -d %d && GOMAXPROCS=2 exec "$@"`, memoryCap), "sh", w.kith}, args...)
}

// runCapped runs a command with little memory. One that runs until Ctrl-C is stopped when it says so, and counts
// as successful.
func (w *testCluster) runCapped(input io.Reader, args ...string) result {
	ctx, cancel := context.WithTimeout(context.Background(), maxWait)
	defer cancel()
	argv := w.capped(args...)
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	errs := &untilReady{stop: cancel}
	cmd.Dir, cmd.Stdin, cmd.Stderr = w.dir, input, errs
	cmd.Env = append(os.Environ(), "XDG_RUNTIME_DIR="+w.dir)
	if err := cmd.Run(); cmd.ProcessState == nil {
		w.t.Errorf("kith %.200q: %v", args, err)
		return result{code: -1}
	}
	if errs.ready {
		return result{err: errs.text}
	}
	return result{err: errs.text, code: cmd.ProcessState.ExitCode()}
}

type untilReady struct {
	stop  func()
	text  string
	ready bool
}

func (u *untilReady) Write(b []byte) (int, error) {
	if u.text += string(b); strings.Contains(u.text, "Ctrl-C stops") {
		u.ready = true
		u.stop()
	}
	return len(b), nil
}

type spaces struct{}

func (spaces) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = ' '
	}
	return len(b), nil
}

// padded returns inputs of n bytes that begin with text.
func padded(text string) func(n int) io.Reader {
	return func(n int) io.Reader {
		return io.LimitReader(io.MultiReader(strings.NewReader(text), spaces{}), int64(n))
	}
}

// The functions below return a command of an inputLimit from a line, in which they replace %s.

func line(text string, value func(n int) string) func(int) []string {
	return func(n int) []string { return strings.Fields(strings.Replace(text, "%s", value(n), 1)) }
}

func withNumber(text string) func(int) []string { return line(text, strconv.Itoa) }

func withName(text string) func(int) []string {
	return line(text, func(n int) string { return strings.Repeat("x", n) })
}

func withPath(text string) func(int) []string {
	return line(text, func(n int) string { return "/tmp/" + strings.Repeat("x", n-len("/tmp/")) })
}

// withList inserts n items, each with a number of four digits instead of %d.
func withList(text, item, separator string) func(int) []string {
	return line(text, func(n int) string { return listOf(n, item, separator) })
}

func listOf(n int, item, separator string) string {
	all := make([]string, n)
	for i := range all {
		all[i] = fmt.Sprintf(item, 1000+i)
	}
	return strings.Join(all, separator)
}

// sparse inserts the name of a file of n zeros, which takes no room on the disk. At the limit it is read, and found invalid.
func sparse(t *testing.T, w *testCluster, text string) func(int) []string {
	return line(text, func(n int) string {
		path := filepath.Join(w.dir, "zeros.js")
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Truncate(path, int64(n))); err != nil {
			t.Fatal(err)
		}
		return path
	})
}

// configWith returns configurations in which %s is a list of n items.
func configWith(text, item string) func(int) io.Reader {
	return func(n int) io.Reader {
		return strings.NewReader(`{"ca_cert_file":"ca.pem","cert_file":"a.crt","key_file":"a.key",` + fmt.Sprintf(text, listOf(n, item, ",")) + "}")
	}
}

func writeEmptyScript(t *testing.T, w *testCluster) {
	if err := os.WriteFile(filepath.Join(w.dir, "empty.js"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestInputLimits_WithoutNode(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	w := newTestCluster(t, nil, newCA(t, "a"))
	pem, err := os.ReadFile(filepath.Join(w.dir, "a.crt"))
	if err != nil {
		t.Fatal(err)
	}
	check := withName("config check -")
	minimal := func(int) io.Reader { return configWith(`"seeds":[%s]`, "%d")(0) }
	writeEmptyScript(t, w)
	for _, l := range []inputLimit{
		{"configuration", 1 << 20, check, padded(`{"open":{}}`), 0, 3, "more than 1048576 bytes"},
		{"seeds", 16, check, configWith(`"seeds":[%s]`, `"127.0.0.1:%d"`), 0, 3, "at most 16"},
		{"advertise", 8, check, configWith(`"advertise":[%s]`, `"127.0.0.1:%d"`), 0, 3, "at most 8"},
		{"serve", 256, check, configWith(`"serve":[%s]`, `{"port":%d,"address":"127.0.0.1:1"}`), 0, 3, "at most 256"},
		{"forward", 256, check, configWith(`"forward":[%s]`, `{"listen":"127.0.0.1:%d","to":"b:1"}`), 0, 3, "at most 256"},
		{"allow", 256, check, configWith(`"allow":{"1":[%s]}`, `"n%d"`), 0, 3, "at most 256"},
		{"allow_topics", 256, check, configWith(`"allow_topics":{%s}`, `"t%d":{"publish":[]}`), 0, 3, "at most 256"},
		{"dash_hosts", 16, check, configWith(`"dash":"127.0.0.1:1","dash_hosts":[%s]`, `"h%d.example"`), 0, 3, "at most 16"},
		{"proxy_users", 256, check, configWith(`"proxy":"127.0.0.1:1","proxy_users":[%s]`, `"%d"`), 0, 3, "at most 256"},
		{"net_restrict", 256, check, configWith(`"open":{"net_restrict":[%s]}`, `"fd00:%d::/32"`), 0, 3, "at most 256"},
		{"arguments of a command", 999, check, configWith(`"serve":[{"port":1,"mode":"request","command":["true",%s]}]`, `"%d"`), 0, 3, "at most 1000"},
		{"name in allow", 253, withName(`config check - --set allow={"1":["%s"]}`), minimal, 0, 3, "at most 253"},
		{"joins_per_minute", 10000, withNumber("config check - --set ca_key_file=ca.key --set joins_per_minute=%s"), minimal, 0, 3, "10000"},
		{"renew_expired_days", 3650, withNumber("config check - --set ca_key_file=ca.key --set renew_expired_days=%s"), minimal, 0, 3, "3650"},
		{"resume_timeout", 86_400_000, withNumber("config check - --set resume_timeout=%s"), minimal, 0, 3, "to 86400000"},
		{"file of records", 64 << 20, sparse(t, w, "devp2p dns tree --domain x.example %s"), nil, 1, 1, "more than 67108864 bytes"},
		{"names of ports", 222, check, configWith(`"serve":[%s]`, `{"port":%d,"address":"127.0.0.1:1","name":"`+strings.Repeat("x", 64)+`"}`), 0, 3, "serve"},
		{"certificate file", 1 << 20, withName("certs inspect -"), padded(string(pem)), 0, 3, "more than 1048576 bytes"},
		{"name of a node", 64, withName("certs node %s"), nil, 0, 3, "at most 64"},
		{"--host", 123, withList("certs node h %s", "--host=%d"+strings.Repeat("x", 49)+".example", " "), nil, 0, 2, "a node can use at most 8192"},
		{"--host of init", 123, withList("init --name i --replace %s", "--host=%d"+strings.Repeat("x", 49)+".example", " "), nil, 0, 2, "a node can use at most 8192"},
		{"revocation list", 64 << 20, sparse(t, w, "config check - --set crl_file=%s"), minimal, 3, 3, "more than 67108864 bytes"},
		{"key of an open network", 4096, sparse(t, w, "devp2p key %s"), nil, 3, 3, "longer than 4096 bytes"},
		{"script", 32 << 20, sparse(t, w, "run %s"), nil, 1, 1, "more than 33554432 bytes"},
		{"local socket", 103, withPath("config check - --set admin=%s"), minimal, 0, 3, "at most 103"},
		{"--days", 36500, withNumber("certs node d --days %s"), nil, 0, 2, "--days must be 1 to 36500"},
		{"--resume-timeout", 576, withNumber("connect b 1 --resume-timeout %sh"), nil, noNode, 2, "at most 576h"},
		{"topic", 255, withName("pub %s hello"), nil, noNode, 2, "invalid topic"},
		{"--queue", 65536, withNumber("run --queue %s empty.js"), nil, 0, 2, "--queue 1 to 65536"},
		{"--nodes", 10_000, withNumber("sim --nodes %s"), nil, 1, 2, "2 to 10000"},
		{"--rounds", 100_000_000, withNumber("sim --scenario halves --list --rounds %s"), nil, 0, 2, "1 to 100000000"},
	} {
		l.check(t, w)
	}
	// What was accepted at the limit can be used.
	w.runCapped(nil, "config", "check", "i.json").want(t, "config check with 123 hosts", 0)
}

// noNode is the exit code of a command that needs a running node.
const noNode = 4

func TestInputLimits_WithNode(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	w := newTestCluster(t, nil, newCA(t, "a"))
	a := w.startMember("a", map[string]any{"ca_key_file": filepath.Join(w.dir, "ca.key"), "serve": []map[string]any{
		{"port": 1, "mode": "request", "command": []string{"wc", "-c"}},
		{"port": 2, "mode": "unreliable", "command": []string{"wc", "-c"}},
	}})
	replies := launch(t, nil, w.capped("--node", a.sock, "serve", "3", "--", "sh", "-c", `head -c "$(cat)" /dev/zero`)...)
	eventually(t, maxWait, "kith serve is ready", func() bool { return replies.log.line("Ctrl-C") != "" })
	on := "--node a.sock "
	for _, l := range []inputLimit{
		{"message", 16 << 20, withName(on + "call self 1 - --timeout 5m"), padded(""), 0, 7, "the limit is 16777216"},
		{"reply", 16 << 20, withNumber(on + "call self 3 %s --timeout 5m"), nil, 0, 1, "more than 16777216 bytes"},
		{"unreliable message", 1140, withName(on + "dgram self 2 -"), padded(""), 0, 7, "the limit is 1140"},
		{"message on a topic", 1 << 20, withName(on + "pub t -"), padded(""), 0, 7, "the limit is 1048576"},
		{"line on a topic", 1 << 20, withName(on + "pub t"), padded(""), 0, 7, "the limit is 1048576"},
		{"name of serve", 64, withName(on + "serve 4 --name %s -- cat"), nil, 0, 2, "at most 64"},
		{"name of expose", 64, withName(on + "expose 5 1 --name %s"), nil, 0, 2, "at most 64"},
		{"Unix socket", 107, withPath(on + "expose 6 unix:%s"), nil, 0, 2, "at most 107"},
		{"invited name", 63, withName(on + "invite %s --at 127.0.0.1:1"), nil, 0, 2, "1 to 63"},
		{"invited prefix", 54, withName(on + "invite %s-* --at 127.0.0.1:1"), nil, 0, 2, "1 to 54"},
		{"--expires", 36500, withNumber(on + "invite c --at 127.0.0.1:1 --expires %sd"), nil, 0, 2, "to 36500d"},
		{"--lifetime", 36500, withNumber(on + "invite d --at 127.0.0.1:1 --lifetime %sd"), nil, 0, 2, "to 36500d"},
		{"--at", 3, withList(on+"invite b %s", "--at=127.0.0.1:%d", " "), nil, 0, 2, "1 to 3 addresses"},
	} {
		l.check(t, w)
	}
}

func TestInputLimits_Port257(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	var ports []map[string]any
	for i := range 255 {
		ports = append(ports, map[string]any{"port": 1000 + i, "address": "127.0.0.1:1"})
	}
	w := newTestCluster(t, nil, newCA(t, "a"))
	a := w.startMember("a", map[string]any{"serve": ports})
	last := launch(t, nil, w.kith, "--node", a.sock, "serve", "256", "--name", "last", "--", "cat")
	eventually(t, maxWait, "port 256 is announced", func() bool { return a.run("call", "@last", "hello").out == "hello" })

	const refusal = "the node cannot announce port 257: gossip: number of ports is 257, the limit is 256"
	w.runCapped(nil, "--node", a.sock, "serve", "257", "--", "cat").want(t, "serve", 7, refusal, "kith ports self")
	w.runCapped(nil, "--node", a.sock, "expose", "257").want(t, "expose", 7, refusal)
	w.runCapped(nil, "--node", a.sock, "serve", "256", "--", "cat").want(t, "serve of a used port", 7, "port already in use")

	last.kill()
	eventually(t, maxWait, "the place is free again", func() bool {
		return w.runCapped(nil, "--node", a.sock, "serve", "257", "--", "cat").code == 0
	})
}

// These values work, but not completely.
func TestInputLimits_Warnings(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	w := newTestCluster(t, nil, t.TempDir())
	w.runCapped(nil, "devp2p", "key", "--out", "list.key").want(t, "devp2p key", 0)
	record := w.run("", "devp2p", "enr", "edit", "--key", filepath.Join(w.dir, "list.key")).out
	writeEmptyScript(t, w)
	link := "--link=enrtree://AKPYQIUQIL7PSIACI32J7FGZW56E5FKHEFCCOFHILBIMW3M6LWXS2@%d.example"
	for _, l := range []inputLimit{
		{"--stack", 4096, withNumber("run --stack %sKiB empty.js"), nil, 0, 0, "--stack has no effect above 4MiB"},
		{"--workers", 12480, withNumber("serve 1 --workers %s -- cat"), nil, noNode, noNode, "--workers has no effect above 12480"},
		{"--link", 16, withList("devp2p dns tree %s "+record, link, " "), nil, 0, 0, "follow only 16"},
	} {
		l.check(t, w)
	}
}

func TestInputLimits_MemoryOfSim(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	w := newTestCluster(t, nil, t.TempDir())
	w.runCapped(nil, "sim", "--nodes", "2000").want(t, "sim", 1, "2000 nodes need about 604 MB of memory", "can have at most", "fits")
}
