package cli

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"kith/internal/safetext"
	"kith/internal/tier"
)

// An operator finds a dead backend that no member has called yet, and monitors its node.
func TestDocs_Operations(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	script := directCurl(t) + initPair("db", "app") +
		prependKeys(t, "db.json", "docs/OPERATIONS.md#dashboard:2", "docs/OPERATIONS.md#capacities") +
		prependKeys(t, "app.json", "docs/MEMBERSHIP.md#tuning") +
		strings.TrimSpace(example(t, "docs/OPERATIONS.md#logs")) +
		` --set 'serve=[{"port": 5432, "name": "postgres", "address": "127.0.0.1:5432"}]' 2>db.log &
		kith up -c app.json &
		export KITH_NODE=app
		until kith ports | grep 'no listener seen'; do sleep 0.2; done
		kith config show app.json | grep 'phi_threshold.* 16'
		` + replayConsole(t, "docs/MEMBERSHIP.md#what-members-see", "docs/MEMBERSHIP.md#how-a-failure-is-detected") +
		"KITH_NODE=db\n" + replayConsole(t,
		"docs/OPERATIONS.md#services-and-forwards:3",
		"docs/OPERATIONS.md#services-and-forwards:2",
		"docs/OPERATIONS.md#dashboard",
		"docs/OPERATIONS.md#read-its-data-from-a-program",
		"docs/OPERATIONS.md#probes",
		"docs/MEMBERSHIP.md#ephemeral-members",
		"docs/OPERATIONS.md#the-health-of-other-members") + `
		until grep '^{.*"msg":"problem".*5432' db.log; do sleep 0.2; done
		curl -H "Authorization: Bearer $(cat dash.token)" http://10.0.0.1:24081/metrics | grep ^kith_capacity_limit`
	runExample(t, strings.ReplaceAll(script, "10.0.0.1", "127.0.0.1"), regexp.MustCompile(`"peers"} 8192\n`), false)
}

func TestDocs_CopyFiles(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	script := initPair("db1", "app1") + `kith up -c db1.json &
		kith up -c app1.json &
		mkdir -p share/photos photos
		for file in share/photos/cat.jpg photos/mouse.jpg backup.tar notes.txt; do echo $file >$file; done
		until kith --node app1 ping db1 -n 1; do sleep 0.2; done
		` + replayConsole(t,
		"docs/FILES.md#copying-files",
		"docs/FILES.md#send-files-and-directories",
		"docs/FILES.md#copy-through-a-pipe",
		"docs/FILES.md#what-the-exit-code-means",
		"docs/FILES.md#interruptions",
		"docs/FILES.md#files-that-are-withheld",
		"docs/FILES.md#files-that-are-withheld:2") + `
		echo $(cat cat.jpg share/{backup.tar,notes.txt,photos/mouse.jpg,monday.tar})`
	runExample(t, script, regexp.MustCompile("share/photos/cat.jpg backup.tar notes.txt photos/mouse.jpg backup.tar\n"), false)
}

// The web server of db1 works, and its database is down. tools/connections_test.sh runs the examples that need
// Postgres or sshd.
func TestDocs_Tunnels(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprintln(w, "page of", r.Host) }))
	defer web.Close()
	script := fmt.Sprintf("WEB=%d\n", web.Listener.Addr().(*net.TCPAddr).Port) + directCurl(t) + initPair("db1", "app1") +
		prependKeys(t, "db1.json", "docs/CONNECTIONS.md#outages-and-changes-of-address:2") + `
		kith config show db1.json | grep 'max_resume_timeout.* 3600000'
		kith up -c db1.json --set 'serve=[{"port": 80, "address": "127.0.0.1:'$WEB'"}, {"port": 5432, "address": "127.0.0.1:5432"}]' &
		kith up -c app1.json &
		export KITH_NODE=app1
		until kith ports | grep 5432; do sleep 0.2; done
		` + replayConsole(t,
		"docs/CONNECTIONS.md#outages-and-changes-of-address",
		"docs/CONNECTIONS.md#a-service-that-is-down",
		"docs/PROXY.md#who-can-use-it",
		"docs/PROXY.md#failures") + `
		until curl http://127.0.0.1:8080/; do sleep 0.2; done
		curl -x http://127.0.0.1:1080 http://db1.kith/`
	script = strings.NewReplacer("alice,bob", "$UID,65534", "127.0.0.1:24082", "127.0.0.1:1080").Replace(script)
	runExample(t, script, regexp.MustCompile(`(?s)page of 127\.0\.0\.1.*page of db1\.kith`), false)
}

// directCurl returns commands after which curl ignores the user's settings and shows no progress.
func directCurl(t *testing.T) string {
	t.Helper()
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("SKIP curl: no tool")
	}
	return `unset {no,http,all}_proxy {NO,HTTP,ALL}_PROXY; curl() { command curl -q -sS "$@"; }` + "\n"
}

// initPair returns the commands that configure a cluster of two members.
func initPair(seed, other string) string {
	return "kith init --name " + seed + " --listen 127.0.0.1:24080\n" +
		"kith init --name " + other + " --listen 127.0.0.1:0 --seed 127.0.0.1:24080\n"
}

// prependKeys returns commands that add the keys of these examples, each one line, to a file of kith init.
func prependKeys(t *testing.T, file string, ids ...string) string {
	t.Helper()
	var script strings.Builder
	for _, id := range ids {
		fmt.Fprintf(&script, "sed -i '1a %s,' %s\n", strings.TrimSpace(example(t, id)), file)
	}
	return script.String()
}

var consolePrompt = regexp.MustCompile(`(?m)^(\w*)\$ (.*)\n`)

// replayConsole returns a script that runs the commands of these examples, each at the node that its prompt names.
// News takes time to spread, so a command is repeated until it prints the output that is shown or, if there is none,
// until it succeeds.
func replayConsole(t *testing.T, ids ...string) string {
	t.Helper()
	var script strings.Builder
	for _, id := range ids {
		text := example(t, id)
		outputs := consolePrompt.Split(text, -1)[1:]
		for i, m := range consolePrompt.FindAllStringSubmatch(text, -1) {
			node, command := m[1], m[2]
			if node != "" {
				fmt.Fprintf(&script, "export KITH_NODE=%s\n", node)
			}
			switch {
			case strings.HasSuffix(command, "&"):
				fmt.Fprintln(&script, command)
			case outputs[i] == "":
				fmt.Fprintf(&script, "until %s; do sleep 0.5; done\n", command)
			default:
				fmt.Fprintf(&script, `until out=$({ %s; } 2>&1 | tr -s ' '); echo "$out"; [[ $out == %s ]]; do sleep 0.5; done`+"\n",
					command, consoleGlob(outputs[i]))
			}
		}
	}
	return script.String()
}

// consoleGlob returns a pattern of the shell for output that contains these lines, with single spaces. An ellipsis
// stands for any text.
func consoleGlob(shown string) string {
	pattern := "*"
	for part := range strings.Lines(strings.ReplaceAll(shown, "…", "\n")) {
		if words := strings.Fields(part); len(words) > 0 {
			pattern += safetext.Quote(strings.Join(words, " ")) + "*"
		}
	}
	return pattern
}
