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

// A Python program serves a port, which the command, a second program and curl call.
func TestDocs_PythonAndCurl(t *testing.T) {
	tier.Integration(t)
	for _, tool := range []string{"python3", "curl"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("SKIP %s: no tool", tool)
		}
	}
	t.Parallel()
	client, err := filepath.Abs(filepath.Join(pythonDir, "src"))
	if err != nil {
		t.Fatal(err)
	}
	server := example(t, "docs/LOCAL.md#serve-a-port-in-python")
	opening, _, _ := strings.Cut(server, "await node.serve")
	calls := example(t, "docs/LOCAL.md#call-a-service") + example(t, "docs/LOCAL.md#publish-and-subscribe") +
		example(t, "docs/LOCAL.md#expected-errors")
	caller := opening + strings.ReplaceAll(calls, "\n", "\n        ") + "\nasyncio.run(main())"
	script := "export PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=" + safetext.Quote(client) + "\n" + saveProgram("upper.py", server) + saveProgram("caller.py", caller) +
		example(t, "docs/LOCAL.md#start-a-node") + "until kith --node ./a.sock health; do sleep 0.1; done\n" +
		untilServed(example(t, "docs/LOCAL.md#serve-a-port-in-python:2")) + "python3 caller.py\n" + example(t, "docs/LOCAL.md#requests")
	want := regexp.MustCompile(`(?s)HELLO.*b'HELLO'\na b'ALL'\norders.new b'pizza'\n404\n.*HELLO.*\{"messages":1\}.*"alive"`)
	runExample(t, script, want, false)
}
