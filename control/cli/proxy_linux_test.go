package cli

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/cgi"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"kith/internal/safetext"
	"kith/internal/tier"
)

// The examples of the manual work with curl, git, rsync and ssh. Member app1 runs the proxy, and db1 the services.
func TestDocs_Proxy(t *testing.T) {
	tier.Integration(t)
	for _, tool := range []string{"curl", "git", "rsync", "ssh", "/usr/sbin/sshd", "nc.openbsd"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip("SKIP " + tool + ": no tool")
		}
	}
	t.Parallel()
	dir := t.TempDir()
	page := func(id string) string { return strings.ReplaceAll(example(t, id), "24082", "$PORT") }
	first := strings.Split(page("docs/PROXY.md#members-by-name"), "\n")
	curls := strings.ReplaceAll(strings.Join(first[2:], "\n"), "$ curl", "curl -fsS")
	key := strings.Replace(example(t, "docs/PROXY.md#members-by-name:2"), "24082", "0", 1)
	rsync := strings.NewReplacer(`"ssh `, `"$GIT_SSH_COMMAND `, "db1:", "db1:$PWD/").Replace(example(t, "docs/FILES.md#repeated-copies"))
	script := fmt.Sprintf("cd %s\nWEB=%d SSH=%d\n", safetext.Quote(dir), serveGit(t, dir), serveSSH(t, dir)) + `
		unset "${!GIT_@}" {no,http,https,all}_proxy {NO,HTTP,HTTPS,ALL}_PROXY
		export HOME=$PWD GIT_CONFIG_NOSYSTEM=1 KITH_NODE=app1
		git init -q project.git
		git -C project.git -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m 'first commit'
		for name in host user; do ssh-keygen -q -t ed25519 -N '' -f $name; done
		kith init --name db1 --listen 127.0.0.1:24080
		kith init --name app1 --listen 127.0.0.1:0 --seed 127.0.0.1:24080
		kith up -c db1.json --set serve='[{"port": 80, "name": "web", "address": "localhost:'$WEB'"}, {"port": 22, "address": "localhost:'$SSH'"}]' &
		kith up -c app1.json &
		until kith ports db1 | grep -q web; do sleep 0.1; done
		` + strings.Replace(first[0][2:], "&", "--listen 0 >proxy.txt &", 1) + `
		until PORT=$(grep -o '[0-9]* and' proxy.txt); do sleep 0.1; done
		PORT=${PORT% and}
		test "$(cat proxy.txt)" = "` + first[1] + `"
		echo BEGIN
		` + curls + `
		curl -fsS --proxytunnel -x http://127.0.0.1:$PORT http://DB1.kith/
		curl -fsS http://db1.localhost:$PORT/
		` + strings.ReplaceAll(page("docs/PROXY.md#other-programs"), "clone", "clone -q") + `
		git -C project log --format=%s
		export GIT_SSH_COMMAND="ssh -F $PWD/config -i $PWD/user -o LogLevel=error -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null"
		cat >config <<END` + "\n" + page("docs/PROXY.md#other-programs:2") + "END" + `
		git clone -q db1.kith:$PWD/project.git over-ssh
		git -C over-ssh log --format=%s
		cat >config <<END` + "\n" + strings.Replace(page("docs/PROXY.md#other-programs:3"), " nc ", " nc.openbsd ", 1) + "END" + `
		head -c 1000000 /dev/zero | $GIT_SSH_COMMAND db1.kith wc -c
		mkdir photos && echo cat >photos/cat.jpg
		` + rsync + `
		cat backup/photos/cat.jpg
		echo END
		sed '0,/{/s//{ ` + strings.TrimSpace(key) + `,/' app1.json >with-key.json
		kith config show with-key.json | grep '^ *"\?proxy"\?[ :]'`
	want := `(?s)BEGIN\n.*db1\.kith\n.*web\.service\.kith\n.*DB1\.kith\n.*db1\.localhost:\d+\n.*first commit\n.*first commit\n.*1000000\n(.*\n)?cat\n.*END\n.*proxy.*127\.0\.0\.1:0`
	runExample(t, script, regexp.MustCompile(want), false)
}

// serveGit returns the port of a web server for the repositories in dir. Its first page shows the Host.
func serveGit(t *testing.T, dir string) int {
	git, _ := exec.LookPath("git") // the caller has checked it
	mux := http.NewServeMux()
	mux.Handle("/", &cgi.Handler{Path: git, Args: []string{"http-backend"}, Env: []string{"GIT_PROJECT_ROOT=" + dir, "GIT_HTTP_EXPORT_ALL=1"}})
	mux.HandleFunc("/{$}", func(w http.ResponseWriter, r *http.Request) { fmt.Fprintln(w, r.Host) })
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	return s.Listener.Addr().(*net.TCPAddr).Port
}

// serveSSH returns a port that starts sshd for each connection, with the keys host and user in dir.
func serveSSH(t *testing.T, dir string) int {
	if err := os.MkdirAll("/run/sshd", 0o755); err != nil && os.Getuid() == 0 { // sshd needs it as root
		t.Fatal(err)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var servers sync.WaitGroup
	t.Cleanup(func() { ln.Close(); servers.Wait() })
	servers.Go(func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			socket, err := c.(*net.TCPConn).File()
			sshd := exec.Command("/usr/sbin/sshd", "-i", "-f", os.DevNull, "-h", filepath.Join(dir, "host"), "-o", "UsePAM=no",
				"-o", "StrictModes=no", "-o", "AuthorizedKeysFile="+filepath.Join(dir, "user.pub"))
			sshd.Stdin, sshd.Stdout = socket, socket
			if err := errors.Join(err, sshd.Start(), socket.Close(), c.Close()); err != nil {
				t.Error(err)
			}
			servers.Go(func() { _ = sshd.Wait() }) // the client reports a failure
		}
	})
	return ln.Addr().(*net.TCPAddr).Port
}
