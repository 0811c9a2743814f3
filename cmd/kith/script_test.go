package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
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
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"golang.org/x/net/dns/dnsmessage"

	"kith/cmd/kith/internal/admin"
	"kith/dnsdisc"
	"kith/internal/tier"
)

// programs are the commands of the scripts that this test binary runs.
var programs = map[string]func(){"kith": main}

func TestMain(m *testing.M) { testscript.Main(m, programs) }

// Each file in testdata/script is a session in a shell.
func TestScripts(t *testing.T) {
	tier.Slow(t)
	examples, err := filepath.Abs(examplesDir)
	if err != nil {
		t.Fatal(err)
	}
	testscript.Run(t, testscript.Params{
		Dir:                 "testdata/script",
		RequireExplicitExec: true,
		Cmds:                scriptCommands,
		Setup: func(env *testscript.Env) error {
			env.Setenv("EXAMPLES", examples)
			return setUpScript(env)
		},
	})
}

func setUpScript(env *testscript.Env) error {
	runtimeDir, err := os.MkdirTemp("", "k") // short enough for the path of a socket
	if err != nil {
		return err
	}
	env.Defer(func() { _ = os.RemoveAll(runtimeDir) })
	env.Setenv("XDG_RUNTIME_DIR", runtimeDir)
	env.Setenv("GORACE", os.Getenv("GORACE"))
	return nil
}

// scriptTimeout is long, because the tests must also pass on a busy machine.
const scriptTimeout = 5 * time.Minute

type scriptCommand = func(ts *testscript.TestScript, neg bool, args []string)

var scriptCommands = map[string]scriptCommand{
	"exit":      newScriptCommand("exit CODE PROGRAM ARGS…", 2, scriptExit),
	"until":     newScriptCommand("until PATTERN PROGRAM ARGS…", 2, scriptUntil),
	"field":     newScriptCommand("field VAR FIELD SOCKET", 3, scriptField),
	"terminate": newScriptCommand("terminate SOCKET", 1, scriptTerminate),
	"gone":      newScriptCommand("gone FILE…", 1, scriptGone),
	"large":     newScriptCommand("large FILE BYTES", 2, scriptLarge),
	"load":      newScriptCommand("load VAR FILE", 2, scriptLoad),
	"dns":       newScriptCommand("dns VAR FILE", 2, scriptDNS),
	"steady":    newScriptCommand("steady FILE…", 1, scriptSteady),
	"late-seed": newScriptCommand("late-seed VAR DELAY CERT KEY", 4, scriptLateSeed),
	"upper":     newScriptCommand("upper VAR", 1, scriptUpper),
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

// runProgram runs a program with the environment of the script.
func runProgram(ts *testscript.TestScript, args []string) (stdout, stderr string, code int) {
	path, err := exec.LookPath(args[0])
	ts.Check(err)
	var out, errOut bytes.Buffer
	cmd := exec.Command(path, args[1:]...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = ts.MkAbs("."), &out, &errOut
	cmd.Env = os.Environ()
	for _, name := range []string{"XDG_RUNTIME_DIR", "TMPDIR", "KITH_NODE"} {
		cmd.Env = append(cmd.Env, name+"="+ts.Getenv(name))
	}
	err = cmd.Run()
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited {
		ts.Fatalf("%v: %v", args, err)
	}
	return out.String(), errOut.String(), cmd.ProcessState.ExitCode()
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

// scriptUntil repeats a program until it succeeds and its output, in stdout.txt, matches the
// pattern.
func scriptUntil(ts *testscript.TestScript, args []string) {
	pattern, err := regexp.Compile("(?m)" + args[0])
	ts.Check(err)
	var stdout, stderr string
	for end := time.Now().Add(scriptTimeout); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		var code int
		stdout, stderr, code = runProgram(ts, args[1:])
		if code == 0 && pattern.MatchString(stdout) {
			ts.Check(os.WriteFile(ts.MkAbs("stdout.txt"), []byte(stdout), 0o666))
			return
		}
	}
	ts.Fatalf("no output of %v matches %q within %v; the last one is:\n%s%s",
		args[1:], args[0], scriptTimeout, stdout, stderr)
}

func awaitStatus(ts *testscript.TestScript, socket string) admin.Status {
	c := admin.Open(ts.MkAbs(socket))
	defer c.Close()
	var err error
	for end := time.Now().Add(scriptTimeout); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		var s admin.Status
		if s, err = c.Status(context.Background()); err == nil {
			return s
		}
	}
	ts.Fatalf("no node at %s within %v: %v", socket, scriptTimeout, err)
	return admin.Status{}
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
	for end := time.Now().Add(scriptTimeout); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if !slices.ContainsFunc(args, isRunning) {
			return
		}
	}
	ts.Fatalf("some of the processes %v are still running after %v", args, scriptTimeout)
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
