package p2pnat

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
)

// A batch is a few programs that run one after the other with one node, because starting the processes costs more CPU
// time than a program does. The last program closes the node.
type batch struct {
	random   *rand.Rand
	main     strings.Builder // the body of the main function
	handlers strings.Builder // the file for openPid
	stdout   []string        // the lines that the manual promises
	notes    []string        // what the member has received when the process has exited
	last     int             // the last number of a port or payload
	runs     int             // that the programs have sent
	careless bool            // the program ignores a failed write
}

const (
	imports   = `const { as, digest, failure, notes, patience, pattern, readAll, sendSurely, sleep, takeNotes, text, wipe } = require("../lib.js");` + "\n"
	mainFrame = imports + `const { P2PNat } = require("native/js_p2p.js");
const { openPid } = require("p2p_pid.js");
for (let pid; pid === undefined; ) { // a busy machine can take longer to start a thread than openPid waits
  try { pid = openPid(1, "../lib.js", "text") } catch (e) { if (!e.message.includes("has not loaded")) throw e }
}
P2PNat.startP2P(process.argv[2]).then(async (p2p) => {
const connect = (port) => p2p.connect("go", port, patience);
const orders = await connect(%d);
const order = async (what) => text(await orders.request(0, JSON.stringify(what), patience));
const ask = async (port, what) => text(await (await p2p.connect("self", port, patience)).request(0, what, patience));
while (!p2p.members().some((m) => m.ports.length === %d)) await sleep(5);
%s}).catch((e) => { // kith run would continue after a failed send
  console.error(e);
  process.exit(1);
});
`
)

// generate returns batch number n, which selects the kind of close so that a few batches cover all kinds.
func generate(random *rand.Rand, n, programs int) *batch {
	b := &batch{random: random, last: 100}
	for program := range programs {
		b.code("// Program %d", program)
		for range 3 + random.IntN(4) {
			b.block(pick(b, steps...))
		}
	}
	b.block(closes[n%len(closes)])
	b.expect("await failure(connect(1)), await failure(orders.request(0, ''))", "ERR_CLOSED ERR_CLOSED")
	return b
}

func (b *batch) mainFile() string { return fmt.Sprintf(mainFrame, ordersPort, downloadPort, &b.main) }

func (b *batch) handlerFile() string { return imports + b.handlers.String() }

func pick[T any](b *batch, choices ...T) T { return choices[b.random.IntN(len(choices))] }

func (b *batch) oneIn(n int) bool { return b.random.IntN(n) == 0 }

func (b *batch) next() int {
	b.last++
	return b.last
}

func (b *batch) code(format string, args ...any) { fmt.Fprintf(&b.main, format+"\n", args...) }

func (b *batch) block(step func(*batch)) {
	b.code("{")
	step(b)
	b.code("}")
}

// expect makes the program print expressions, after a label by which one finds them in its source.
func (b *batch) expect(expressions string, want ...string) {
	label := fmt.Sprintf("#%d", len(b.stdout))
	b.code("console.log(%q, %s);", label, expressions)
	b.stdout = append(b.stdout, label+" "+strings.Join(want, " "))
}

// payloads mostly have one size, so that they reuse one buffer. The sizes lie around those of frames, chunks and windows.
func (b *batch) payloads() []payload {
	all := make([]payload, 1+b.random.IntN(6))
	size := 8
	for i := range all {
		if i == 0 || b.oneIn(4) {
			size = pick(b, 0, 8, 8, 8, 100, 100, 1000, 4096, 4098, 16_400, 70_000)
		}
		all[i] = payload{b.next(), size}
	}
	if b.oneIn(20) {
		all[0].Size = 300_000
	}
	return all
}

func digests(payloads []payload) (all []string) {
	for _, p := range payloads {
		all = append(all, digest(p.text()))
	}
	return all
}

// form returns the name of a function that turns text into a payload.
func (b *batch) form() string {
	return "as." + pick(b, "string", "ArrayBuffer", "Buffer", "DataView", "Uint8Array", "Uint16Array")
}

// call replaces DATA in a call by a payload, whose memory is overwritten as soon as the call has returned.
func (b *batch) call(call string, p payload) string {
	data := fmt.Sprintf("%s(pattern(%d, %d))", b.form(), p.ID, p.Size)
	return "wipe(" + strings.Replace(call, "DATA", data, 1) + ")"
}

// calls makes a call for each payload, and awaits some of them.
func (b *batch) calls(call string, payloads []payload) {
	for _, p := range payloads {
		b.code("%s%s;", pick(b, "", "", "await "), b.call(call, p))
	}
}

func (o order) json() string {
	text, _ := json.Marshal(o) // it has only strings and numbers
	return string(text)
}

// String returns the expression that gives the order.
func (o order) String() string { return "await order(" + o.json() + ")" }

func (b *batch) expectAtMember(notes ...string) {
	b.expect(order{Do: "notes", Count: len(notes)}.String(), notes...)
}

// A place is where a handler runs: in the main script, or in a VM of openPid.
type place int

const inMain place = 0

func (b *batch) place() place { return pick(b, inMain, 1) }

// handler returns the last argument of start_port or listen. In the function, ARGS stands for the parameters msg and
// reply, and ECHO for a copy of msg in reused memory.
func (b *batch) handler(at place, function string) string {
	function = strings.ReplaceAll(function, "ECHO", b.form()+"(text(msg))")
	if at == inMain {
		return strings.Replace(function, "ARGS", "(msg, reply)", 1)
	}
	name := fmt.Sprint("handler", b.next())
	fmt.Fprintf(&b.handlers, "exports.%s = %s;\n", name, strings.Replace(function, "ARGS", "(reply, msg)", 1))
	return fmt.Sprintf(`openPid(%d, "./handlers.js", %q)`, at, name)
}

func (b *batch) serve(at place, mode int, function string) uint16 {
	number := b.next()
	b.code(`await p2p.start_port(%d, "", %d, %s);`, number, mode, b.handler(at, function))
	return uint16(number)
}

// listen serves connections. The first byte lets the member wait until the handler runs.
func (b *batch) listen(at place, body string) uint16 {
	number := b.next()
	b.code(`await p2p.listen(%d, "", %s);`, number, b.handler(at, `async (c) => { await c.write("?"); `+body+" }"))
	return uint16(number)
}

// takeNotes returns an expression for the notes of the handlers at a place.
func (b *batch) takeNotes(at place, count int) string {
	number := b.serve(at, 2, "ARGS => takeNotes(+text(msg))")
	return fmt.Sprintf(`await ask(%d, "%d")`, number, count)
}
