package script_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kith/cert"
	"kith/cluster"
	"kith/internal/tier"
	"kith/internal/wiring"
	"kith/p2p/p2ptest"
	"kith/script"
)

// Each script exits by itself and prints want.
func TestP2PNat_OneNode(t *testing.T) {
	tier.Slow(t)
	const handler = `
exports.echo = async (reply, msg) => { reply.reply(msg) };
exports.returns = (reply, msg) => msg;
exports.later = async (reply, msg) => { await new Promise(r => setTimeout(r, 5)); return "late" };
exports.text = () => "héllo";
exports.throws = () => { throw new Error("boom") };
exports.rejects = async () => { throw new TypeError("no good") };
exports.nothing = () => {};
exports.number = () => 7;
exports.refuses = (reply) => { reply.error("not today") };
exports.twice = (reply) => { reply.reply("one"); let said = "nothing"; try { reply.reply("two") } catch (e) { said = e.message } console.log("second:", said) };
exports.about = (reply, msg) => JSON.stringify([reply.index, reply.port(), reply.from, reply.service, new Date(reply.deadline).toISOString().slice(0, 19), reply.replied, msg instanceof Uint8Array, msg.buffer.byteLength]);
exports.sent = (reply, msg) => { console.log("got", new TextDecoder().decode(msg), reply.reply("x"), reply.reply("y")) };
exports.again = async (reply, msg) => { const c = await reply.p2p.connect(reply.p2p.id(), 1, 1000); try { return await c.request(0, msg, 1000) } finally { c.close() } };
exports.sentError = (reply) => { console.log(reply.error(Object.create(null)), reply.replied) };
exports.retries = (reply) => { try { reply.reply(7) } catch { reply.error(new Error("second attempt")) } };
exports.tooLate = async (reply) => { await new Promise(r => setTimeout(r, 300)); console.log(reply.reply("stale"), reply.replied) };
exports.slow = async () => { await new Promise(r => setTimeout(r, 500)); return "own" };
exports.value = 7;
let count = 0;
exports.counts = (reply) => { if (reply.service.mode === 1) count++; else return String(count) };
exports.held = async (reply) => { globalThis.kept = reply; return "kept" };
exports.useHeld = () => String(globalThis.kept.reply === undefined) + "," + globalThis.kept.replied + "," + globalThis.kept.reply("late");
exports.custom = () => ({ then: (f) => f("thenable") });
exports.big = () => new Uint8Array(17 << 20);
exports.serves = (reply) => reply.p2p.start_port(3, "n", 2, () => "x").then(() => "fine");
`
	for _, c := range []struct{ name, body, want string }{
		{"echo", `console.log(await ask("echo", "hi"))`, "hi\n"},
		{"a handler returns its reply", `console.log(await ask("returns", "hi"))`, "hi\n"},
		{"a handler replies late", `console.log(await ask("later", "hi"))`, "late\n"},
		{"a function as handler", `await p2p.start_port(1, "n", 2, (msg, reply) => text(msg) + reply.index); const c = await p2p.connect(p2p.id(), 1); console.log(text(await c.request(7, "hi")))`, "hi7\n"},
		{"an async function as handler", `let n = 0; await p2p.start_port(1, "n", 2, async function f(msg, reply) { await sleep(5); reply.reply(String(++n)) }); const c = await p2p.connect(p2p.id(), 1); await c.request(0, ""); console.log(text(await c.request(0, "")), n)`, "2 2\n"},
		{"a function for messages", `await p2p.start_port(1, "n", 1, (msg) => console.log(text(msg))); const c = await p2p.connect(p2p.id(), 1); await c.send("hi")`, "hi\n"},
		{"a function that throws", `await p2p.start_port(1, "n", 2, () => { throw new Error("boom") }); const c = await p2p.connect(p2p.id(), 1); console.log((await said(c.request(0, ""))).replace(/.*: /, ""))`, "boom\n"},
		{"a function in another VM", `console.log((await failure("serves")).includes("only in the main script"))`, "true\n"},
		{"a reply is text", `console.log(await ask("text", ""))`, "héllo\n"},
		{"a thenable", `console.log(await ask("custom", ""))`, "thenable\n"},
		{
			"bytes of any view", `const c = await client("echo"); const b = new Uint16Array([1, 2, 3]); console.log(await c.request(1, b.subarray(1), 1000), await c.request(1, b.buffer, 1000))`,
			"Uint8Array(4) [ 2, 0, 3, 0 ] Uint8Array(6) [ 1, 0, 2, 0, 3, 0 ]\n",
		},
		{"a throw", `console.log(await failure("throws"))`, "boom\n"},
		{"a rejection", `console.log(await failure("rejects"))`, "TypeError: no good\n"},
		{"no reply", `console.log(await failure("nothing"))`, "the handler has returned without a reply; to reply later it returns a promise\n"},
		{"invalid reply", `console.log(await failure("number"))`, "reply: want an ArrayBuffer, a view of one or a string, not a number\n"},
		{"reply.error", `console.log(await failure("refuses"))`, "not today\n"},
		{"too large a reply", `console.log((await failure("big")).includes("too large"))`, "true\n"},
		{"a second reply", `const said = await ask("twice", ""); await sleep(50); console.log(said)`, "second: reply: this request was replied to before\none\n"},
		{
			"properties of reply", `const all = JSON.parse(await ask("about", "abc")); all[2] = all[2] === p2p.id(); console.log(JSON.stringify(all))`,
			`[42,42,true,{"port":1,"name":"the name","mode":2},"2000-01-01T00:00:05",false,true,3]` + "\n", // virtual time starts in 2000, and ask has a timeout of 5 s
		},
		{"an error after an invalid reply", `console.log(await failure("retries"))`, "second attempt\n"},
		{
			"reply.error in mode 1", `await p2p.start_port(1, "n", 1, openPid(1, "./handler.js", "sentError")); await (await p2p.connect("self", 1)).send(""); await sleep(50)`,
			"false false\n",
		},
		{
			"a late reply does not answer the next request", `await said((await client("tooLate")).request(0, "", 100)); await sleep(50);
			await p2p.start_port(2, "n", 2, openPid(1, "./handler.js", "slow")); console.log(text(await (await p2p.connect("self", 2)).request(0, "")))`,
			"false true\nown\n",
		},
		{"reply after the call", `await ask("held", ""); console.log(await ask("useHeld", ""))`, "false,false,false\n"},
		{"handler calls its own node", `const pid = openPid(1, "./handler.js", "again"); await p2p.start_port(2, "again", 2, pid); await client("echo"); const c = await p2p.connect(p2p.id(), 2, 1000); console.log(text(await c.request(0, "through", 2000)))`, "through\n"},
		{
			"mode 1", `await p2p.start_port(1, "n", 1, openPid(1, "./handler.js", "sent")); const c = await p2p.connect(p2p.id(), 1, 1000); await c.send("one"); await c.send(Buffer.from("two")); await c.send(Buffer.from("three").buffer); await sleep(50)`,
			"got one false false\ngot two false false\ngot three false false\n",
		},
		{
			"mode 3", `await p2p.start_port(1, "n", 3, openPid(1, "./handler.js", "sent")); const c = await p2p.connect(p2p.id(), 1, 1000); await c.send("one"); await sleep(50)`,
			"got one false false\n",
		},
		{
			"sends without await keep their order", `await p2p.start_port(1, "n", 1, openPid(1, "./handler.js", "sent")); const c = await p2p.connect(p2p.id(), 1, 1000); for (const x of "abcdef") c.send(x)`,
			"got a false false\ngot b false false\ngot c false false\ngot d false false\ngot e false false\ngot f false false\n",
		},
		{
			"a request on a send port", `await p2p.start_port(1, "n", 1, openPid(1, "./handler.js", "sent")); const c = await p2p.connect(p2p.id(), 1, 1000); console.log(await said(c.request(0, "", 1000)))`,
			"port: request to 1 at ID: wrong mode: the port takes messages only (mode send)\n",
		},
		{
			"a send on a request port", `const c = await client("echo"); console.log(await said(c.send("")))`,
			"port: send to 1 at ID: wrong mode: the port takes requests only (mode request)\n",
		},
		{"failed sends without await", `const c = await client("echo"); c.send("a"); c.send("b"); await sleep(100); console.log("on")`, "on\n"},
		{"5000 sends without await", `let got = 0; const p = openPid(1, "./handler.js", "counts"); await p2p.start_port(1, "n", 1, p); await p2p.start_port(2, "n", 2, p); const c = await p2p.connect(p2p.id(), 1, 1000), d = await p2p.connect(p2p.id(), 2, 1000); for (let i = 0; i < 5000; i++) c.send("x"); for (;;) { const n = text(await d.request(1, "", 5000)); if (n === "5000") break; await sleep(10) } console.log("all")`, "all\n"},
		{"closing a client sends its queue", `await p2p.start_port(1, "n", 1, openPid(1, "./handler.js", "sent")); const c = await p2p.connect(p2p.id(), 1, 1000); c.send("one"); c.close(); await sleep(100)`, "got one false false\n"},
		{"closing the node sends all queues", `await p2p.start_port(1, "n", 1, openPid(1, "./handler.js", "sent")); const c = await p2p.connect(p2p.id(), 1, 1000); c.send("one")`, "got one false false\n"},
		{
			"invalid modes", `const pid = openPid(1, "./handler.js", "echo"); for (const mode of [0, 4, 1.5, "1", undefined]) console.log(await said(p2p.start_port(1, "n", mode, pid)))`,
			strings.ReplaceAll("start_port: mode: 0WANTstart_port: mode: 4WANTstart_port: mode: 1.5WANTstart_port: mode: \"1\"WANTstart_port: mode: undefinedWANT", "WANT", ": want 1 (send), 2 (request) or 3 (unreliable)\n"),
		},
		{
			"invalid port numbers", `const pid = openPid(1, "./handler.js", "echo"); for (const port of [-1, 65536, "8080"]) console.log(await said(p2p.start_port(port, "n", 1, pid)))`,
			"start_port: port: -1: want a whole number from 0 to 65535\nstart_port: port: 65536: want a whole number from 0 to 65535\nstart_port: port: \"8080\": want a whole number from 0 to 65535\n",
		},
		{
			"invalid pids", `for (const pid of [0, 1, 4294967297, "x", NaN, 2 ** 60]) console.log((await said(p2p.start_port(1, "n", 1, pid))).endsWith(": want a function, or a pid from openPid"))`,
			"true\ntrue\ntrue\ntrue\ntrue\ntrue\n",
		},
		{
			"a pid", `console.log(openPid(1, "./handler.js", "echo"), openPid(1, "./handler", "text"), openPid(3, "./handler.js", "echo"), openPid(1, "handler.js", "echo"))`,
			"4294967297 4294967298 12884901889 4294967297\n",
		},
		{
			"a port twice", `const pid = openPid(1, "./handler.js", "echo"); await p2p.start_port(1, "n", 2, pid); console.log(await said(p2p.start_port(1, "m", 2, pid)))`,
			`port: handle 1 "m": port already in use by "n"` + "\n",
		},
		{
			"stop_port", `const c = await client("echo"); console.log(await p2p.stop_port(1), await p2p.stop_port(1)); console.log(await said(p2p.connect(p2p.id(), 1, 1000)))`,
			"true false\ncluster: connect to port 1 of a: no such port\n",
		},
		{"no such port", `console.log(await said(p2p.connect(p2p.id(), 99, 1000)))`, "cluster: connect to port 99 of a: no such port\n"},
		{"invalid peers", `for (const peer of ["", 7]) console.log((await said(p2p.connect(peer, 1, 1000))).startsWith("connect: peer: ")); console.log(await said(p2p.connect("nobody", 1, 1000)))`, "true\ntrue\ncluster: connect to port 1 of nobody: no member \"nobody\": timeout after 1000 ms\n"},
		{"id", `const [name, generation] = p2p.id().split("/"); console.log(name.length > 40, new Date(Number(generation)))`, "true 2000-01-01T00:00:00.000Z\n"},
		{"members", `const [me] = p2p.members(); console.log(p2p.members().length, me.id === p2p.id(), me.name, me.state, me.self, typeof me.address, me.version)`, "1 true a alive true string [ 0, 1, 0 ]\n"},
		{
			"set and get", `p2p.set("role", "db"); console.log(p2p.get("role"), p2p.get("role", p2p.id()), p2p.get("none"), p2p.members()[0].meta); p2p.set("raw", new Uint8Array([255, 1])); console.log(p2p.get("raw")); p2p.set("role", null); console.log(p2p.get("role")); try { p2p.set("k", 7) } catch (e) { console.log(e.message) }`,
			"db db undefined { role: 'db' }\nUint8Array(2) [ 255, 1 ]\nundefined\nset: value: a number: want an ArrayBuffer, a view of one or a string\n",
		},
		{"console.log after close", `const c = await client("echo"); c.close(); console.log(c); await p2p.close(); console.log(p2p)`, "P2PClientNat { closed }\nP2PNat { closed }\n"},
		{"properties of a client", `const c = await client("echo"); console.log(String(p2p), p2p.id().length > 40, c.peer === p2p.id(), c.port, c.name, c.mode); `, "[object Object] true true 1 the name 2\n"},
		{
			"close", `const c = await client("echo"); p2p.on("close", (e) => console.log("closed:", e.reason)); await p2p.close(); await p2p.close(); for (const f of [() => p2p.id(), () => p2p.members()]) try { f() } catch (e) { console.log(e.message) } console.log(await said(p2p.start_port(3, "n", 1, 1))); console.log((await said(c.request(0, "", 100))).includes("closed"))`,
			"closed: " + strings.Repeat("cluster: node closed\n", 4) + "true\n",
		},
		{"closed client", `const c = await client("echo"); c.close(); c.close(); console.log((await said(c.request(0, "", 100))))`, "the client is closed\n"},
		{
			"valid and invalid indexes", `const c = await client("echo"); for (const i of [0, 4294967295]) await c.request(i, "", 1000); for (const i of [-1, 4294967296, 0.5, "1", undefined]) console.log((await said(c.request(i, "", 1000))).startsWith("request: index: "))`,
			"true\ntrue\ntrue\ntrue\ntrue\n",
		},
		{
			"invalid payloads", `const c = await client("echo"); for (const x of [undefined, null, 7, {}, []]) console.log(await said(c.request(1, x, 1000)))`,
			strings.ReplaceAll("request: payload: undefinedWANTrequest: payload: nullWANTrequest: payload: a numberWANTrequest: payload: an objectWANTrequest: payload: an arrayWANT", "WANT", ": want an ArrayBuffer, a view of one or a string\n"),
		},
		{"stack of an error", "const c = await client('throws');\nasync function mine() {\n await c.request(0, '', 1000) }\ntry { await mine() } catch (e) { console.log(e instanceof Error, /mine .*main\\.js:\\d+/.test(e.stack), e.stack.includes('native')) }", "true true false\n"},
		{
			"stacks of a burst", `await p2p.start_port(1, "n", 1, () => {}); const c = await p2p.connect(id, 1, 1000); await p2p.stop_port(1); await sleep(20); const mine = () => c.send("").catch((e) => e.stack); for (const length of [1000, 20]) { const stacks = await Promise.all(Array.from({ length }, mine)); console.log(stacks.filter((s) => /mine .*main\.js:\d+/.test(s)).length) }`,
			"16\n16\n",
		},
		{
			"options of a message that need not wait", `await p2p.start_port(1, "n", 1, () => {}); const c = await p2p.connect(id, 1, 1000); const { signal } = new AbortController();
			for (const send of [(o) => c.send("", o), (o) => p2p.service("n").send("", o), (o) => p2p.publish("t", "", o)]) {
				await send(); await sleep(20);
				const sharesPromise = [1, 2, 3].map(() => send({ timeout: 5, signal })).some((sent, i, all) => sent === all[i + 1]);
				const mistakes = [{ timeout: -1 }, { timeout: "5" }, { timout: 5 }, { signal: {} }, { signal: AbortSignal.abort() }, [], Object.create({ header: 7 })];
				console.log(sharesPromise, ...(await Promise.allSettled(mistakes.map(send))).map((result) => result.status[0]))
			}`,
			strings.Repeat("true r r r r r r r\n", 3),
		},
		{"p2pConfigDefault is a copy", `p2pConfigDefault.phi_threshold = 9; console.log(require("native/js_p2p").p2pConfigDefault.phi_threshold, Object.keys(p2pConfigDefault).length)`, "8 18\n"},
		{"other names of p2p_pid.js", `console.log([require("./pi_js_builtin/js/p2p_pid"), require("./pi_js_builtin/js/p2p_pid.js"), require("p2p_pid")].every((m) => typeof m.openPid === "function"))`, "true\n"},
		{"private constructors", `for (const C of [P2PNat, P2PClientNat]) try { new C() } catch (e) { console.log(e.name) }`, "TypeError\nTypeError\n"},
		{
			"clients and nodes are disposable", `{ using c = await client("echo"); console.log(text(await c.request(0, "hi"))); var kept = c } console.log(kept); { await using node = p2p } console.log(p2p)`,
			"hi\nP2PClientNat { closed }\nP2PNat { closed }\n",
		},
		{"unknown event", `try { p2p.on("members", () => {}) } catch (e) { console.log(e.message.includes("member, leave")) }`, "true\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				dir := files(t, "handler.js", handler, "main.js", preamble+`
const text = (b) => new TextDecoder().decode(b);
const sleep = (ms) => new Promise((r) => setTimeout(r, ms));
const said = (p) => p.then((v) => "no error: " + v, (e) => e.message.replaceAll(id.slice(0, 8), "ID"));
let p2p, id;
const client = async (name) => { await p2p.start_port(1, "the name", 2, openPid(1, "./handler.js", name)).catch((e) => { if (!e.message.includes("in use")) throw e }); return p2p.connect(p2p.id(), 1, 1000) };
const ask = async (name, data) => { await p2p.stop_port(1); const c = await client(name); return text(await c.request(42, data, 5000)) };
const failure = async (name) => { const c = await client(name); return (await said(c.request(42, "", 5000))).replace("port: request to 1 at ID: ", "").replace("handler failed: ", "") };
(async () => {
  p2p = await start(); id = p2p.id();
  try {
`+c.body+`
  } finally { await sleep(20); await p2p.close() }
})()
`)
				r := runProgram(t, nil, "a", dir+"/main.js", unlimitedTurn)
				r.expect(map[string]int{"failed sends without await": 1}[c.name], c.want) // only that case prints "Not sent:"
			})
		})
	}
}

// The programs communicate in all three modes.
func TestP2PNat_TwoPrograms(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		net := new(p2ptest.Network)
		t.Cleanup(func() { net.Close() })
		a := runProgram(t, net, "a", files(t, "main.js", preamble+`
(async () => {
  const p2p = await start();
  for (const mode of [1, 2, 3]) await p2p.start_port(mode, "mode " + mode, mode, openPid(mode, "./handler.js", "handle"));
})()`, "handler.js", `
exports.handle = async (reply, msg) => {
  console.log(reply.service.mode, reply.from.length > 40, new TextDecoder().decode(msg));
  reply.reply("reply to " + new TextDecoder().decode(msg));
};`)+"/main.js", nil)
		node := a.waitStarted(3)
		b := runProgram(t, net, "b", files(t, "main.js", preamble+`
(async () => {
  const p2p = await start();
  const peer = process.argv[2];
  const clients = [];
  for (const mode of [1, 2, 3]) clients.push(await p2p.connect(peer, mode, 5000));
  console.log(clients.every((c) => c.peer === peer), clients.map((c) => c.name));
  await clients[0].send(Buffer.from("sent").buffer);
  console.log(Buffer.from(await clients[1].request(7, Buffer.from("asked").buffer, 5000)).toString());
  await clients[2].send("hurled");
  for (const m of p2p.members()) console.log(m.name, m.state);
  await new Promise((r) => setTimeout(r, 200));
  await p2p.close();
})()`)+"/main.js", func(p *script.Program) { p.Args = []string{node.ID().String()} })
		if code, err := b.wait(); code != 0 || err != nil {
			t.Errorf("Run = %d, %v, want 0, nil", code, err)
		}
		if got, want := b.out.String(), "true [ 'mode 1', 'mode 2', 'mode 3' ]\nreply to asked\na alive\nb alive\n"; got != want {
			t.Errorf("the caller printed %q, want %q", got, want)
		}
		for _, want := range []string{"1 true sent\n", "2 true asked\n", "3 true hurled\n"} {
			a.waitStdout(want)
		}
	})
}

// A script can use the members of its cluster directly after it has started a node.
func TestStartP2P_KnowsMembers(t *testing.T) {
	withLatency(t, func(t *testing.T, net *p2ptest.Network) {
		a := runProgram(t, net, "a", files(t, "main.js", preamble+`start().then((p2p) => p2p.start_port(1, "n", 2, (msg) => msg))`)+"/main.js", unlimitedTurn)
		id := a.waitStarted(1).ID()
		b := runProgram(t, net, "b", files(t, "main.js", preamble+`
start().then(async (p2p) => {
  console.log(p2p.members().map((m) => m.name));
  p2p.on("member", (m) => console.log("member", m.name));
  const [id, generation] = process.argv[2].split("/");
  for (const peer of ["a", id, id + "/" + generation, id + "/0", "a/" + generation]) {
    const c = await p2p.connect(peer, 1);
    console.log(Buffer.from(await c.request(0, "hi")).toString(), c.peer === process.argv[2]);
  }
  await p2p.start_port(2, "n", 2, () => "me");
  const self = await p2p.connect("self", 2);
  console.log(Buffer.from(await self.request(0, "")).toString());
  p2p.set("x", "y");
  console.log(p2p.get("x", "b"), p2p.get("x", "self"), p2p.get("x", "a"));
  await p2p.close();
})`)+"/main.js", func(p *script.Program) { unlimitedTurn(p); p.Args = []string{id.String()} })
		b.expect(0, "[ 'a', 'b' ]\nmember a\n"+strings.Repeat("hi true\n", 5)+"me\ny y undefined\n")
	})
}

// A node starts without its seed, and connect waits for a member that joins later.
func TestStartP2P_WithoutSeed(t *testing.T) {
	withLatency(t, func(t *testing.T, net *p2ptest.Network) {
		b := runProgram(t, net, "b", files(t, "main.js", preamble+`
const began = performance.now();
start().then(async (p2p) => {
  console.log(Math.round(performance.now() - began), p2p.members().map((m) => m.name));
  await p2p.connect("a", 1, 100).catch((e) => console.log(e.code));
  const c = await p2p.connect("a", 1, 60000);
  console.log(Buffer.from(await c.request(0, "hi")).toString());
  await p2p.close();
})`)+"/main.js", unlimitedTurn)
		b.waitStdout("ERR_UNKNOWN_MEMBER")
		a := runProgram(t, net, "a", files(t, "main.js", preamble+`start().then((p2p) => p2p.start_port(1, "n", 2, (msg) => msg))`)+"/main.js", unlimitedTurn)
		a.waitStarted(1)
		b.expect(0, "3000 [ 'b' ]\nERR_UNKNOWN_MEMBER\nhi\n")
	})
}

// The errors are those of cluster.FromJSON, for every key and every kind of invalid value.
func TestStartP2P_ConfigurationErrors(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var texts []string
		for _, k := range wiring.Of(new(cluster.Config)).Keys() {
			if !k.Seed {
				continue
			}
			for _, value := range []string{
				"MISSING", "null", `""`, `"x"`, "0", "-1", "1e99", "NaN", "0.5", "[]", "{}", "true", `[1, 2]`, `["a"]`, "999999999", "DOUBLE",
			} {
				texts = append(texts, configWith(k.Name, value))
			}
		}
		good := configWith("", "")
		texts = append(texts, "", "{", "[]", "null", "\ufeff"+good, strings.Replace(good, "{", `{"unknown_key": 1,`, 1), strings.Replace(good, "phi_threshold", "phi_treshold", 1),
			strings.Replace(good, "{", "{ // a comment\n", 1), good+good, `{"ca_cert_file": 7, "phi_threshold": "x",`+"\n"+`"heartbeat_interval": -5}`, `{"open": {}}`)
		var want, ask []string
		for _, text := range texts {
			_, err := cluster.FromJSON([]byte(text))
			conf := err == nil
			if conf {
				continue // valid configurations are tested elsewhere
			}
			want = append(want, err.Error())
			ask = append(ask, text)
		}
		if len(want) < 150 {
			t.Fatalf("only %d of %d configurations are invalid", len(want), len(texts))
		}
		all, err := json.Marshal(ask)
		if err != nil {
			t.Fatal(err)
		}
		dir := files(t, "all.json", string(all), "main.js", preamble+`
(async () => {
  const said = [];
  for (const text of require("./all.json")) {
    try { await P2PNat.startP2P(text); said.push("no error") } catch (e) {
      said.push(e instanceof Error && e.stack.includes("main.js:") ? e.message : "not an Error with a stack");
    }
  }
  console.log(JSON.stringify(said));
})()`)
		r := runProgram(t, nil, "a", dir+"/main.js", nil)
		if code, err := r.wait(); code != 0 || err != nil {
			t.Fatalf("Run = %d, %v", code, err)
		}
		var got []string
		if err := json.Unmarshal([]byte(r.out.String()), &got); err != nil || len(got) != len(want) {
			t.Fatalf("%d answers, %v, want %d", len(got), err, len(want))
		}
		for i := range want {
			if got[i] != want[i] {
				t.Errorf("e.message of %q = %q,\nwant %q", ask[i], got[i], want[i])
			}
		}
	})
}

// configWith returns a valid configuration with one changed value. MISSING and DOUBLE omit or
// repeat the key.
func configWith(key, value string) string {
	var b strings.Builder
	b.WriteString("{\n")
	for _, k := range wiring.Of(new(cluster.Config)).Keys() {
		if !k.Seed {
			continue
		}
		text := k.Default
		if text == "" {
			text = `"x.pem"`
		}
		switch {
		case k.Name == key && value == "MISSING":
			continue
		case k.Name == key && value == "DOUBLE":
			fmt.Fprintf(&b, "  %q: %s,\n", k.Name, text)
		case k.Name == key:
			text = value
		}
		fmt.Fprintf(&b, "  %q: %s,\n", k.Name, text)
	}
	return strings.TrimSuffix(b.String(), ",\n") + "\n}"
}

func TestP2PConfigDefault(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		r := runProgram(t, nil, "a", files(t, "main.js", preamble+`console.log(JSON.stringify(p2pConfigDefault))`)+"/main.js", nil)
		if code, err := r.wait(); code != 0 || err != nil {
			t.Fatalf("Run = %d, %v", code, err)
		}
		const want = `{"ca_cert_file":"","cert_file":"","key_file":"","local_host":"0.0.0.0:8080","seed_host":"","seed_host_name":"",` +
			`"phi_threshold":8,"sampling_window_size":1000,"max_interval":10000,"initial_interval":5000,"unlive_node_grace_period":30000,` +
			`"connect_timeout":5000,"version":[0,1,0],"seed_amount":1,"not_seed_amount":1,"sync_timeout":5000,"heartbeat_interval":5000,"collect_interval":30000}`
		if got := strings.TrimSpace(r.out.String()); got != want {
			t.Errorf("p2pConfigDefault = %s,\nwant %s", got, want)
		}
	})
}

// The error is that of cluster.Node.Start.
func TestStartP2P_MissingCertificates(t *testing.T) {
	dir := files(t, "main.js", `
const { P2PNat, p2pConfigDefault } = require("native/js_p2p.js");
p2pConfigDefault.ca_cert_file = "no/ca.pem"; p2pConfigDefault.cert_file = "no/a.crt"; p2pConfigDefault.key_file = "no/a.key"; p2pConfigDefault.local_host = "127.0.0.1:0";
P2PNat.startP2P(JSON.stringify(p2pConfigDefault)).catch((e) => console.log(e.message))`)
	t.Chdir(dir)
	n := &cluster.Node{CA: "no/ca.pem", Cert: "no/a.crt", Key: "no/a.key", ListenAddr: "127.0.0.1:0", Logger: discardLog()}
	want := n.Start()
	if want == nil {
		t.Fatal("Start = nil without certificates")
	}
	r := runProgram(t, nil, "a", "main.js", func(p *script.Program) { p.Prepare = nil })
	if code, err := r.wait(); code != 0 || err != nil {
		t.Fatalf("Run = %d, %v", code, err)
	}
	if got := strings.TrimSpace(r.out.String()); got != want.Error() {
		t.Errorf("e.message = %q, want %q", got, want)
	}
}

func TestP2PNat_MemberEvents(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		net := new(p2ptest.Network)
		t.Cleanup(func() { net.Close() })
		a := runProgram(t, net, "a", files(t, "main.js", preamble+`
(async () => {
  const p2p = await start();
  const gone = () => console.log("never");
  p2p.on("member", (m) => console.log("member", m.name, m.state, m.id.includes("/"), m.address.endsWith(":38080")));
  p2p.on("leave", (m) => { console.log("leave", m.name, m.state); p2p.close() });
  p2p.once("joined", (m) => console.log("joined", m.name));
  p2p.on("joined", gone).off("joined", gone);
})()`)+"/main.js", nil)
		a.waitStarted(0)
		b := runProgram(t, net, "b", files(t, "main.js", preamble+`
(async () => { const p2p = await start(); while (p2p.members().length < 2) await new Promise((r) => setTimeout(r, 10)); console.log("there"); await p2p.close() })()`)+"/main.js", nil)
		b.waitStdout("there\n")
		if code, err := b.wait(); code != 0 || err != nil {
			t.Errorf("Run of b = %d, %v, want 0, nil", code, err)
		}
		if code, err := a.wait(); code != 0 || err != nil {
			t.Errorf("Run of a = %d, %v, want 0, nil", code, err)
		}
		if got, want := a.out.String(), "member b alive true true\njoined b\nleave b left\n"; got != want {
			t.Errorf("stdout = %q, want %q", got, want)
		}
	})
}

// A failed member is first suspected and then reported as dead.
func TestP2PNat_FailureEvents(t *testing.T) {
	withLatency(t, func(t *testing.T, net *p2ptest.Network) {
		main := preamble + `
P2PNat.startP2P(JSON.stringify({ ...p2pConfigDefault, ca_cert_file: "ca", cert_file: "crt", key_file: "key" })).then((p2p) => {
  p2p.on("member", (m) => console.log("member", m.name)).on("suspect", (m) => console.log("suspect", m.name)).on("leave", (m) => { console.log("leave", m.name, m.state); p2p.close() });
})`
		a := runProgram(t, net, "a", files(t, "main.js", main)+"/main.js", unlimitedTurn)
		a.waitStarted(0)
		b := runProgram(t, net, "b", files(t, "main.js", main)+"/main.js", unlimitedTurn)
		b.waitStarted(0)
		c := runProgram(t, net, "c", files(t, "main.js", main)+"/main.js", unlimitedTurn)
		c.waitStarted(0)
		a.waitStdout("member c")
		b.waitStdout("member c")
		net.Crash("c")
		if code, err := a.wait(); code != 0 || err != nil {
			t.Errorf("Run = %d, %v", code, err)
		}
		if got := a.out.String(); !strings.Contains(got, "leave c dead\n") {
			t.Errorf("stdout = %q, want the death of c", got)
		}
	})
}

// Handlers can listen to the events of the node that their VM has not started.
func TestP2PNat_EventsInHandlerVMs(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		r, b := withPeer(t, `exports.handle = (reply) => { reply.p2p.once("leave", (m) => console.log("gone", m.name)); return "on" }`, "", nil)
		if reply, err := request(t, b, r.node, 1, "", timeout); err != nil || reply != "on" {
			t.Fatalf("Request = %q, %v", reply, err)
		}
		b.Close()
		r.waitStdout("gone b\n")
	})
}

func TestExample_PublishedScript(t *testing.T) {
	t.Chdir(exampleDir(t))
	r := runProgram(t, nil, "a", "p2p.js", func(p *script.Program) { p.Prepare = useLoopback })
	node := r.waitStarted(1)
	r.waitStdout("undefined\n")
	if got, want := r.out.String(), "!!!!!!!!!!p2p: undefined\n"; got != want {
		t.Errorf("stdout = %q, want %q", got, want)
	}
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	b := startExamplePeer(t, node)
	c, err := b.Connect(ctx, node.ID(), 8080)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.Send(ctx, []byte("hello")); err != nil {
		t.Fatal(err)
	}
	r.waitStdout("test!!!!!!!!!!!!!!!!!!!!!!!!msg: Uint8Array(5) [ 104, 101, 108, 108, 111 ]\n")
	r.interrupt()
	if code, err := r.wait(); code != 0 || err != nil {
		t.Errorf("Run = %d, %v, want 0, nil", code, err)
	}
	if got := r.err.String(); got != "" {
		t.Errorf("stderr = %q, want nothing", got)
	}
}

// This is the same script with mode 2.
func TestExample_PublishedScriptWithReplies(t *testing.T) {
	dir := exampleDir(t)
	t.Chdir(dir)
	text, err := os.ReadFile("p2p.js")
	if err != nil {
		t.Fatal(err)
	}
	write(t, "p2p.js", []byte(strings.Replace(string(text), `"test port", 1,`, `"test port", 2,`, 1)))
	r := runProgram(t, nil, "a", "p2p.js", func(p *script.Program) { p.Prepare = useLoopback })
	node := r.waitStarted(1)
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	c, err := startExamplePeer(t, node).Connect(ctx, node.ID(), 8080)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	reply, err := c.Request(ctx, []byte("hello"))
	if err != nil || string(reply) != "reply b msg!!!!!!!!" || len(reply) != 19 {
		t.Errorf("Request = %q, %v, want the 19 bytes of the example", reply, err)
	}
}

// exampleDir returns a directory with p2p.js, its handler and their certificates.
func exampleDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"p2p.js", "p2p_serv_handle.js"} {
		in, err := os.Open(filepath.Join("../examples/js", name))
		if err != nil {
			t.Fatal(err)
		}
		out, err := os.Create(filepath.Join(dir, name))
		if err == nil {
			_, err = io.Copy(out, in)
			out.Close()
		}
		in.Close()
		if err != nil {
			t.Fatal(err)
		}
	}
	createCerts(t, filepath.Join(dir, "tests/ca/ca_cert.pem"), filepath.Join(dir, "tests/A/a"), filepath.Join(dir, "tests/B/b"))
	return dir
}

// createCerts creates a CA and the certificates and keys of nodes, whose names are the last elements
// of their paths.
func createCerts(t *testing.T, caFile string, nodes ...string) {
	t.Helper()
	ca, err := cert.CreateCA(cert.CAOptions{})
	if err != nil {
		t.Fatal(err)
	}
	write(t, caFile, cert.EncodeCerts(ca.Cert))
	for _, at := range nodes {
		pair, err := ca.Issue(cert.NodeOptions{Name: filepath.Base(at), Hosts: []string{"127.0.0.1"}})
		if err != nil {
			t.Fatal(err)
		}
		key, err := cert.EncodeKey(pair.Key)
		if err != nil {
			t.Fatal(err)
		}
		write(t, at+".crt", cert.EncodeCerts(pair.Cert))
		write(t, at+".key", key)
	}
}

func useLoopback(n *cluster.Node, _ *cluster.Config) error {
	n.ListenAddr = "127.0.0.1:0"
	return nil
}

// startExamplePeer starts a node with a certificate from exampleDir and waits until it knows the
// other one.
func startExamplePeer(t *testing.T, beside *cluster.Node) *cluster.Node {
	t.Helper()
	n := &cluster.Node{
		CA: "tests/ca/ca_cert.pem", Cert: "tests/B/b.crt", Key: "tests/B/b.key", ListenAddr: "127.0.0.1:0",
		Seeds: []string{beside.Addr().String()}, Logger: discardLog(),
	}
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	for range n.Watch(ctx) {
		if _, ok := n.Member(beside.ID().ID); ok {
			return n
		}
	}
	t.Fatal("timed out: the node does not know the first one")
	return nil
}
