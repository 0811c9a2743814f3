package cli

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"kith/internal/proctest"
	"kith/internal/safetext"
	"kith/internal/tier"
)

// A new user follows the README from top to bottom in one directory, without privileges. A network namespace lets
// the commands keep their ports. Only the go command is replaced, by programs that are already built.
func TestDocs_Readme(t *testing.T) {
	tier.Integration(t)
	if exec.Command("unshare", "-n", "setpriv", "--reuid=65534", "ip", "link").Run() != nil {
		t.Skip("SKIP README: no tool")
	}
	t.Parallel()
	script := watchJobs + readmeFunctions +
		typed(example(t, "README.md#kith")) +
		typed(example(t, "README.md#kith:2")) + // .ci/run runs the third block
		typed(example(t, "README.md#add-a-second-machine")) +
		typed("kith dash &") +
		typed(example(t, "README.md#a-service-in-go:2")) + "app=$!\n" +
		typed(example(t, "docs/GO.md#two-copies-on-a-laptop")) +
		saveProgram("upper.js", example(t, "README.md#a-service-in-javascript")) +
		typed(strings.ReplaceAll(example(t, "README.md#a-service-in-javascript:2"), "kith run", "kith run --turn 10m")) +
		typed(strings.Replace(example(t, "README.md#a-protocol-for-an-open-network:2"), "\n", " &\n", 1)) + `
		grep -x '7 HELLO' screen
		kith --node pub members >members
		cat members
		test "$(grep -cE '^(pub|laptop|app-|dev-).* alive ' members)" = 5
		sleep 0 # fails if a process has exited
		kill -TERM $app
		wait $app
		until kith --node pub members | grep -E '^app-.* (left|dead) ' >stopped; do sleep 0.1; done
		cat stopped
		grep ' left ' stopped
		` + typed(example(t, "README.md#stop-the-examples")) + `
		watched=' '
		unset KITH_INVITATION # the Go guide exports it, but a service does not inherit it
		kith init --name service --dir service
		kith up -c service.json & # needs the port of pub
		until kith --node service health; do sleep 0.1; done
		`
	home := newUserHome(t)
	if err := os.WriteFile(filepath.Join(home, "script"), []byte(script), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := runShell(t, "cd "+safetext.Quote(home)+`
		cp "$(command -v kith)" bin/
		chown -R 65534:65534 .
		exec unshare -n sh -ec 'ip link set lo up; exec setpriv --reuid=65534 --regid=65534 --clear-groups "$@"' sh \
			env PATH="$PWD/bin:/usr/bin:/bin" HOME="$PWD" TMPDIR="$PWD" XDG_RUNTIME_DIR="$PWD" bash -e script`,
		func([]byte) bool { return false })
	if err != nil {
		screen, _ := os.ReadFile(filepath.Join(home, "screen")) // missing if the demo has failed
		t.Fatalf("%v:\n%s\n%s\nstandard output:\n%s", err, script, out, screen)
	}
}

// newUserHome returns a directory with the programs that the README runs. Another user cannot reach t.TempDir.
func newUserHome(t *testing.T) string {
	t.Helper()
	home, err := os.MkdirTemp("/tmp", "k")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(home) })
	sources := []string{"./examples/foobar"}
	for name, id := range map[string]string{"upper.go": "README.md#a-service-in-go", "main.go": "docs/GO.md#a-complete-service"} {
		program := filepath.Join(home, name)
		if err := os.WriteFile(program, []byte(example(t, id)), 0o600); err != nil {
			t.Fatal(err)
		}
		sources = append(sources, program)
	}
	for _, source := range sources {
		if err := proctest.Build(filepath.Join(home, "bin", filepath.Base(source)), source); err != nil {
			t.Fatal(err)
		}
	}
	const goRun = "#!/bin/sh\n[ $1 = build ] && exit\nprogram=${2##*/}\nshift 2\nexec \"$program\" \"$@\"\n"
	if err := os.WriteFile(filepath.Join(home, "bin", "go"), []byte(goRun), 0o700); err != nil {
		t.Fatal(err)
	}
	return home
}

// readmeFunctions read the file screen, which has the standard output of all commands. recent prints that of the last.
const readmeFunctions = `touch screen
recent() { tail -c +$((seen + 1)) screen; }
copy() { grep -o "$1[^ ]*" screen | tail -1; }
`

// readiness has the condition for which a reader waits after starting a command in the background.
var readiness = map[string]string{
	"kith up":   "kith health",
	"kith join": "recent | grep 'Joined as laptop; 2 members'",
	"kith dash": "recent | grep http://",
	"foobar":    "recent | grep enode://",
	"upper.go":  "kith --node pub ports | grep ' upper '",
	"main.go":   `recent | grep HELLO && [ "$(kith --node pub ports | grep -c ' upper ')" -ge $copies ]`,
}

// typed returns a script that runs the commands of a block, and expects the lines of output that a transcript shows.
func typed(block string) (script string) {
	prompt := regexp.MustCompile(`^\w*\$ `)
	paste := strings.NewReplacer("kith1_…", "$(copy kith1_)", "enode://…", "$(copy enode://)")
	for line := range strings.SplitSeq(strings.TrimSpace(block), "\n") {
		if prompt.MatchString(block) && !prompt.MatchString(line) {
			script += "recent | grep -F " + safetext.Quote(strings.TrimSuffix(line, "…")) + "\n"
			continue
		}
		script += "seen=$(wc -c <screen)\n{ " + paste.Replace(prompt.ReplaceAllString(line, "")) + "\n} >>screen\n"
		if strings.Contains(line, ".go &") {
			script += "copies=$((copies + 1))\n"
		}
		for command, condition := range readiness {
			if strings.Contains(line, command) && strings.HasSuffix(line, "&") {
				script += "until " + condition + "; do sleep 0.1; done\n"
			}
		}
	}
	return script
}
