//go:build unix

package cli

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"kith/internal/safetext"
	"kith/internal/tier"
)

// untilServed repeats each kith call of a script until the program in the background has opened its port.
func untilServed(script string) string {
	call := regexp.MustCompile(`(?m)^kith (--node \S+ )?call [^#\n]*`)
	return call.ReplaceAllString(script, "until $0; do sleep 0.1; done ")
}

// untilUp repeats a command after each kith up of a script until it succeeds.
func untilUp(script, command string) string {
	return regexp.MustCompile(`(?m)^kith up .*&$`).ReplaceAllString(script, "$0\nuntil "+command+"; do sleep 0.1; done")
}

// The tasks of the JavaScript guide that need no second member print what their comments say.
func TestDocs_ScriptTasks(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	program := `const p2p = await require("native/js_p2p.js").P2PNat.startP2P(
		{ ca_cert_file: "pki/ca.pem", cert_file: "pki/a.crt", key_file: "pki/a.key", local_host: "127.0.0.1:0" });
		` + example(t, "docs/JAVASCRIPT.md#call-a-service-by-its-name") +
		example(t, "docs/JAVASCRIPT.md#call-a-service-by-its-name:2") + example(t, "docs/JAVASCRIPT.md#call-a-service-by-its-name:3") +
		example(t, "docs/JAVASCRIPT.md#watch-the-members") + example(t, "docs/JAVASCRIPT.md#errors:2") + "await p2p.close();"
	files := saveProgram("main.js", program) + saveProgram("service.ts", exampleFile(t, "service.ts")) +
		saveProgram("service_handle.ts", exampleFile(t, "service_handle.ts"))
	commands := "kith init --name a\nkith run main.js\n" +
		example(t, "docs/JAVASCRIPT.md#allow-files-and-fetch") + "grep -x saved data/note.txt\n" +
		untilServed(example(t, "docs/JAVASCRIPT.md#typescript")) + "grep -q P2PNat kith.d.ts\n"
	want := regexp.MustCompile(`(?s)hello, Ann\n.*a hello, all\n.*hello, Bob\n.*a alive\n.*ERR_HANDLER_FAILED 404\n.*"counter":"apples"`)
	runExample(t, files+strings.ReplaceAll(commands, "kith run", "kith run --turn 10m"), want, false)
}

// A Python program serves a port, which the command and other programs call. tools/python_test.sh runs the examples that
// need other packages.
func TestDocs_Python(t *testing.T) {
	tier.Integration(t)
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("SKIP python3: no tool")
	}
	t.Parallel()
	client, err := filepath.Abs(filepath.Join(pythonDir, "src"))
	if err != nil {
		t.Fatal(err)
	}
	server := example(t, "docs/PYTHON.md#first-steps:2")
	opening, _, _ := strings.Cut(server, "await node.serve")
	calls := example(t, "docs/PYTHON.md#call-a-service") + example(t, "docs/PYTHON.md#errors") +
		example(t, "docs/PYTHON.md#publish-and-subscribe") + example(t, "docs/PYTHON.md#connections")
	caller := opening + strings.ReplaceAll(calls, "\n", "\n        ") + "\nasyncio.run(main())"
	script := "export PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=" + safetext.Quote(client) + "\n" +
		saveProgram("upper.py", server) + saveProgram("caller.py", caller) +
		saveProgram("threads.py", example(t, "docs/PYTHON.md#calls-from-synchronous-code")) +
		untilServed(untilUp(example(t, "docs/PYTHON.md#first-steps:3"), "kith health")) + "python3 caller.py\npython3 threads.py\n"
	runExample(t, script, regexp.MustCompile(`(?s)HELLO.*b'HELLO'\na b'ALL'\n404\norders.new b'pizza'\nb'5 bytes'\n.*b'HELLO'`), false)
}

func TestDocs_Curl(t *testing.T) {
	tier.Integration(t)
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("SKIP curl: no tool")
	}
	t.Parallel()
	script := untilUp(example(t, "docs/LOCAL.md#start-a-node"), "kith --node ./a.sock health") +
		untilServed("kith --node ./a.sock call a 8080 ready\n") + example(t, "docs/LOCAL.md#requests")
	want := regexp.MustCompile(`(?s)HELLO.*\{"messages":1\}.*"alive"`)
	runExample(t, script, want, false)
}
