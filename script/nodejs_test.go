package script_test

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"kith/internal/tier"
	"kith/script"
)

// The programs in testdata/node, some with packages from npm, print the same in Node.js.
func TestNodeJS(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	node, err := exec.LookPath("node")
	if err != nil {
		t.Skip("SKIP node: no tool")
	}
	if _, err := exec.LookPath("npm"); err != nil {
		t.Skip("SKIP npm: no tool")
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata/node")); err != nil {
		t.Fatal(err)
	}
	install := exec.Command("npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline")
	install.Dir = dir
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("npm ci: %v\n%s", err, out)
	}
	server := httptest.NewServer(http.HandlerFunc(answer))
	defer server.Close()
	for _, name := range []string{"crypto.js", "subtle.mjs", "modules.js", "equal.js", "fs.js", "fetch.mjs", "debug.js", "jose.mjs", "jsonwebtoken.js", "pino.js"} {
		t.Run(name, func(t *testing.T) {
			// Both programs get an empty directory with a name of the same length.
			argument := func() string {
				if name == "fetch.mjs" {
					return server.URL
				}
				return t.TempDir()
			}
			var want, wantErr bytes.Buffer
			file := filepath.Join(dir, name)
			cmd := exec.Command(node, file, argument())
			cmd.Stdout, cmd.Stderr = &want, &wantErr
			if err := cmd.Run(); err != nil {
				t.Fatalf("node: %v\n%s", err, &wantErr)
			}
			folder := argument()
			r := runProgram(t, nil, "a", file, func(p *script.Program) {
				withArgs(folder)(p)
				p.Env = os.Environ()
				if p.Fetch = name == "fetch.mjs"; !p.Fetch {
					p.Files = []string{folder}
				}
			})
			if code, err := r.wait(); code != 0 || err != nil {
				t.Errorf("Run = %d, %v\n%s", code, err, r.err.String())
			}
			if got := r.out.String(); got != want.String() {
				t.Errorf("printed\n%s\nwant\n%s", got, &want)
			}
			if got := r.err.String(); got != wantErr.String() {
				t.Errorf("printed on standard error\n%s\nwant\n%s", got, &wantErr)
			}
		})
	}
}

// TestNodeJS_Options runs the programs in testdata/options, which try each option of crypto, fs and
// fetch, and compares their lines with those of Node.js.
func TestNodeJS_Options(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	node, err := exec.LookPath("node")
	if err != nil {
		t.Skip("SKIP node: no tool")
	}
	programs, err := filepath.Glob("testdata/options/*.js")
	if err != nil || len(programs) == 0 {
		t.Fatalf("programs = %v, %v", programs, err)
	}
	first, second := httptest.NewServer(http.HandlerFunc(answerOptions)), httptest.NewServer(http.HandlerFunc(answerOptions))
	defer first.Close()
	defer second.Close()
	for _, file := range programs {
		t.Run(filepath.Base(file), func(t *testing.T) {
			var stderr bytes.Buffer
			cmd := exec.Command(node, file, optionFiles(t), first.URL, second.URL)
			cmd.Stderr = &stderr
			want, err := cmd.Output()
			if err != nil || !bytes.HasSuffix(want, []byte("\ndone\n")) {
				t.Fatalf("node: %v\n%s\n%s", err, want, &stderr)
			}
			dir := optionFiles(t)
			var got output
			p := &script.Program{File: file, Stdout: &got, Stderr: &got, Files: []string{dir}, Fetch: true}
			withArgs(dir, first.URL, second.URL)(p)
			if code, err := p.Run(t.Context()); code != 0 || err != nil {
				t.Errorf("Run = %d, %v", code, err)
			}
			compareLines(t, got.String(), string(want))
		})
	}
}

func compareLines(t *testing.T, got, want string) {
	t.Helper()
	ours, theirs := strings.Split(got, "\n"), strings.Split(want, "\n")
	for i := range min(len(ours), len(theirs)) {
		if ours[i] != theirs[i] {
			t.Errorf("\n got %s\nwant %s", ours[i], theirs[i])
		}
	}
	if len(ours) != len(theirs) {
		t.Errorf("printed %d lines, want %d; the last are\n%s", len(ours), len(theirs), strings.Join(ours[max(0, len(ours)-8):], "\n"))
	}
}

// optionFiles returns a new directory with the symbolic links that scripts cannot create.
func optionFiles(t *testing.T) string {
	t.Helper()
	dir := files(t, "links/file", "data", "links/dir/inner", "")
	for link, target := range map[string]string{"to-file": "file", "to-dir": "dir", "to-nothing": "nothing"} {
		if err := os.Symlink(target, filepath.Join(dir, "links", link)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// answerOptions responds as the query says: with the status, the headers in "header", and the body in
// hexadecimal digits. Without a body, it describes the request.
func answerOptions(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	received, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	if query.Has("never") {
		<-r.Context().Done()
		return
	}
	if query.Has("chain") && r.URL.Path != "/" { // one redirect for each directory of the path
		http.Redirect(w, r, "../?chain", http.StatusFound)
		return
	}
	for _, header := range query["header"] {
		name, value, _ := strings.Cut(header, ": ")
		w.Header().Add(name, value)
	}
	if status, err := strconv.Atoi(query.Get("status")); err == nil {
		w.WriteHeader(status)
	}
	if body, err := hex.DecodeString(query.Get("body")); err == nil && query.Has("body") {
		w.Write(body)
		return
	}
	about := map[string]string{"method": r.Method, "body": string(received), "framing": strings.Join(r.TransferEncoding, "")}
	for name, values := range r.Header {
		about[strings.ToLower(name)] = strings.Join(values, ", ")
	}
	json.NewEncoder(w).Encode(about)
}

// answer describes the request, or does what its path says.
func answer(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Test", "yes")
	switch r.URL.Path {
	case "/redirect":
		http.Redirect(w, r, "/get", http.StatusFound)
		return
	case "/json":
		fmt.Fprint(w, `{"list": [1, "é"]}`)
		return
	case "/missing":
		http.NotFound(w, r)
		return
	case "/slow":
		<-r.Context().Done()
		return
	}
	body, _ := io.ReadAll(r.Body)
	fmt.Fprintf(w, "%s %s %q %q %q", r.Method, r.URL, body, r.Header.Get("Content-Type"), r.Header.Get("X-Test"))
}

// Without permission, scripts reach neither files nor the network, and learn which flag allows them.
func TestProgram_Permissions(t *testing.T) {
	dir := files(t, "in/a.txt", "a", "out.txt", "secret", "main.js", `
const fs = require("fs");
const [, , inside, outside, server] = process.argv;
const attempt = async (name, work) => {
  try {
    console.log(name, await work());
  } catch (e) {
    console.log(name, e.code, e.message.replace(/'.*'/, "FILE"));
  }
};
(async () => {
  await attempt("inside", () => fs.readFileSync(inside + "/a.txt", "utf8"));
  await attempt("outside", () => fs.readFileSync(outside, "utf8"));
  await attempt("above", () => fs.readFileSync(inside + "/../out.txt", "utf8"));
  await attempt("link", () => fs.readFileSync(inside + "/link", "utf8"));
  await attempt("write", () => fs.promises.writeFile(outside, "x"));
  await attempt("exists", () => fs.existsSync(outside));
  await attempt("fetch", () => fetch(server));
})();`)
	if err := os.Symlink("../out.txt", filepath.Join(dir, "in", "link")); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the server received a request") }))
	defer server.Close()
	const denied = "ERR_ACCESS_DENIED ERR_ACCESS_DENIED: scripts can only use files in the directories of kith run --allow-files DIR, open FILE\n"
	const fetch = "fetch ERR_ACCESS_DENIED scripts can only use fetch with kith run --allow-fetch\n"
	for _, test := range []struct {
		allowed []string
		want    string
	}{
		{nil, "inside " + denied + "outside " + denied + "above " + denied + "link " + denied + "write " + denied + "exists false\n" + fetch},
		{
			[]string{dir + "/in"},
			"inside a\noutside " + denied + "above " + denied + "link " + denied + "write " + denied + "exists false\n" + fetch,
		},
	} {
		r := runProgram(t, nil, "a", dir+"/main.js", func(p *script.Program) {
			withArgs(dir+"/in", dir+"/out.txt", server.URL)(p)
			p.Files = test.allowed
		})
		if code, err := r.wait(); code != 0 || err != nil {
			t.Errorf("Run = %d, %v\n%s", code, err, r.err.String())
		}
		if got := r.out.String(); got != test.want {
			t.Errorf("with the folders %v it printed\n%s\nwant\n%s", test.allowed, got, test.want)
		}
	}
	if data, err := os.ReadFile(dir + "/out.txt"); string(data) != "secret" {
		t.Errorf("the file outside has %q, %v, want no change", data, err)
	}
	p := &script.Program{File: dir + "/main.js", Files: []string{dir + "/none"}}
	if _, err := p.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "none") {
		t.Errorf("Run with a missing folder = %v, want its name", err)
	}
}
