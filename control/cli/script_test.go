package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"golang.org/x/net/dns/dnsmessage"

	"kith/control/internal/admin"
	"kith/control/internal/exit"
	"kith/dnsdisc"
	"kith/internal/proctest"
	"kith/internal/tier"
)

// programs are the commands that this test binary runs. With them, scripts need no shell and no other program.
var programs = map[string]func(){
	"kith": kith, "kith-into": kithInto, "uppercase": uppercase, "embedded": embedded, "http-get": httpGet, "udp-ask": udpAsk,
}

// kith is the command. With process keys, which exclude a signer, kith init creates none.
func kith() {
	if os.Getenv(processKeysVariable) != "" && len(os.Args) > 1 && os.Args[1] == "init" {
		os.Args = append(os.Args, "--offline-ca")
	}
	Main()
}

const processKeysVariable = "KITH_PROCESS_KEYS"

// keysEnvironment returns the variables with which the nodes of a test get its value of process_keys.
func keysEnvironment(t *testing.T) []string {
	if setting := tier.ProcessKeys(t); setting != "" {
		return []string{processKeysVariable + "=" + setting}
	}
	return nil
}

// kithInto runs the command with its output in two files: kith-into STDOUT STDERR ARGS…
func kithInto() {
	stdout, errOut := os.Create(os.Args[1])
	stderr, errErr := os.Create(os.Args[2])
	if err := errors.Join(errOut, errErr); err != nil {
		log.Fatal(err)
	}
	os.Stdout, os.Stderr = stdout, stderr
	os.Exit(int(run(os.Args[3:])))
}

// uppercase prints its input in upper case.
func uppercase() {
	data, err := io.ReadAll(os.Stdin)
	if err == nil {
		_, err = os.Stdout.Write(bytes.ToUpper(data))
	}
	if err != nil {
		log.Fatal(err)
	}
}

func TestMain(m *testing.M) { testscript.Main(isolated{m}, programs) }

// isolated changes the environment only for the tests, not when the binary runs one of the programs.
type isolated struct{ m *testing.M }

func (i isolated) Run() int {
	tier.RaiseParallelism()
	return proctest.Run(i.m)
}

// Each file in testdata/script is a session in a shell. These scripts are cheap, and run only the programs above.
func TestScripts(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	runScripts(t, "testdata/script")
}

// The scripts in testdata/integration need other programs, many processes or seconds of waiting.
func TestIntegrationScripts(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	runScripts(t, "testdata/integration")
}

// These scripts restart nodes, and need no signer.
func testRestartScripts(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	runScripts(t, "testdata/integration", "restart", "forward", "proxy", "connections", "resume")
}

// runScripts runs the scripts with these names, or else all.
func runScripts(t *testing.T, dir string, names ...string) {
	examples, err := filepath.Abs(examplesDir)
	if err != nil {
		t.Fatal(err)
	}
	var files []string
	for _, name := range names {
		files = append(files, filepath.Join(dir, name+".txtar"))
	}
	if files != nil {
		dir = ""
	}
	testscript.Run(t, testscript.Params{
		Dir:                 dir,
		Files:               files,
		RequireExplicitExec: true,
		Cmds:                scriptCommands,
		Setup: func(env *testscript.Env) error {
			env.Setenv("EXAMPLES", examples)
			env.Vars = append(env.Vars, keysEnvironment(t)...)
			return setUpScript(env)
		},
	})
}

// setUpScript separates the nodes of a script from those of the others.
func setUpScript(env *testscript.Env) error {
	dir, err := os.MkdirTemp("", "k") // proctest.Run removes it
	env.Setenv("XDG_RUNTIME_DIR", dir)
	env.Setenv("HOME", dir)
	return err
}

// A script that waits notices that a process in the background has exited, even with 0, and prints its output.
func TestScripts_ReportExitedProcess(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	const failed = "exec kith up -c missing.json --admin a.sock &\n"
	scripts := map[string]struct{ text, output string }{
		"field":     {failed + "field PID pid a.sock", "open missing.json"},
		"terminate": {failed + "terminate a.sock", "open missing.json"},
		"until":     {"exec kith help exit-codes &\nuntil ready cat log.txt", exit.Meanings[2].Meaning},
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for name, script := range scripts {
		cmd := exec.Command(self, "-test.run=^TestScripts$")
		cmd.Dir = t.TempDir()
		if err := os.CopyFS(cmd.Dir, fstest.MapFS{"testdata/script/a.txtar": {Data: []byte(script.text)}}); err != nil {
			t.Fatal(err)
		}
		out, err := cmd.CombinedOutput()
		if err == nil || !strings.Contains(string(out), "has exited in the background") || !strings.Contains(string(out), script.output) {
			t.Errorf("%s: %v, want a failure that names the process and prints %q:\n%s", name, err, script.output, out)
		}
	}
}

// scriptTimeout is long, because the tests must also pass on a busy machine.
const scriptTimeout = 5 * time.Minute

type scriptCommand = func(ts *testscript.TestScript, neg bool, args []string)

var scriptCommands = map[string]scriptCommand{
	"exit":      newScriptCommand("exit CODE PROGRAM ARGS…", 2, scriptExit),
	"until":     newScriptCommand("until [-exit=CODE] PATTERN PROGRAM ARGS…", 2, scriptUntil),
	"field":     newScriptCommand("field VAR FIELD SOCKET", 3, scriptField),
	"terminate": newScriptCommand("terminate SOCKET", 1, scriptTerminate),
	"gone":      newScriptCommand("gone FILE…", 1, scriptGone),
	"large":     newScriptCommand("large FILE BYTES", 2, scriptLarge),
	"replace":   newScriptCommand("replace FILE OLD NEW", 3, scriptReplace),
	"load":      newScriptCommand("load VAR FILE", 2, scriptLoad),
	"dns":       newScriptCommand("dns VAR FILE", 2, scriptDNS),
	"steady":    newScriptCommand("steady FILE…", 1, scriptSteady),
	"late-seed": newScriptCommand("late-seed VAR DELAY CERT KEY", 4, scriptLateSeed),
	"upper":     newScriptCommand("upper VAR", 1, scriptUpper),
	"upper-udp": newScriptCommand("upper-udp VAR", 1, scriptUpperUDP),
	"mirror":    newScriptCommand("mirror VAR", 1, scriptMirror),
}

// newScriptCommand checks the number of arguments: n, or more if the usage ends with "…".
func newScriptCommand(usage string, n int, run func(*testscript.TestScript, []string)) scriptCommand {
	return func(ts *testscript.TestScript, neg bool, args []string) {
		if neg || len(args) < n || len(args) > n && !strings.HasSuffix(usage, "…") {
			ts.Fatalf("usage: %s", usage)
		}
		run(ts, args)
	}
}

// runProgram runs a program in the directories of the script. Of its other variables, it gets only KITH_NODE.
func runProgram(ts *testscript.TestScript, args []string) (stdout, stderr string, code int) {
	if args[0] == "cat" { // scripts often wait for a file, which needs no process
		return readFiles(ts, args[1:])
	}
	path, err := exec.LookPath(args[0])
	ts.Check(err)
	var out, errOut bytes.Buffer
	cmd := exec.Command(path, args[1:]...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = ts.MkAbs("."), &out, &errOut
	cmd.Env = os.Environ()
	for _, name := range []string{"HOME", "XDG_RUNTIME_DIR", "TMPDIR", "KITH_NODE"} {
		cmd.Env = append(cmd.Env, name+"="+ts.Getenv(name))
	}
	err = cmd.Run()
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited {
		ts.Fatalf("%v: %v", args, err)
	}
	return out.String(), errOut.String(), cmd.ProcessState.ExitCode()
}

func readFiles(ts *testscript.TestScript, files []string) (stdout, stderr string, code int) {
	for _, file := range files {
		data, err := os.ReadFile(ts.MkAbs(file))
		if err != nil {
			return stdout, err.Error(), 1
		}
		stdout += string(data)
	}
	return stdout, "", 0
}

// scriptExit runs a program, which must exit with the given code. Its output is in stdout.txt and
// stderr.txt.
func scriptExit(ts *testscript.TestScript, args []string) {
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	stdout, stderr, code := runProgram(ts, args[1:])
	ts.Check(os.WriteFile(ts.MkAbs("stdout.txt"), []byte(stdout), 0o666))
	ts.Check(os.WriteFile(ts.MkAbs("stderr.txt"), []byte(stderr), 0o666))
	ts.Logf("%s%s", stdout, stderr)
	if code != want {
		ts.Fatalf("%v ended with %d, want %d", args[1:], code, want)
	}
}

// awaitInScript repeats try until it succeeds. It fails at once if a process in the background has exited, so a script
// that expects an exit must first run wait for that process. testscript then prints the output of all processes.
func awaitInScript(ts *testscript.TestScript, try func() error) {
	var err error
	var exited *exec.Cmd
	proctest.Poll(scriptTimeout, func() bool {
		exited = exitedProcess(ts) // first, because its last output may be what the script waits for
		err = try()
		return err == nil || exited != nil
	})
	if err == nil {
		return
	}
	for _, cmd := range ts.BackgroundCmds() { // testscript would wait forever for one that is suspended
		_ = cmd.Process.Kill() // fails if it has exited
	}
	if exited != nil {
		ts.Fatalf("%q has exited in the background: %v", exited.Args, err)
	}
	ts.Fatalf("after %v: %v", scriptTimeout, err)
}

func exitedProcess(ts *testscript.TestScript) *exec.Cmd {
	for _, cmd := range ts.BackgroundCmds() {
		if errors.Is(cmd.Process.Signal(syscall.Signal(0)), os.ErrProcessDone) {
			return cmd
		}
	}
	return nil
}

// scriptUntil repeats a program until it succeeds and its output, in stdout.txt, matches the pattern. With -exit, it
// must exit with that code instead, and the output is that on standard error.
func scriptUntil(ts *testscript.TestScript, args []string) {
	want, fails := strings.CutPrefix(args[0], "-exit=")
	if fails {
		args = args[1:]
	} else {
		want = "0"
	}
	pattern, err := regexp.Compile("(?m)" + args[0])
	ts.Check(err)
	awaitInScript(ts, func() error {
		stdout, stderr, code := runProgram(ts, args[1:])
		output := stdout
		if fails {
			output = stderr
		}
		if strconv.Itoa(code) != want || !pattern.MatchString(output) {
			return fmt.Errorf("%q has exited with %d, want %s and output like %q:\n%s%s", args[1:], code, want, args[0], stdout, stderr)
		}
		return os.WriteFile(ts.MkAbs("stdout.txt"), []byte(output), 0o666)
	})
}

func awaitStatus(ts *testscript.TestScript, socket string) (status admin.Status) {
	c := admin.Open(ts.MkAbs(socket))
	defer c.Close()
	awaitInScript(ts, func() (err error) {
		if status, err = c.Status(context.Background()); err != nil {
			return fmt.Errorf("no node at %s: %w", socket, err)
		}
		return nil
	})
	return status
}

// scriptField waits for a node and sets a variable to a field of its status.
func scriptField(ts *testscript.TestScript, args []string) {
	text, err := json.Marshal(awaitStatus(ts, args[2]))
	ts.Check(err)
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	var fields map[string]any
	ts.Check(d.Decode(&fields))
	ts.Setenv(args[0], fmt.Sprint(fields[args[1]]))
}

// scriptSteady removes the lines of JSON documents that differ between runs.
func scriptSteady(ts *testscript.TestScript, args []string) {
	for _, file := range args {
		var kept []string
		for line := range strings.Lines(ts.ReadFile(file)) {
			if !strings.Contains(line, `"wall_`) {
				kept = append(kept, line)
			}
		}
		ts.Check(os.WriteFile(ts.MkAbs(file), []byte(strings.Join(kept, "")), 0o666))
	}
}

func scriptTerminate(ts *testscript.TestScript, args []string) {
	p, err := os.FindProcess(awaitStatus(ts, args[0]).PID)
	ts.Check(err)
	ts.Check(p.Signal(syscall.SIGTERM))
}

// scriptGone waits until the processes whose ids are in the files have exited.
func scriptGone(ts *testscript.TestScript, args []string) {
	isRunning := func(file string) bool {
		pid, err := strconv.Atoi(strings.TrimSpace(ts.ReadFile(file)))
		ts.Check(err)
		p, err := os.FindProcess(pid)
		return err == nil && p.Signal(syscall.Signal(0)) == nil && !isZombie(pid)
	}
	awaitInScript(ts, func() error {
		if i := slices.IndexFunc(args, isRunning); i >= 0 {
			return fmt.Errorf("the process in %s is still running", args[i])
		}
		return nil
	})
}

// isZombie reports whether a process has exited, but its parent has not waited for it, as with
// orphans in containers without an init process.
func isZombie(pid int) bool {
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return false
	}
	_, rest, _ := strings.Cut(string(data), ") ")
	return strings.HasPrefix(rest, "Z")
}

func scriptLarge(ts *testscript.TestScript, args []string) {
	n, err := strconv.Atoi(args[1])
	ts.Check(err)
	data := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(data) // never fails
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), data, 0o666))
}

func scriptReplace(ts *testscript.TestScript, args []string) {
	text := ts.ReadFile(args[0])
	if !strings.Contains(text, args[1]) {
		ts.Fatalf("%s does not contain %q", args[0], args[1])
	}
	ts.Check(os.WriteFile(ts.MkAbs(args[0]), []byte(strings.ReplaceAll(text, args[1], args[2])), 0o666))
}

func scriptLoad(ts *testscript.TestScript, args []string) {
	line, _, _ := strings.Cut(strings.TrimSpace(ts.ReadFile(args[1])), "\n")
	ts.Setenv(args[0], line)
}

// scriptUpper starts a TCP service on loopback and sets a variable to its address. At the end of the data
// of a connection, it returns them in upper case.
func scriptUpper(ts *testscript.TestScript, args []string) {
	startTCPService(ts, args[0], func(conn net.Conn) {
		data, _ := io.ReadAll(conn) // the script compares what returns
		_, _ = conn.Write(bytes.ToUpper(data))
	})
}

// scriptMirror is like scriptUpper, but the service returns the data unchanged and at once.
func scriptMirror(ts *testscript.TestScript, args []string) {
	startTCPService(ts, args[0], func(conn net.Conn) { _, _ = io.Copy(conn, conn) })
}

func startTCPService(ts *testscript.TestScript, variable string, handle func(net.Conn)) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	ts.Check(err)
	ts.Defer(func() { ln.Close() })
	ts.Setenv(variable, ln.Addr().String())
	go func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			go func() {
				defer conn.Close()
				handle(conn)
			}()
		}
	}()
}

// scriptDNS starts a DNS server on loopback and sets a variable to its address. It serves the TXT
// records of a zone file, which the script can change later.
func scriptDNS(ts *testscript.TestScript, args []string) {
	address, stop, err := serveZone(ts.MkAbs(args[1]))
	ts.Check(err)
	ts.Defer(stop)
	ts.Setenv(args[0], address)
}

func serveZone(file string) (address string, stop func(), err error) {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for b := make([]byte, 4096); ; {
			n, from, err := conn.ReadFrom(b)
			if err != nil {
				return
			}
			if reply, err := answerTXT(b[:n], file); err == nil {
				_, _ = conn.WriteTo(reply, from) // the client retries
			}
		}
	}()
	return conn.LocalAddr().String(), func() { conn.Close(); <-ended }, nil
}

func answerTXT(query []byte, file string) ([]byte, error) {
	var m dnsmessage.Message
	if err := m.Unpack(query); err != nil || len(m.Questions) != 1 {
		return nil, err
	}
	q := m.Questions[0]
	m.Response, m.RCode, m.Additionals = true, dnsmessage.RCodeNameError, nil
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	z, domain, err := dnsdisc.ParseZone(data)
	if err != nil {
		return nil, err
	}
	text, ok := z.Names(domain)[strings.TrimSuffix(q.Name.String(), ".")]
	if ok && q.Type == dnsmessage.TypeTXT {
		half := len(text) / 2 // clients must join the strings of a record
		m.RCode = dnsmessage.RCodeSuccess
		m.Answers = []dnsmessage.Resource{{
			Header: dnsmessage.ResourceHeader{Name: q.Name, Type: q.Type, Class: q.Class, TTL: 60},
			Body:   &dnsmessage.TXTResource{TXT: []string{text[:half], text[half:]}},
		}}
	}
	return m.Pack()
}
