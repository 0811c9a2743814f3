package script_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"kith/script"
)

// A fullDisk is a writer whose writes fail.
type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

// A program whose output is lost does not exit with 0, unless it has handled the error.
func TestProgram_FailedOutput(t *testing.T) {
	for _, c := range []struct {
		name, script string
		code         int
		err          error
		stderr       string
	}{
		{"console.log", `console.log("a"); console.log("b"); console.error("continues")`, 1, syscall.ENOSPC, "continues"},
		{"console.log and process.exit", `console.log("a"); process.exit(0)`, 1, syscall.ENOSPC, ""},
		{"console.log and an exit code", `console.log("a"); process.exitCode = 7`, 7, syscall.ENOSPC, ""},
		{"write", `process.stdout.write("a")`, 1, syscall.ENOSPC, ""},
		{"write with a callback", `process.stdout.write("a", () => {})`, 1, nil, "ENOSPC: no space left on device, write"},
		{"write and process.exit", `process.stdout.write("a"); process.exit(0)`, 1, syscall.ENOSPC, ""},
		{"write with a listener", `process.stdout.on("error", (e) => console.error("event", e.code)).write("a", (e) => console.error("callback", e.code))`, 0, nil, "callback ENOSPC\nevent ENOSPC\n"},
		{"writeSync", `try { require("fs").writeSync(1, "a") } catch (e) { console.error(e.code) }`, 0, nil, "ENOSPC"},
		{"a stream", `require("fs").createWriteStream(null, { fd: 1 }).end("a")`, 1, nil, "ENOSPC"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := runProgram(t, nil, "a", files(t, "main.js", c.script)+"/main.js", func(p *script.Program) {
				unlimitedTurn(p)
				p.Stdout = fullDisk{}
			})
			if code, err := r.wait(); code != c.code || !errors.Is(err, c.err) {
				t.Errorf("Run = %d, %v, want %d, %v", code, err, c.code, c.err)
			}
			if got := r.err.String(); !strings.Contains(got, c.stderr) {
				t.Errorf("stderr = %q, want %q in it", got, c.stderr)
			}
		})
	}
}

// The server must not take a part of a body for all of it.
func TestFetch_BrokenUpload(t *testing.T) {
	for name, end := range map[string]string{"error": `throw new Error("broken")`, "abort": `abort.abort()`, "exit": `process.exit(0)`} {
		t.Run(name, func(t *testing.T) {
			began, result := make(chan struct{}), make(chan error, 1)
			server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodGet {
					<-began
					return
				}
				close(began)
				_, err := io.Copy(io.Discard, r.Body)
				result <- err
			}))
			defer server.Close()
			dir := files(t, "main.js", `
const abort = new AbortController();
async function* body() { yield "part"; await fetch(process.argv[2]); `+end+` }
fetch(process.argv[2], { method: "PUT", duplex: "half", body: body(), signal: abort.signal }).then(() => process.exit(9), () => {});`)
			r := runProgram(t, nil, "a", dir+"/main.js", func(p *script.Program) {
				withArgs(server.URL)(p)
				p.Fetch = true
			})
			if code, err := r.wait(); code != 0 || err != nil {
				t.Errorf("Run = %d, %v, want 0, nil", code, err)
			}
			if err := <-result; err == nil {
				t.Error("the server has read the body without an error")
			}
		})
	}
}

// No option reaches a file outside of the allowed directory.
func TestFiles_OptionsStayInside(t *testing.T) {
	dir := files(t, "in/a", "a", "out/secret", "secret", "main.js", `
const fs = require("fs");
const dir = process.argv[2];
for (const work of [
  () => fs.copyFileSync(dir + "/link/secret", dir + "/copy"), () => fs.copyFileSync(dir + "/a", dir + "/link/secret"),
  () => fs.copyFileSync(dir + "/a", dir + "/../out/secret"), () => fs.accessSync(dir + "/link/secret", fs.constants.R_OK),
  () => fs.mkdirSync(dir + "/link/new/new", { recursive: true }), () => fs.rmdirSync(dir + "/link/secret"),
  () => fs.openSync(dir + "/link/secret", fs.constants.O_WRONLY | fs.constants.O_TRUNC | fs.constants.O_NOFOLLOW),
]) {
  try {
    work();
    console.log("no error:", String(work));
  } catch {}
}
console.log(fs.readdirSync(dir, { recursive: true }).join());`)
	if err := os.Symlink("../out", filepath.Join(dir, "in", "link")); err != nil {
		t.Fatal(err)
	}
	if got := runWithFiles(t, dir+"/main.js", dir+"/in"); got != "a,link\n" {
		t.Errorf("printed %q, want only the two names inside", got)
	}
	if data, err := os.ReadFile(dir + "/out/secret"); string(data) != "secret" {
		t.Errorf("the file outside has %q, %v, want no change", data, err)
	}
}

// Files in /proc have the size 0.
func TestFiles_LongerThanTheirSize(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("SKIP proc: not Linux")
	}
	want, err := os.ReadFile("/proc/version")
	if err != nil {
		t.Fatal(err)
	}
	dir := files(t, "main.js", `process.stdout.write(require("fs").readFileSync("/proc/version"))`)
	if got := runWithFiles(t, dir+"/main.js", "/proc"); got != string(want) {
		t.Errorf("readFileSync = %q, want %q", got, want)
	}
}

// runWithFiles returns the output of a program that may use dir, which is also its argument.
func runWithFiles(t *testing.T, file, dir string) string {
	t.Helper()
	r := runProgram(t, nil, "a", file, func(p *script.Program) {
		withArgs(dir)(p)
		p.Files = []string{dir}
	})
	if code, err := r.wait(); code != 0 || err != nil {
		t.Errorf("Run = %d, %v, want 0, nil", code, err)
	}
	return r.out.String()
}

func TestFiles_OpenLimit(t *testing.T) {
	dir := files(t, "in/a", "a", "main.js", `
const fs = require("fs"), all = [];
try {
  while (all.length < 10240) all.push(fs.openSync(process.argv[2] + "/a"));
} catch (e) {
  console.log(all.length, e.code);
}
fs.closeSync(all.pop());
fs.openSync(process.argv[2] + "/a");`)
	const others = 32 // more files than the runtime and its node open
	least := min(1024, countOpenable(t, 1024+others)-others)
	got := runWithFiles(t, dir+"/main.js", dir+"/in")
	opened, err := strconv.Atoi(strings.TrimSuffix(got, " EMFILE\n"))
	if err != nil || opened < least || opened > 1024 {
		t.Errorf("printed %q, want EMFILE after %d to 1024 files", got, least)
	}
}

// countOpenable returns how many further files the system lets this process open, up to limit.
func countOpenable(t *testing.T, limit int) int {
	t.Helper()
	for n := range limit {
		file, err := os.Open(os.DevNull)
		if errors.Is(err, syscall.EMFILE) {
			return n
		}
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
	}
	return limit
}
