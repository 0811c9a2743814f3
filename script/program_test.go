package script_test

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kith/cluster"
	"kith/internal/tier"
	"kith/p2p/p2ptest"
	"kith/script"
)

func TestProgram_ExitStatus(t *testing.T) {
	tier.Slow(t)
	testExitStatus(t, false)
}

func TestProgram_ExitStatusAfterLoop(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	testExitStatus(t, true)
}

// testExitStatus runs either the cases with an endless loop, which wait for the time limit, or the others.
func testExitStatus(t *testing.T, loops bool) {
	const node = preamble + `start().then((p2p) => { `
	for _, c := range []struct {
		name, script string
		code         int
		out, err     string // err is a part of stderr
	}{
		{"nothing to do", ``, 0, "", ""},
		{"a timer", `setTimeout(() => console.log("done"), 5)`, 0, "done\n", ""},
		{"exit", `process.exit(3)`, 3, "", ""},
		{"exit in a timer", `setTimeout(() => { process.exit(4); console.log("never") }, 1); setInterval(() => {}, 1)`, 4, "", ""},
		{"exitCode", `process.exitCode = 5`, 5, "", ""},
		{"exit events", `process.on("exit", (c) => console.log("exit", c)); process.on("beforeExit", () => console.log("before")); process.exitCode = 6`, 6, "before\nexit 6\n", ""},
		{"more to do before the exit", `process.once("beforeExit", () => setTimeout(() => console.log("more"), 1))`, 0, "more\n", ""},
		{"a throw", "\n throw new Error('boom')", 1, "", "Uncaught Error: boom\n    at <anonymous> ("},
		{"a throw in a timer", `setTimeout(() => { throw new TypeError("boom") }); setInterval(() => {}, 1)`, 1, "", "Uncaught TypeError: boom\n    at "},
		{"a rejection", `Promise.reject(new Error("boom")); setInterval(() => {}, 1)`, 1, "", "Uncaught Error: boom\n    at "},
		{"uncaughtException listener", `process.on("uncaughtException", (e) => console.log("caught", e.message)); setTimeout(() => { throw new Error("boom") })`, 0, "caught boom\n", ""},
		{"a loop", `for (;;) ;`, 1, "", "it ran for"},
		{"a syntax error", `let let = 1`, 1, "", "SyntaxError"},
		{"missing file", `require("./nothing")`, 1, "", `cannot find module "./nothing"`},
		{"arguments", `console.log(process.argv.slice(2))`, 0, "[ 'x', '--y' ]\n", ""},
		{"the environment", `console.log(process.env.A, process.env.HOME)`, 0, "b undefined\n", ""},
		{"a node that is closed", node + `return p2p.close() })`, 0, "", ""},
		{"a node and an exit", node + `process.exit(7) })`, 7, "", ""},
		{"a node and a throw in a timer", node + `setTimeout(() => { throw new Error("boom") }) })`, 1, "", "Uncaught Error: boom"},
		{"a node and a throw after an await", node + `}).then(async () => { await null; throw new Error("boom") })`, 1, "", "Uncaught Error: boom"},
		{"a node and an unhandled rejection", node + `Promise.reject(new Error("boom")) })`, 1, "", "Uncaught Error: boom"},
		{"a node and a throw in a listener", node + `p2p.on("close", () => { throw new Error("boom") }); p2p.close() })`, 1, "", "Uncaught Error: boom"},
		{"a node and a handled rejection", node + `throw new Error("boom") }).catch((e) => { console.log(e.message); process.exit() })`, 0, "boom\n", ""},
		{"a node and an uncaughtException listener", node + `process.on("uncaughtException", (e) => { console.log(e.message); p2p.close() }); setTimeout(() => { throw new Error("boom") }) })`, 0, "boom\n", ""},
		{"a node and a loop", node + `for (;;) ; })`, 1, "", "it ran for"},
		{"a node and a loop of microtasks", node + `(async () => { for (;;) await null })() })`, 1, "", "it ran for"},
		{"a node and too much memory", node + `const all = []; for (;;) all.push(new Uint8Array(1 << 20)) })`, 1, "", "memory"},
		{"advice for too much memory", node + `const all = []; for (;;) all.push(new Uint8Array(1 << 20)) })`, 1, "", "kith run --memory"},
		{"advice for too deep a recursion", `(function f() { f() })()`, 1, "", "kith run --stack"},
		{"a node and too much memory in a try", node + `const all = []; try { for (;;) all.push(new Uint8Array(1 << 20)) } catch { all.length = 0 } })`, 1, "", "out of memory"},
		{"a handler function in a loop", node + `p2p.start_port(1, "n", 2, () => { for (;;) ; }); p2p.connect(p2p.id(), 1).then((c) => c.request(0, "", 600000)).catch((e) => { console.log(e.code); p2p.close() }) })`, 0, "ERR_HANDLER_FAILED\n", "it ran for"},
		{"a handler function in a loop of the engine", node + `p2p.start_port(1, "n", 2, () => [].indexOf.call({ length: 2 ** 53 - 1 }, 1)); p2p.connect(p2p.id(), 1).then((c) => c.request(0, "")).catch(() => {}) })`, 1, "", "Uncaught Error: the main script did not stop\n"},
		{"require and a top-level await", `const events = require("events"); await null; console.log(typeof events, typeof (await import("path")).join); null.x`, 1, "function function\n", "main.js:1:115)"},
		{"an endless await", `import "events"; console.log("in"); await new Promise(() => {}); console.log("never")`, 13, "in\n", "the await at the top level"},
		{"an await that ends", `import "events"; await new Promise((r) => setTimeout(r, 5)); console.log("on")`, 0, "on\n", ""},
		{"an endless await after a node", `import { P2PNat, p2pConfigDefault } from "native/js_p2p.js"; const p2p = await P2PNat.startP2P(` + goodConfig + `); setTimeout(() => p2p.close(), 5); await new Promise(() => {})`, 0, "", ""},
		{"a thrown object", `throw { a: 1 }`, 1, "", "Uncaught { a: 1 }\n"},
		{"the cause and the code of an error", `const e = new Error("boom", { cause: new TypeError("why") }); e.code = "E"; throw e`, 1, "", "code: 'E',\n  [cause]: TypeError: why"},
		{"using", `{ using x = { [Symbol.dispose]() { console.log("disposed") } }; console.log("in") }` + "\n throw new Error('boom')", 1, "in\ndisposed\n", "Uncaught Error: boom\n    at <anonymous> ("},
		{"exit events after a throw", `process.on("exit", (c) => console.log("exit", c)); throw new Error("boom")`, 1, "exit 1\n", "Uncaught Error: boom"},
		{"an exit listener that throws after a throw", `process.on("exit", (c) => { throw new Error("again") }); throw new Error("boom")`, 1, "", "Uncaught Error: again"},
		{"a throw without process", `process = null; throw new Error("boom")`, 1, "", "Uncaught Error: boom"},
		{"a node in an ES module", `import { P2PNat, p2pConfigDefault } from "native/js_p2p.js"; const p2p = await P2PNat.startP2P(` + goodConfig + `); console.log(p2p.members().length); await p2p.close()`, 0, "1\n", ""},
	} {
		if strings.Contains(c.name, "a loop") != loops {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			r := runProgram(t, nil, "a", files(t, "main.js", c.script)+"/main.js", func(p *script.Program) {
				p.Args, p.Env, p.Limits = []string{"x", "--y"}, []string{"A=b"}, script.Limits{Turn: time.Hour, Memory: 16 << 20}
				if loops {
					p.Limits.Turn = 2 * time.Second
				}
			})
			code, err := r.wait()
			if code != c.code || err != nil {
				t.Errorf("Run = %d, %v, want %d, nil", code, err, c.code)
			}
			if got := r.out.String(); got != c.out {
				t.Errorf("stdout = %q, want %q", got, c.out)
			}
			if got := r.err.String(); c.err == "" && got != "" || !strings.Contains(got, c.err) {
				t.Errorf("stderr = %q, want %q in it", got, c.err)
			}
		})
	}
}

// Run reports programs that cannot run, and may be called in any state.
func TestProgram_Run(t *testing.T) {
	dir := files(t, "main.js", "console.log(1)", "bad.ts", "let x: = 1")
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for _, c := range []struct {
		name string
		run  func() (int, error)
		code int
		want func(error) bool
	}{
		{"no file", func() (int, error) { return (&script.Program{}).Run(t.Context()) }, 1, isError},
		{"missing file", func() (int, error) {
			return (&script.Program{File: filepath.Join(dir, "none.js")}).Run(t.Context())
		}, 1, func(err error) bool { return errors.Is(err, fs.ErrNotExist) }},
		{"a directory", func() (int, error) { return (&script.Program{File: dir}).Run(t.Context()) }, 1, isError},
		{"invalid TypeScript", func() (int, error) {
			return (&script.Program{File: filepath.Join(dir, "bad.ts")}).Run(t.Context())
		}, 1, func(error) bool { return true }},
		{"only File is set", func() (int, error) {
			return (&script.Program{File: filepath.Join(dir, "main.js")}).Run(t.Context())
		}, 0, noError},
		{"twice", func() (int, error) {
			p := &script.Program{File: filepath.Join(dir, "main.js")}
			if code, err := p.Run(t.Context()); code != 0 || err != nil {
				t.Errorf("the first Run = %d, %v", code, err)
			}
			return p.Run(t.Context())
		}, 1, isError},
		{"cancelled context", func() (int, error) {
			return (&script.Program{File: filepath.Join(dir, "main.js")}).Run(ended)
		}, 0, noError},
		{"negative limits", func() (int, error) {
			return (&script.Program{File: filepath.Join(dir, "main.js"), Limits: script.Limits{Memory: -1, Stack: -1, Turn: -1, Queue: -1}}).Run(t.Context())
		}, 0, noError},
	} {
		t.Run(c.name, func(t *testing.T) {
			if code, err := c.run(); code != c.code || !c.want(err) {
				t.Errorf("Run = %d, %v, want %d", code, err, c.code)
			}
		})
	}
}

func isError(err error) bool { return err != nil }

func noError(err error) bool { return err == nil }

const slowHandler = `exports.handle = async (reply, msg) => { console.log("begun"); await new Promise((r) => setTimeout(r, 300)); return "finished" }`

// After Ctrl-C, the calls are completed and the node leaves the cluster.
func TestProgram_InterruptCompletesCalls(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		r, b := withPeer(t, slowHandler, "", nil)
		replied := make(chan string, 1)
		go func() {
			reply, err := request(t, b, r.node, 1, "", timeout)
			if err != nil {
				reply = err.Error()
			}
			replied <- reply
		}()
		r.waitStdout("begun")
		r.interrupt()
		if got := <-replied; got != "finished" {
			t.Errorf("call during the interrupt = %q, want its reply", got)
		}
		if code, err := r.wait(); code != 0 || err != nil {
			t.Errorf("Run = %d, %v, want 0, nil", code, err)
		}
		waitLeft(t, b, r.node)
	})
}

// A listener decides how the program exits.
func TestProgram_SignalListeners(t *testing.T) {
	for _, c := range []struct {
		name, listener string
		cause          error
		code           int // -1 accepts any
		out            string
	}{
		{"SIGINT listener that exits", `process.on("SIGINT", (s) => { console.log("heard", s); process.exit(9) })`, nil, 9, "heard SIGINT\n"},
		{"SIGINT listener that closes the node", `process.on("SIGINT", async () => { await p2p.close(); console.log("closed") })`, nil, 0, "closed\n"},
		{"SIGTERM", `process.on("SIGTERM", (s) => { console.log("heard", s); process.exit(0) })`, errors.New("terminated signal received"), 0, "heard SIGTERM\n"},
		{"listener for another signal", `process.on("SIGTERM", (s) => { console.log("heard", s); process.exit(9) })`, nil, 0, ""},
		{"a listener that throws", `process.on("SIGINT", () => { setTimeout(() => p2p.close(), 10); throw new Error("boom") })`, nil, -1, ""}, // a listener that throws counts as not having handled the signal
	} {
		t.Run(c.name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				net := new(p2ptest.Network)
				defer net.Close()
				dir := files(t, "main.js", preamble+`start().then((p2p) => { `+c.listener+`; console.error("ready") })`)
				r := runProgram(t, net, "a", dir+"/main.js", nil)
				r.waitStarted(0)
				r.waitStderr("ready")
				r.cancel(c.cause)
				code, err := r.wait()
				if code != c.code && c.code >= 0 || err != nil {
					t.Errorf("Run = %d, %v, want %d, nil", code, err, c.code)
				}
				if got := r.out.String(); got != c.out {
					t.Errorf("stdout = %q, want %q", got, c.out)
				}
			})
		})
	}
}

// Endless calls delay the end by 8 s, and leaving the cluster takes 2 s at most.
func TestProgram_EndIsBounded(t *testing.T) {
	for _, c := range []struct {
		name, main string
		least      time.Duration
	}{
		{"calls that never end", ``, 8 * time.Second},
		{"a listener that does not end", `process.on("SIGINT", () => console.log("no"));`, 16 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			withLatency(t, func(t *testing.T, net *p2ptest.Network) {
				r := runProgram(t, net, "a", files(t, "handler.js", `exports.never = () => { console.log("begun"); return new Promise(() => {}) }`, "main.js", preamble+c.main+`
start().then(async (p2p) => {
  await p2p.start_port(1, "never", 2, openPid(1, "./handler.js", "never"));
  const c = await p2p.connect(p2p.id(), 1, 1000);
  c.request(1, "", 60000).catch(() => {});
})`)+"/main.js", unlimitedTurn)
				r.waitStdout("begun")
				began := time.Now()
				r.interrupt()
				if code, err := r.wait(); code != 1 || err != nil {
					t.Errorf("Run = %d, %v; want 1, because a call is unhandled", code, err)
				}
				if took := time.Since(began); took < c.least || took > c.least+2500*time.Millisecond {
					t.Errorf("Run returned after %v, want about %v", took, c.least)
				}
			})
		})
	}
}

// process.exit does not wait for calls.
func TestProgram_ExitLeavesCluster(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		r, b := withPeer(t, `exports.handle = (reply, msg) => msg.length ? process.exit(3) : new Promise(() => {})`, "", nil)
		failed := make(chan error, 1)
		go func() {
			_, err := request(t, b, r.node, 1, "", timeout)
			failed <- err
		}()
		waitRunning(t, r.node, 1)
		if _, err := request(t, b, r.node, 1, "exit", timeout); err == nil {
			t.Error("the call that exits = nil, want an error")
		}
		if err := <-failed; err == nil {
			t.Error("the other call = nil, want an error")
		}
		if code, err := r.wait(); code != 3 || err != nil {
			t.Errorf("Run = %d, %v, want 3, nil", code, err)
		}
		waitLeft(t, b, r.node)
	})
}

// Failed is not called if a node does not start because the program is exiting.
func TestProgram_ExitWhileNodeStarts(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		r := runProgram(t, nil, "a", files(t, "main.js", preamble+`start(); process.exit(6)`)+"/main.js", func(p *script.Program) {
			p.Failed = func(err error) { t.Errorf("Failed(%v)", err) }
		})
		if code, err := r.wait(); code != 6 || err != nil {
			t.Errorf("Run = %d, %v, want 6, nil", code, err)
		}
	})
}

// A newer process with the same key stops the node and the program.
func TestProgram_Superseded(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		net := new(p2ptest.Network)
		t.Cleanup(func() { net.Close() })
		nodeOn := func(name, addr string) *cluster.Node {
			return &cluster.Node{Transport: net.Transport(name), Signer: p2ptest.Key(name), Name: name, Seeds: []string{"a:38080"}, ListenAddr: addr, Logger: discardLog()}
		}
		a, newer := nodeOn("a", "a:38080"), nodeOn("c", "c:38081")
		if err := a.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { a.Close() })
		r := runProgram(t, net, "c", files(t, "main.js", preamble+`start().then((p2p) => p2p.on("close", (e) => console.log(e.reason)))`)+"/main.js", nil)
		waitKnown(t, a, r.waitStarted(0))
		time.Sleep(2 * time.Millisecond) // the generation is the start time in milliseconds
		if err := newer.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { newer.Close() })
		if code, err := r.wait(); code != 1 || !errors.Is(err, cluster.ErrSuperseded) {
			t.Errorf("Run = %d, %v, want 1, %v", code, err, cluster.ErrSuperseded)
		}
		r.waitStdout("superseded by a newer generation")
	})
}

// The other members learn that a program has failed, although other VMs could still serve its
// ports, and nothing claims that the script was restarted.
func TestProgram_FailedMainScriptLeavesCluster(t *testing.T) {
	for _, c := range []struct{ name, failure, want string }{
		{"a throw", `throw new Error("boom")`, "Uncaught Error: boom"},
		{"too much memory", `const all = []; for (;;) all.push(new Uint8Array(1 << 20))`, "memory"},
	} {
		t.Run(c.name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				var log output
				r, b := withPeer(t, `exports.handle = () => "here"`, `setTimeout(() => { `+c.failure+` }, 1000)`, func(p *script.Program) {
					p.Limits.Memory, p.Limits.Turn = 16<<20, time.Hour
					p.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
				})
				if reply, err := request(t, b, r.node, 1, "", timeout); err != nil || reply != "here" {
					t.Errorf("Request = %q, %v", reply, err)
				}
				if code, err := r.wait(); code != 1 || err != nil {
					t.Errorf("Run = %d, %v, want 1, nil", code, err)
				}
				waitLeft(t, b, r.node)
				r.waitStderr(c.want)
				if text := log.String(); strings.Contains(text, "restart") {
					t.Errorf("the log mentions a restart:\n%s", text)
				}
			})
		})
	}
}

func TestTypes(t *testing.T) {
	if !strings.Contains(script.Types, "startP2P") {
		t.Errorf("Types has %d bytes and no startP2P", len(script.Types))
	}
	if text, err := os.ReadFile("kith.d.ts"); err != nil || string(text) != script.Types {
		t.Errorf("Types is not kith.d.ts: %v", err)
	}
}
