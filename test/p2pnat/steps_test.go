package p2pnat

import (
	"fmt"
	"slices"
	"strings"
)

// Each step adds statements to a program, and the results that the manual states. Steps with many variants appear
// more than once. None depends on a row of the guide's table of differences.
var steps = []func(*batch){
	request, request, send, sendUnreliable, failCall, dropClients, upload, upload, download,
	serveRequests, serveRequests, serveRequests, serveMessages, serveUnreliable, serveImpatient, serveStream, serveStream,
	misuseStream, failOutsideCall, sendAcrossCuts, serveAcrossCuts, stopWithBacklog,
}

var closes = []func(*batch){
	closeAfterSends, closeAfterUpload, closeDuringUpload, closeDuringRequest, closeDuringAccepted, closeWithBacklog,
}

func request(b *batch) {
	b.code(`const client = await connect(%d), other = await connect(%[1]d), service = p2p.service("echo"), replies = [];`, echoPort)
	payloads := b.payloads()
	for _, p := range payloads {
		b.code("replies.push(%s);", b.call(pick(b,
			"client.request(7, DATA, patience)",
			"other.request(7, DATA, patience)",
			"service.request(DATA, patience)",
			`service.requestKey("key", DATA, patience)`,
			`service.requestTo("go", DATA, patience)`,
			"(async (all) => { await null; for await (const r of all) return r.data })(service.requestAll(DATA, patience))",
		), p))
	}
	b.code("%s", pick(b, "", "client.close();", "client.close(); client.close();"))
	b.expect("...(await Promise.all(replies)).map(digest)", digests(payloads)...)
	b.expect(`(await other.request(9, "", patience)).index, other.name, other.mode`, "9 echo 2")
}

// beginSends returns what the member has to receive.
func beginSends(b *batch) []string {
	b.code(`const client = await connect(%d), other = await connect(%[1]d), service = p2p.service("sink");`, sinkPort)
	payloads := b.payloads()
	call := pick(b, "client.send(DATA)", "client.send(DATA)", "service.send(DATA)", "service.sendAll(DATA)")
	if call == "service.sendAll(DATA)" {
		payloads = payloads[:1] // it has no order
	}
	b.calls(call, payloads)
	b.code("%s", pick(b, "", "client.close();", "other.close();"))
	return digests(payloads)
}

func send(b *batch) { b.expectAtMember(beginSends(b)...) }

// An unreliable message can be lost, so the program repeats it until it has arrived intact.
func sendUnreliable(b *batch) {
	p := payload{b.next(), pick(b, 8, 1000)}
	b.code("const client = await connect(%d);", lossyPort)
	b.code(`do { %s; await sleep(2) } while (%s !== "true");`, b.call("client.send(DATA)", p), order{Do: "received", Payloads: []payload{p}})
	b.expect("await failure(client.send(new Uint8Array(70000)))", "ERR_TOO_LARGE")
}

func failCall(b *batch) {
	type failure struct {
		port       int
		call, want string
	}
	c := pick(b,
		failure{silentPort, `client.request(0, "", 20)`, "ERR_TIMEOUT"},
		failure{failingPort, `client.request(0, "", patience)`, "ERR_HANDLER_FAILED 404"},
		failure{sinkPort, `client.request(0, "", patience)`, "ERR_WRONG_MODE"},
		failure{echoPort, `client.send("")`, "ERR_WRONG_MODE"},
		failure{echoPort, `p2p.dial("go", client.port, patience)`, "ERR_WRONG_MODE"},
		failure{echoPort, `client.request(0, 7)`, "ERR_INVALID_ARG_VALUE"},
		failure{echoPort, `client.request(-1, "")`, "ERR_INVALID_ARG_VALUE"},
		failure{sinkPort, `client.send({})`, "ERR_INVALID_ARG_VALUE"},
		failure{echoPort, `(client.close(), client.request(0, ""))`, "ERR_CLOSED"},
		failure{sinkPort, `(client.close(), client.send(""))`, "ERR_CLOSED"},
		failure{echoPort, `connect(99)`, "ERR_NO_PORT"},
		failure{echoPort, `p2p.connect("nobody", 1, 20)`, "ERR_UNKNOWN_MEMBER"},
	)
	b.code("const client = await connect(%d);", c.port)
	b.expect("await failure("+c.call+")", c.want)
}

func dropClients(b *batch) {
	count := 5
	if b.oneIn(10) {
		count = 1100 // more than a session allows
	}
	b.code("const clients = [];")
	b.code("for (let i = 0; i < %d; i++) clients.push(%sconnect(%d));", count, pick(b, "", "await "), echoPort)
	b.code("const [closed, kept] = (await Promise.all(clients)).slice(-2);")
	b.code("closed.close();")
	b.expect(`text(await kept.request(0, "open", patience))`, "open")
}

// beginUpload returns what the program has written to the connection c.
func beginUpload(b *batch) []payload {
	b.code("const abort = new AbortController(), options = { timeout: patience, signal: abort.signal };")
	b.code("const c = await %s;", pick(b, fmt.Sprintf(`p2p.dial("go", %d, options)`, uploadPort), `p2p.service("upload").dial(options)`))
	b.code("await c.read();")
	payloads := b.payloads()
	b.calls("c.write(DATA).catch(() => {})", payloads)
	return payloads
}

// completeUpload returns what the member has to receive.
func completeUpload(b *batch) string {
	payloads := beginUpload(b)
	if b.oneIn(4) {
		b.expect("await failure(c."+pick(b, "write", "end")+"(7))", "ERR_INVALID_ARG_VALUE") // handled, so the stream continues
	}
	if b.oneIn(2) {
		b.code("%s;", pick(b, "c.end()", "await c.end()", "c.close()", "c.end(); c.close()"))
		return digest(concat(payloads))
	}
	last := b.payloads()[:1]
	b.calls("c.end(DATA)", last)
	return digest(concat(append(payloads, last...)))
}

func upload(b *batch) {
	if !b.oneIn(3) {
		b.expectAtMember(completeUpload(b))
		return
	}
	beginUpload(b)
	b.careless = true
	b.code(`const ignore = () => {}; process.on("unhandledRejection", ignore);`)
	b.code("%s;", pick(b,
		"abort.abort()", "c.write(7); c.close()", `c.write(7); await failure(c.end("trailer"))`, "c.end(7)",
		"c.write(7).then(ignore); c.close()", "(async () => { try { await c.write(7) } finally { c.close() } })()",
	))
	b.expectAtMember("cut")
	b.code(`process.off("unhandledRejection", ignore);`)
}

// None of these actions may cost the data that was written before.
func misuseStream(b *batch) {
	payloads := beginUpload(b)
	switch b.random.IntN(4) {
	case 0:
		b.code("c.end();")
		b.expect(`await failure(c.write("late"))`, "EPIPE")
	case 1:
		b.code("c.close();")
		b.expect(`await failure(c.write("late")), await failure(c.end("late")), await c.read()`, "ERR_CLOSED ERR_CLOSED null")
	case 2:
		b.code("const pending = c.read(); c.close();")
		b.expect("await pending", "null")
	default:
		b.code("await c.end();")
		b.expect("await c.read(), await c.read()", "null null")
	}
	b.expectAtMember(digest(concat(payloads)))
}

// A VM of openPid keeps its variables after an uncaught error.
func failOutsideCall(b *batch) {
	const at place = 1
	fail := pick(b, `throw new Error("planned")`, `Promise.reject(new Error("planned"))`)
	number := b.serve(at, 2, `ARGS => { setTimeout(() => { notes.push("kept"); `+fail+` }, 1); return msg }`)
	b.expect(fmt.Sprintf(`await ask(%d, "answered")`, number), "answered")
	b.expect(b.takeNotes(at, 1), "kept")
}

func download(b *batch) {
	o := order{Do: pick(b, "end", "reset"), Payloads: b.payloads()}
	b.code(`const c = await p2p.dial("go", %d, patience);`, downloadPort)
	b.code("await failure(c.end(%q));", o.json())
	if o.Do == "end" {
		b.expect("await readAll(c), await c.read()", digest(concat(o.Payloads)), "null")
	} else {
		b.expect("await readAll(c), await readAll(c)", "cut cut")
	}
}

// answers are handlers of requests. Without want, the reply is the request.
var answers = []struct{ function, want string }{
	{function: "ARGS => msg"},
	{function: "ARGS => msg.buffer"},
	{function: "ARGS => ECHO"},
	{function: "async ARGS => ECHO"},
	{function: "ARGS => { queueMicrotask(wipe); return ECHO }"},
	{function: "ARGS => { wipe(reply.reply(ECHO)) }"},
	{function: "async ARGS => { await sleep(reply.index % 3); return ECHO }"},
	{function: "async ARGS => { await null; wipe(reply.reply(ECHO)) }"},
	{function: "ARGS => ({ then: (resolve) => setTimeout(resolve, 1, msg) })"},
	{function: "ARGS => { for (const end = Date.now() + 3; Date.now() < end;); return ECHO }"},
	{function: `ARGS => { reply.reply(ECHO); return "ignored" }`},
	{function: `ARGS => { reply.reply(ECHO); reply.reply("twice") }`},
	{function: `ARGS => { reply.reply(ECHO); throw new Error("planned") }`},
	{function: `async ARGS => { reply.reply(ECHO); throw new Error("planned") }`},
	{function: `async ARGS => { reply.reply(ECHO); await sleep(1); throw new Error("planned") }`},
	{function: `ARGS => { try { reply.reply(7) } catch { reply.reply(ECHO) } }`},
	{function: `ARGS => reply.caller === "go" && reply.deadline === 0 && pattern(reply.port(), msg.length)`},
	{function: `async ARGS => (await reply.p2p.connect("go", 1, patience)).request(0, ECHO, patience)`},
	{`ARGS => { throw new Error("planned") }`, "failed(planned)"},
	{`async ARGS => { await sleep(1); throw new Error("planned") }`, "failed(planned)"},
	{`ARGS => { throw new TypeError("planned") }`, "failed(TypeError: planned)"},
	{`ARGS => { throw "planned" }`, "failed(planned)"},
	{`ARGS => { reply.error("planned") }`, "failed(planned)"},
	{`async ARGS => { throw Object.assign(new Error("planned"), { appCode: 7 }) }`, "7(planned)"},
	{"async ARGS => {}", "failed(the handler has returned without a reply; to reply later it returns a promise)"},
}

func serveRequests(b *batch) {
	answer, payloads := pick(b, answers...), b.payloads()
	number := b.serve(b.place(), 2, answer.function)
	want := digests(payloads)
	if answer.want != "" {
		want = slices.Repeat([]string{answer.want}, len(payloads))
	}
	b.expect(order{Do: "request", Port: number, Payloads: payloads}.String(), want...)
	if b.oneIn(2) {
		b.code(`const client = await p2p.connect("self", %d, patience);`, number)
		b.expect(`await p2p.stop_port(client.port), await failure(p2p.connect("self", client.port, patience))`, "true ERR_NO_PORT")
	}
}

func serveMessages(b *batch) {
	at, payloads := b.place(), b.payloads()
	number := b.serve(at, 1, pick(b,
		"ARGS => { notes.push(digest(msg)) }",
		"ARGS => { notes.push(digest(new Uint8Array(msg.buffer))); msg.fill(0) }",
		`ARGS => { notes.push(digest(msg)); throw new Error("planned") }`,
		`async ARGS => { notes.push(digest(msg)); await sleep(1); throw new Error("planned") }`,
		`ARGS => { notes.push(reply.reply(msg) || digest(msg)) }`,
	))
	b.code("%s;", order{Do: "send", Port: number, Payloads: payloads})
	b.expect(b.takeNotes(at, len(payloads)), digests(payloads)...)
}

func serveUnreliable(b *batch) {
	at, payloads := b.place(), []payload{{b.next(), pick(b, 0, 8, 1000)}}
	number := b.serve(at, 3, "((seen) => ARGS => { seen ||= notes.push(digest(msg)) })()")
	notes := b.takeNotes(at, 0)
	b.code(`let got = "";`)
	b.code(`while (got === "") { %s; await sleep(2); got = %s }`, order{Do: "send", Port: number, Payloads: payloads}, notes)
	b.expect("got", digests(payloads)...)
}

// On a busy machine, the caller can give up before the handler begins.
func serveImpatient(b *batch) {
	at, wait := b.place(), "await sleep(20)"
	if b.oneIn(3) {
		wait = ""
	}
	number := b.serve(at, 2, `async ARGS => {
  globalThis.locked = true;
  try { while (Date.now() < reply.deadline + 10) `+wait+`; return "late" } finally { globalThis.locked = false }
}`)
	b.code("%s;", order{Do: "give up", Port: number})
	unlocked := b.serve(at, 2, `async () => { while (globalThis.locked) await sleep(5); return "unlocked" }`)
	b.expect(fmt.Sprintf(`await ask(%d, "")`, unlocked), "unlocked")
}

func serveStream(b *batch) {
	at, payloads := b.place(), b.payloads()
	if b.oneIn(4) {
		b.code("%s;", order{Do: "reset", Port: b.listen(at, "notes.push(await readAll(c))"), Payloads: payloads})
		b.expect(b.takeNotes(at, 1), "cut")
		return
	}
	body := "for await (const chunk of c) { " + pick(b, "await c.write(chunk)", "c.write(chunk).catch(() => {}); chunk.fill(0)") + " } "
	ending, want := pick(b, "", "await c.end()", "c.end()", "c.close()"), digest(concat(payloads))
	if b.oneIn(3) {
		ending, want = `throw new Error("planned")`, "cut"
	} else if at != inMain && b.oneIn(3) {
		ending, want = "c.write(7).then(() => {})", "cut"
	}
	b.code("%s;", order{Do: "end", Port: b.listen(at, body+ending), Payloads: payloads})
	b.expectAtMember(want)
}

func (b *batch) close(notes ...string) {
	b.code("await %s;", pick(b, "p2p.close()", "p2p.close(); await p2p.close()", "Promise.all([p2p.close(), p2p.close()])"))
	b.notes = notes
}

func closeAfterSends(b *batch) { b.close(beginSends(b)...) }

func closeAfterUpload(b *batch) { b.close(completeUpload(b)) }

func closeDuringUpload(b *batch) {
	beginUpload(b)
	b.close("cut")
	b.code("c.close();") // until here, the connection is not a forgotten one
}

func closeDuringRequest(b *batch) {
	at, payloads := b.place(), b.payloads()
	number := b.serve(at, 2, `async ARGS => { notes.push("begun"); await sleep(100); return ECHO }`)
	begun := b.takeNotes(at, len(payloads))
	b.code("%s;", order{Do: "request later", Port: number, Payloads: payloads})
	b.code("%s;", begun)
	b.close(strings.Join(digests(payloads), " "))
}

// The handler is reading when the node is closed, or begins afterwards.
func closeDuringAccepted(b *batch) {
	b.code("let closed = false;")
	number := b.listen(inMain, pick(b, "", "while (!closed) await sleep(20); ")+"notes.push(await readAll(c))")
	b.code("%s;", order{Do: "hold", Port: number, Payloads: []payload{{b.next(), 1000}}})
	b.close("cut")
	b.code("closed = true;")
	b.expect("await takeNotes(1)", "cut")
}
