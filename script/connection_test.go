package script_test

import (
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"kith/internal/tier"
	"kith/p2p/p2ptest"
	"kith/port"
	"kith/script"
)

// Each script exits by itself and prints want. It calls its own node.
func TestP2PConnection(t *testing.T) {
	for _, c := range []struct{ name, body, want string }{
		{
			"echo", `await p2p.listen(7, "echo", async (c) => { for await (const chunk of c) await c.write(chunk) });
const c = await p2p.dial("a", 7); await c.write("he"); await c.end("llo"); console.log(await all(c))`, "hello\n",
		},
		{
			"the reply after the end of the request", `await p2p.listen(7, "n", async (c) => { const got = await all(c); await c.write(got.toUpperCase()) });
const c = await p2p.dial("self", 7); await c.end("hello"); console.log(await all(c))`, "HELLO\n",
		},
		{
			"properties", `await p2p.listen(7, "n", (c) => { console.log(c.peer === p2p.id(), c.peerName === "", c.port, c.p2p === p2p); c.close() });
const c = await p2p.dial(p2p.id(), 7); console.log(c.peer === p2p.id(), c.peerName === "", c.port, await c.read()); console.log(String(require("util").inspect(c)).endsWith(" port 7 }"))`,
			"true true 7 true\ntrue true 7 null\ntrue\n",
		},
		{
			"a function that is not async keeps the connection", `await p2p.listen(7, "n", (c) => { setTimeout(async () => { await c.write("late"); c.close() }, 60000) });
console.log(await all(await p2p.dial("self", 7)))`, "late\n",
		},
		{
			"writes without await keep their order", `await p2p.listen(7, "n", async (c) => { for (let i = 0; i < 1000; i++) c.write(i + " ") });
const got = await all(await p2p.dial("self", 7)); console.log(got === Array.from({ length: 1000 }, (_, i) => i + " ").join(""))`, "true\n",
		},
		{
			"a small write follows a large one", `await p2p.listen(7, "n", async (c) => { c.write("a"); c.write("b".repeat(100000)); c.write("c") });
console.log((await all(await p2p.dial("self", 7))).replace(/b+/g, "b"))`, "abc\n",
		},
		{
			"a write that has room needs no turn", `await p2p.listen(7, "n", all); const c = await p2p.dial("self", 7); await sleep(100);
console.log(await Promise.race([c.write("x"), Promise.resolve().then(() => "later")])); await c.end()`, "undefined\n",
		},
		{
			"break closes the reading side", `await p2p.listen(7, "n", async (c) => { await c.write("one"); console.log(await all(c)); await c.write("two") });
const c = await p2p.dial("self", 7); for await (const chunk of c) { console.log(text(chunk)); break } console.log(await c.read()); for await (const chunk of c) console.log("more"); await c.end("bye"); await sleep(100); console.log(await failure(c.write("x")))`,
			"one\nnull\nbye\nERR_CLOSED the connection is closed\n",
		},
		{
			"break after end closes the connection", `await p2p.listen(7, "n", async (c) => { try { for (;;) await c.write(new Uint8Array(1000)) } catch (e) { console.log(e.code) } });
const c = await p2p.dial("self", 7); await c.end(); for await (const chunk of c) break; await sleep(100)`, "EPIPE\n",
		},
		{
			"the peer waits for a slow reader", `let sent = 0; await p2p.listen(7, "n", async (c) => { for (let i = 0; i < 100; i++) { await c.write(new Uint8Array(100000)); sent++ } });
const c = await p2p.dial("self", 7); await sleep(60000); console.log(sent < 10); let n = 0, most = 0; for await (const chunk of c) { n += chunk.length; most = Math.max(most, chunk.length) } console.log(n, sent, most === 65536)`,
			"true\n10000000 100 true\n",
		},
		{
			"close ends a loop that waits", `await p2p.listen(7, "n", all); const c = await p2p.dial("self", 7); setTimeout(() => c.close(), 10); console.log(await all(c), await c.read(), await failure(c.write("")), await failure(c.end())); c.close()`,
			" null ERR_CLOSED the connection is closed ERR_CLOSED the connection is closed\n",
		},
		{
			"using sends what end has queued", `await p2p.listen(7, "n", async (c) => console.log(await all(c))); { using c = await p2p.dial("self", 7); c.end("hi") } await sleep(100)`, "hi\n",
		},
		{
			"a forgotten connection that has written nothing is closed", `await p2p.listen(7, "n", async (c) => console.log(await c.read())); await p2p.dial("self", 7).then(() => {}); await sleep(3000)`, "null\n",
		},
		{
			"two reads at once", `await p2p.listen(7, "n", async (c) => { await sleep(50); await c.write("hi") }); const c = await p2p.dial("self", 7); const first = c.read(); console.log(await failure(c.read())); console.log(text(await first))`,
			"ERR_BUSY busy: another read of this connection is in progress\nhi\n",
		},
		{
			"write after end", `await p2p.listen(7, "n", all); const c = await p2p.dial("self", 7); c.end("x"); console.log(await failure(c.write("y")))`, "EPIPE write after end\n",
		},
		{
			"stop_port", `await p2p.listen(7, "n", async (c) => { for await (const x of c) await c.write(x) }); const c = await p2p.dial("self", 7); await c.write("x"); await c.read(); console.log(await p2p.stop_port(7)); await c.end("still open"); console.log(await all(c), (await failure(p2p.dial("self", 7))).split(" ")[0])`,
			"true\nstill open ERR_NO_PORT\n",
		},
		{
			"a handler in another VM", `await p2p.listen(7, "n", openPid(1, "./handler.js", "upper")); const c = await p2p.dial("self", 7); await c.end("hi"); console.log(await all(c))`, "HI true\n",
		},
		{
			"errors", `await p2p.start_port(1, "r", 2, () => "x"); await p2p.listen(7, "n", all); const code = async (p) => (await failure(p)).split(" ")[0];
console.log(await code(p2p.dial("self", 1)), await code(p2p.dial("self", 2)), await code(p2p.connect("self", 7)), await code(p2p.dial("x", 7, 100)), await code(p2p.dial("x", 7, { timeout: 100 })));
console.log(await code(p2p.listen(7, "n", all)), await code(p2p.listen(-1, "n", all)), await code(p2p.listen(8, "n")), await code(p2p.dial("self", 0)), await code((await p2p.dial("self", 7)).write()))`,
			"ERR_WRONG_MODE ERR_NO_PORT ERR_WRONG_MODE ERR_UNKNOWN_MEMBER ERR_UNKNOWN_MEMBER\nERR_PORT_IN_USE ERR_INVALID_ARG_VALUE ERR_INVALID_ARG_VALUE ERR_INVALID_ARG_VALUE ERR_INVALID_ARG_VALUE\n",
		},
		{
			"an AbortSignal", `let ended; const end = new Promise((r) => { ended = r }); await p2p.listen(7, "n", (c) => all(c).then(() => ended("no error"), (e) => ended(e.code)));
const name = (p) => p.then(() => "no error", (e) => e.name);
console.log(await name(p2p.dial("self", 7, { signal: AbortSignal.abort() })), await name(p2p.dial("nobody", 7, { signal: AbortSignal.timeout(10) })));
const c = await p2p.dial("self", 7, { signal: AbortSignal.timeout(10) }); console.log(await name(all(c)), await name(c.write("x"))); console.log(await end)`,
			"AbortError TimeoutError\nTimeoutError Error\nECONNRESET\n",
		},
		{
			"closing the node ends all loops", `let ended; await p2p.listen(7, "n", async (c) => { ended = await all(c).catch((e) => e.code) }); const c = await p2p.dial("self", 7); const loop = all(c); await sleep(10); const began = performance.now(); await p2p.close(); await loop; console.log(ended, performance.now() - began < 1000)`,
			"ECONNRESET true\n",
		},
		{
			"a read after the node was closed fails", `let kept; await p2p.listen(7, "n", (c) => { kept = c }); const c = await p2p.dial("self", 7); await c.write("part"); await sleep(10); await p2p.close(); console.log(await all(kept).catch((e) => e.code))`,
			"ECONNRESET\n",
		},
		{
			"a read after the handler has returned is the end", `let kept; await p2p.listen(7, "n", async (c) => { kept = c }); await all(await p2p.dial("self", 7)); console.log(await kept.read())`,
			"null\n",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			withLatency(t, func(t *testing.T, net *p2ptest.Network) {
				r := runProgram(t, net, "a", files(t, "handler.js", `
exports.upper = async (c) => { let s = ""; for await (const chunk of c) s += Buffer.from(chunk); await c.end(s.toUpperCase() + " " + (c.p2p.id() === c.peer)) }`, "main.js", preamble+`
const text = (b) => new TextDecoder().decode(b);
const sleep = (ms) => new Promise((r) => setTimeout(r, ms));
const all = async (c) => { let s = ""; for await (const chunk of c) s += text(chunk); return s };
const failure = (p) => p.then((v) => "no error: " + v, (e) => e.code + " " + e.message);
start().then(async (p2p) => { await using node = p2p; `+c.body+` })`)+"/main.js", unlimitedTurn)
				r.expect(0, c.want)
				if r.err.String() != "" {
					t.Errorf("stderr = %s", &r.err)
				}
			})
		})
	}
}

// The server reads outside its handler's promise, and catches nothing.
func TestP2PConnection_OwnResetDoesNotTerminate(t *testing.T) {
	for name, test := range map[string]struct {
		reset, stdout string
		code          int
	}{
		"the script closes its node": {"await p2p.close()", "saved\n", 0},
		"the peer resets":            {"abort.abort()", "", 1},
		"the top level is cut short": {`await new Promise(async (resolve) => {
  await p2p.listen(8, "m", (c) => { resolve(c.read()); p2p.close() });
  dialled.push(await p2p.dial("self", 8).catch(() => {}));
})`, "", 1},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				r := runProgram(t, nil, "a", files(t, "main.js", preamble+`
const sleep = (ms) => new Promise((r) => setTimeout(r, ms));
const abort = new AbortController(), dialled = [];
await start().then(async (p2p) => {
  await p2p.listen(7, "n", (c) => { c.read().then(() => console.log("complete")) });
  for (let i = 0; i < 30; i++) dialled.push(await p2p.dial("self", 7, { signal: abort.signal }));
  await sleep(10);
  `+test.reset+`;
  await sleep(200);
  console.log("saved");
})`)+"/main.js", unlimitedTurn)
				r.expect(test.code, test.stdout)
				if !strings.Contains(r.err.String(), " reset") {
					t.Errorf("stderr = %s, want the reset", &r.err)
				}
			})
		})
	}
}

// The peer receives a normal end only if the script has handled the rejection, and never what follows a hole.
func TestP2PConnection_RejectedWrite(t *testing.T) {
	tier.Slow(t)
	const listener = `process.on("unhandledRejection", () => {}); `
	for name, c := range map[string]struct{ body, want string }{
		"ignored, then end":   {`c.write(huge()); await c.write("b").catch(() => {}); c.write("c"); c.end()`, "ECONNRESET"},
		"ignored, then close": {listener + `c.write(7); c.close()`, "ECONNRESET"},
		"ignored end":         {listener + `c.end(7)`, "ECONNRESET"},
		"thrown on":           {listener + `(async () => { using own = c; await own.write(7) })()`, "ECONNRESET"},
		"repeated":            {`await c.end(huge()).catch((e) => c.end(e.code))`, "ERR_BUSY."},
		"handled, then close": {`c.write(7).catch(() => {}); c.write("b"); c.close()`, "b."},
		"after the end":       {listener + `c.end("b"); c.write("c")`, "b."},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				dir := files(t, "main.js", preamble+`start().then(async (p2p) => {
  const huge = () => new Uint8Array(128 << 20), accepted = Promise.withResolvers();
  await p2p.listen(7, "n", accepted.resolve);
  const c = await p2p.dial("self", 7), peer = await accepted.promise;
  `+c.body+`;
  try { for await (const chunk of peer) process.stdout.write(chunk); console.log(".") } catch (e) { console.log(e.code) }
  await p2p.close();
})`)
				runProgram(t, nil, "a", dir+"/main.js", func(p *script.Program) {
					unlimitedTurn(p)
					p.Limits.Memory = 256 << 20
				}).expect(map[string]int{"ignored, then end": 1}[name], c.want+"\n") // only that case prints "Not sent:"
			})
		})
	}
}

// dialScript runs a program that listens on port 7 with the function handle in handler.js, and
// returns a function that opens connections from another node.
func dialScript(t *testing.T, handler string, configure func(*script.Program)) (*testProgram, func() net.Conn) {
	t.Helper()
	network := new(p2ptest.Network)
	t.Cleanup(func() { network.Close() })
	dir := files(t, "handler.js", handler, "main.js", preamble+`start().then((p2p) => p2p.listen(7, "n", openPid(1, "./handler.js", "handle")))`)
	r := runProgram(t, network, "a", dir+"/main.js", configure)
	b := startPeer(t, network, r.waitStarted(1))
	return r, func() net.Conn {
		t.Helper()
		c, err := b.Dial(t.Context(), "a:7")
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
}

// The peer of a handler that fails receives an error after the data, and that of one that has finished
// receives the end of the data.
func TestListen_EndOfHandler(t *testing.T) {
	const reads = `exports.handle = async (c) => { await c.write("hi"); const x = await c.read(); `
	for _, c := range []struct {
		name, handler string
		err           error
		stderr        string
	}{
		{"returns", reads + `}`, nil, ""},
		{"throws", reads + `throw new Error("boom") }`, syscall.ECONNRESET, "Error: boom"},
		{"throws at once", `exports.handle = (c) => { throw new Error("boom") }`, syscall.ECONNRESET, "Error: boom"},
		{"has no memory", reads + `const all = []; for (;;) all.push(new Uint8Array(1e6)) }`, syscall.ECONNRESET, "memory"},
	} {
		t.Run(c.name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				r, dial := dialScript(t, c.handler, nil)
				conn := dial()
				defer conn.Close()
				_, _ = conn.Write([]byte("x"))
				if got, err := io.ReadAll(conn); !errors.Is(err, c.err) || string(got) != "hi" && c.name != "throws at once" {
					t.Errorf("ReadAll = %q, %v, want %v", got, err, c.err)
				}
				r.waitStderr(c.stderr)
				if c.stderr == "" && r.err.String() != "" {
					t.Errorf("stderr = %q", &r.err)
				}
			})
		})
	}
}

// A peer that resets its connection is no error of the handler, and the handler's other loops continue.
func TestListen_PeerResets(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		r, dial := dialScript(t, `exports.handle = async (c) => { try { for await (const chunk of c) await c.write(chunk) } catch (e) { console.log(e.code); throw e } }`, nil)
		first, second := dial(), dial()
		first.(*port.Conn).Reset()
		r.waitStdout("ECONNRESET")
		echo := make([]byte, 2)
		_, _ = second.Write([]byte("hi"))
		if _, err := io.ReadFull(second, echo); err != nil || string(echo) != "hi" {
			t.Errorf("echo = %q, %v", echo, err)
		}
		second.Close()
		if r.err.String() != "" {
			t.Errorf("stderr = %q", &r.err)
		}
	})
}

// Connections occupy places of the VM. Further ones wait in the listener until a place is free.
func TestListen_Limit(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		_, dial := dialScript(t, `exports.handle = async (c) => { await c.write("hi"); await c.read() }`, func(p *script.Program) { p.Limits.Queue = 2 })
		var all []net.Conn
		for range 4 {
			all = append(all, dial())
		}
		for i, c := range all {
			if _, err := io.ReadFull(c, make([]byte, 2)); err != nil {
				t.Fatalf("connection %d: %v", i, err)
			}
			if i == 1 {
				_ = all[2].SetReadDeadline(time.Now().Add(time.Minute))
				if n, err := all[2].Read(make([]byte, 2)); err == nil {
					t.Errorf("a third handler has sent %d bytes", n)
				}
				_ = all[2].SetReadDeadline(time.Time{})
				all[0].Close()
				all[1].Close()
			}
		}
		all[2].Close()
		all[3].Close()
	})
}

// If the script has not closed its node, a loop must not take the end of the node for that of the data.
func TestListen_NodeEnds(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		r, dial := dialScript(t, `exports.handle = async (c) => {
  await c.read();
  console.log("read");
  await new Promise((r) => setTimeout(r, 60000));
  console.log(await c.read().catch((e) => e.code));
}`, func(p *script.Program) {
			text, err := os.ReadFile(p.File)
			if err != nil {
				t.Fatal(err)
			}
			write(t, p.File, append(text, "\nsetInterval(() => {}, 1000)"...)) // the program continues without its node
		})
		c := dial()
		defer c.Close()
		_, _ = c.Write([]byte("x"))
		r.waitStdout("read\n")
		r.node.Close()
		r.waitStdout("ECONNRESET\n")
	})
}

// Ctrl-C does not wait for the connections, and the peers notice that they were not closed.
func TestListen_Interrupt(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		r, dial := dialScript(t, `exports.handle = async (c) => { for await (const chunk of c); }`, nil)
		conns := make([]net.Conn, 200) // so that handlers finish while other connections are still being reset
		for i := range conns {
			conns[i] = dial()
			defer conns[i].Close()
		}
		time.Sleep(time.Second)
		began := time.Now()
		r.interrupt()
		if code, err := r.wait(); code != 0 || err != nil || time.Since(began) > 3*time.Second || r.err.String() != "" {
			t.Errorf("Run = %d, %v after %v; stderr = %q", code, err, time.Since(began), &r.err)
		}
		for _, c := range conns {
			if _, err := c.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
				t.Fatalf("Read = %v, want ECONNRESET", err)
			}
		}
	})
}

// A handler must not take a connection that Ctrl-C has reset for complete, whether it is reading or busy.
func TestListen_InterruptedUpload(t *testing.T) {
	for name, pause := range map[string]string{"reading": "", "busy": "await new Promise((r) => setTimeout(r, 2000))"} {
		t.Run(name, func(t *testing.T) {
			withLatency(t, func(t *testing.T, network *p2ptest.Network) {
				r := runProgram(t, network, "a", files(t, "main.js", preamble+`start().then(async (p2p) => {
  await p2p.start_port(1, "slow", 2, () => new Promise((r) => setTimeout(r, 5000, "")));
  await p2p.listen(7, "n", async (c) => {
    try { for await (const chunk of c) { `+pause+` } console.log("complete") } catch (e) { console.log(e.code) }
  });
  (await p2p.connect("self", 1)).request(0, "").catch(() => {}); // the program waits for this call
})`)+"/main.js", unlimitedTurn)
				c, err := startPeer(t, network, r.waitStarted(2)).Dial(t.Context(), "a:7")
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				if _, err := c.Write([]byte("part")); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Second)
				r.interrupt()
				r.expect(0, "ECONNRESET\n")
			})
		})
	}
}

// The time of a loop is real, so this test uses no virtual time.
func TestListen_EndlessLoop(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	r, dial := dialScript(t, `exports.handle = async (c) => { await c.read(); for (;;); }`, func(p *script.Program) { p.Limits.Turn = 3 * time.Second })
	c := dial()
	defer c.Close()
	_, _ = c.Write([]byte("x"))
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("Read = %v, want ECONNRESET", err)
	}
	r.waitStderr("interrupted")
}

// The examples room.js and say.js show the names in the certificates, so the nodes use sockets.
func TestExample_Room(t *testing.T) {
	examples, err := filepath.Abs("../examples/js")
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	createCerts(t, "pki/ca.pem", "pki/a", "pki/ann", "pki/bob")
	room := runProgram(t, nil, "a", examples+"/room.js", func(p *script.Program) { p.Prepare = useLoopback })
	seed := "SEED=" + room.waitStarted(1).Addr().String()
	say := func(args ...string) *testProgram {
		return runProgram(t, nil, args[0], examples+"/say.js", func(p *script.Program) { p.Prepare, p.Args, p.Env = nil, args, []string{seed} })
	}
	ann := say("ann")
	ann.waitStarted(0)
	eventually(t, "ann has not joined the room", func() bool { return room.node.Ports()[0].Stats.Conns > 0 })
	bob := say("bob", "hello", "wörld")
	ann.waitStdout("bob has joined\nbob: hello wörld\n")
	bob.interrupt()
	ann.waitStdout("bob has left\n")
	room.interrupt()
	if _, err := room.wait(); err != nil || room.err.String() != "" {
		t.Errorf("Run = %v, stderr = %s", err, &room.err)
	}
}
