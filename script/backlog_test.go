package script_test

import (
	"cmp"
	"encoding/json"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"kith/internal/manual"
	"kith/internal/tier"
	"kith/p2p/p2ptest"
)

// A sendCase is an entry of testdata/sends/cases.json. The tests of the npm package run the same ones.
type sendCase struct {
	Count    int
	Code     int    // the exit status of the sender
	Stdout   string // of the sender
	Stderr   string // a regular expression; without one, the sender prints nothing
	Received string // the output of the receiver
}

func TestSends(t *testing.T) { checkSends(t, false) }

func TestSends_Bursts(t *testing.T) {
	tier.Integration(t)
	checkSends(t, true)
}

func checkSends(t *testing.T, bursts bool) {
	text, err := os.ReadFile("testdata/sends/cases.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases map[string]sendCase
	if err := json.Unmarshal(text, &cases); err != nil {
		t.Fatal(err)
	}
	for name, c := range cases {
		if isBurst := c.Count > 5000; isBurst != bursts {
			continue
		}
		t.Run(name, func(t *testing.T) {
			tier.Slow(t)
			withLatency(t, func(t *testing.T, net *p2ptest.Network) { c.check(t, net, name) })
		})
	}
}

func (c sendCase) check(t *testing.T, net *p2ptest.Network, name string) {
	const file, config = "testdata/sends/programs.js", `{"ca_cert_file": "ca", "cert_file": "crt", "key_file": "key"}`
	a := runProgram(t, net, "a", file, withArgs("receiver", name, config))
	a.waitStderr("ready")
	b := runProgram(t, net, "b", file, withArgs("sender", name, config))
	b.expect(c.Code, c.Stdout)
	want := regexp.MustCompile(cmp.Or(c.Stderr, "^$"))
	if got := strings.TrimPrefix(b.err.String(), "sending\n"); !want.MatchString(got) {
		t.Errorf("stderr = %q, want a match of %s", got, want)
	}
	a.waitStdout(c.Received)
	if got := a.out.String(); got != c.Received {
		t.Errorf("the receiver has printed %.200q, want %q", got, c.Received)
	}
}

// sink is a script that takes its argument in milliseconds for each message, and prints a dot.
const sink = preamble + `start().then((p2p) => p2p.start_port(1, "sink", 1, async () => {
  await new Promise((r) => setTimeout(r, +process.argv[2]));
  process.stdout.write(".");
}))`

// The sender is 3 s behind when it is stopped, and close also has to ignore the messages that follow it.
func TestSends_WhileStopping(t *testing.T) {
	for name, stop := range map[string]string{
		"signal": "",
		"close":  `const more = setInterval(() => c.send(data).catch(() => {}), 20); await p2p.close(); clearInterval(more)`,
	} {
		t.Run(name, func(t *testing.T) {
			withLatency(t, func(t *testing.T, net *p2ptest.Network) {
				dir := files(t, "sink.js", sink, "main.js", preamble+`start().then(async (p2p) => {
  const c = await p2p.connect("a", 1), data = new Uint8Array(32 << 10);
  for (let i = 0; i < 100; i++) c.send(data);
  console.log("begun");`+stop+`})`)
				a := runProgram(t, net, "a", dir+"/sink.js", withArgs("30"))
				a.waitStarted(1)
				b := runProgram(t, net, "b", dir+"/main.js", unlimitedTurn)
				b.waitStdout("begun")
				if name == "signal" {
					b.interrupt()
				}
				b.expect(0, "begun\n")
				a.waitStdout(strings.Repeat(".", 100))
			})
		})
	}
}

// The slow provider often has no room, while the other one takes each message at once.
func TestSendAll_OnceAtEachProvider(t *testing.T) {
	withLatency(t, func(t *testing.T, net *p2ptest.Network) {
		dir := files(t, "sink.js", sink, "main.js", preamble+`start().then(async (p2p) => {
  const sleep = (ms) => new Promise((r) => setTimeout(r, ms)), service = p2p.service("sink");
  await sleep(1000);
  for (let i = 0; i < 500; i++) await service.sendAll(new Uint8Array(8 << 10));
  await sleep(20000);
  console.log(await Promise.race([service.sendAll("x"), Promise.resolve().then(() => "in a later turn")]));
  await p2p.close();
})`)
		fast := runProgram(t, net, "a", dir+"/sink.js", withArgs("0"))
		fast.waitStarted(1)
		slow := runProgram(t, net, "b", dir+"/sink.js", withArgs("10"))
		slow.waitStarted(1)
		runProgram(t, net, "c", dir+"/main.js", unlimitedTurn).expect(0, "undefined\n")
		time.Sleep(10 * time.Second)
		if a, b := len(fast.out.String()), len(slow.out.String()); a != 501 || b != 501 {
			t.Errorf("the providers have handled %d and %d messages, want 501 each", a, b)
		}
	})
}

// The burst begins before the service has a client for either provider.
func TestSends_OrderAtEachProvider(t *testing.T) {
	for name, absent := range map[string]bool{"both answer": false, "one is absent": true} {
		t.Run(name, func(t *testing.T) {
			withLatency(t, func(t *testing.T, net *p2ptest.Network) {
				dir := files(t, "sink.js", preamble+`start().then((p2p) => p2p.start_port(1, "sink", 1, (m) => console.log(m[0])))`,
					"main.js", preamble+`start().then(async (p2p) => {
  while (p2p.members().filter((m) => m.ports.length === 1).length < 2) await new Promise((r) => setTimeout(r, 10));
  console.log("ready");
  await new Promise((r) => setTimeout(r, 500));
  await Promise.all(Array.from({ length: 100 }, (_, i) => p2p.service("sink").send(Uint8Array.of(i))));
  console.log("sent");
})`)
				a := runProgram(t, net, "a", dir+"/sink.js", unlimitedTurn)
				a.waitStarted(1)
				b := runProgram(t, net, "b", dir+"/sink.js", unlimitedTurn)
				b.waitStarted(1)
				c := runProgram(t, net, "c", dir+"/main.js", unlimitedTurn)
				c.waitStdout("ready")
				if absent {
					net.Partition([]string{"b"})
				}
				time.Sleep(15 * time.Second)
				atA, atB := numbersIn(t, a.out.String()), numbersIn(t, b.out.String())
				if !slices.IsSorted(atA) || !slices.IsSorted(atB) || len(atA)+len(atB) != 100 || (len(atB) == 0) != absent {
					t.Errorf("the providers have %v and %v, want 100 messages, in order at each", atA, atB)
				}
			})
		})
	}
}

func numbersIn(t *testing.T, text string) (numbers []int) {
	t.Helper()
	for field := range strings.FieldsSeq(text) {
		n, err := strconv.Atoi(field)
		if err != nil {
			t.Fatal(err)
		}
		numbers = append(numbers, n)
	}
	return numbers
}

func TestSends_SlowLink(t *testing.T) {
	for name, c := range map[string]struct{ bandwidth, count, size int }{
		"all messages fit into the window": {40_000, 200, 1000},
		"the window takes 20 s":            {10_000, 200, 1000},
		"credit returns every 13 s":        {10_000, 150, 4000},
		"each message takes 12 s":          {125_000, 2, 1_500_000},
	} {
		t.Run(name, func(t *testing.T) {
			withLatency(t, func(t *testing.T, net *p2ptest.Network) {
				net.Bandwidth = c.bandwidth
				a, b := sendAndClose(t, net, c.count, c.size)
				b.expect(0, "closing\n")
				if n := len(a.out.String()); n != c.count || b.err.String() != "" {
					t.Errorf("%d of %d messages have arrived when the sender exits; stderr = %q", n, c.count, &b.err)
				}
			})
		})
	}
}

func TestSends_LinkFailsDuringClose(t *testing.T) {
	for size, stderr := range map[int]string{200_000: "Not sent: close: 1 one-way message is unconfirmed", 3_000_000: "Not sent: "} {
		withLatency(t, func(t *testing.T, net *p2ptest.Network) {
			net.Bandwidth = 20_000
			_, b := sendAndClose(t, net, 1, size)
			time.Sleep(8 * time.Second)
			net.Partition([]string{"a"}, []string{"b"})
			began := time.Now()
			b.expect(1, "closing\n")
			if took := time.Since(began); took > 90*time.Second || !strings.HasPrefix(b.err.String(), stderr) {
				t.Errorf("%d bytes: stderr = %q after %v, want %q", size, &b.err, took, stderr)
			}
		})
	}
}

// A message survives an outage of 30 s, and close waits for what the last handler sends.
func TestSends_OutageBeforeClose(t *testing.T) {
	withLatency(t, func(t *testing.T, net *p2ptest.Network) {
		dir := files(t, "sink.js", sink, "main.js", preamble+`start().then(async (p2p) => {
  const c = await p2p.connect("a", 1), sleep = (ms) => new Promise((r) => setTimeout(r, ms));
  await p2p.start_port(1, "", 1, () => sleep(1000).then(() => void c.send(new Uint8Array(1 << 20))));
  console.log("connected");
  await sleep(1000);
  await c.send("late");
  await sleep(60000);
  await (await p2p.connect("self", 1)).send("");
  await p2p.close();
})`)
		a := runProgram(t, net, "a", dir+"/sink.js", withArgs("0"))
		a.waitStarted(1)
		b := runProgram(t, net, "b", dir+"/main.js", unlimitedTurn)
		b.waitStdout("connected")
		net.Partition([]string{"a"}, []string{"b"})
		time.Sleep(30 * time.Second)
		net.Heal()
		b.expect(0, "connected\n")
		a.waitStdout("..")
		if got := b.err.String(); got != "" {
			t.Errorf("stderr = %q, want nothing", got)
		}
	})
}

// sendAndClose returns when the sender has begun to close its node.
func sendAndClose(t *testing.T, net *p2ptest.Network, count, size int) (receiver, sender *testProgram) {
	dir := files(t, "sink.js", preamble+`start().then((p2p) => p2p.start_port(1, "sink", 1, () => void process.stdout.write(".")))`,
		"main.js", preamble+`start().then(async (p2p) => {
  const c = await p2p.connect("a", 1);
  for (let i = 0; i < +process.argv[2]; i++) c.send(new Uint8Array(+process.argv[3]));
  console.log("closing");
  await p2p.close();
})`)
	receiver = runProgram(t, net, "a", dir+"/sink.js", unlimitedTurn)
	receiver.waitStarted(1)
	sender = runProgram(t, net, "b", dir+"/main.js", withArgs(strconv.Itoa(count), strconv.Itoa(size)))
	sender.waitStdout("closing")
	return receiver, sender
}

// The first message for each provider has to wait for a client, which must not cost that provider its turn.
func TestSends_ProvidersTakeTurns(t *testing.T) {
	withLatency(t, func(t *testing.T, net *p2ptest.Network) {
		dir := files(t, "sink.js", sink, "main.js", preamble+`start().then(async (p2p) => {
  for (let i = 0; i < 20; i++) {
    await new Promise((r) => setTimeout(r, i === 0 ? 1000 : 1));
    await p2p.service("sink").send("");
  }
  await p2p.close();
})`)
		a := runProgram(t, net, "a", dir+"/sink.js", withArgs("0"))
		a.waitStarted(1)
		b := runProgram(t, net, "b", dir+"/sink.js", withArgs("0"))
		b.waitStarted(1)
		runProgram(t, net, "c", dir+"/main.js", unlimitedTurn).expect(0, "")
		a.waitStdout(strings.Repeat(".", 10))
		b.waitStdout(strings.Repeat(".", 10))
	})
}

func TestSends_InBatches(t *testing.T) {
	sendMany, err := manual.Find("docs/JAVASCRIPT.md#send-without-waiting")
	if err != nil {
		t.Fatal(err)
	}
	withLatency(t, func(t *testing.T, net *p2ptest.Network) {
		dir := files(t, "main.js", preamble+sendMany+`start().then(async (p2p) => {
  let n = 0;
  await p2p.start_port(1, "sink", 1, () => void n++);
  await sendMany(await p2p.connect("self", 1), Array(1001).fill("x"));
  await p2p.close();
  console.log(n);
})`)
		runProgram(t, net, "a", dir+"/main.js", unlimitedTurn).expect(0, "1001\n")
	})
}

// Each message to a closed port fails after a round trip, which must not count as progress.
func TestSends_CloseGivesUpOnFailures(t *testing.T) {
	withLatency(t, func(t *testing.T, net *p2ptest.Network) {
		net.Delay = 100 * time.Millisecond
		dir := files(t, "once.js", preamble+`start().then((p2p) => p2p.start_port(1, "once", 1, () => void p2p.stop_port(1)))`,
			"main.js", preamble+`start().then(async (p2p) => {
  const c = await p2p.connect("a", 1);
  await c.send("");
  await new Promise((r) => setTimeout(r, 1000));
  for (let i = 0; i < 100; i++) c.send("").catch(() => {});
  await p2p.close();
})`)
		runProgram(t, net, "a", dir+"/once.js", unlimitedTurn).waitStarted(1)
		b := runProgram(t, net, "b", dir+"/main.js", unlimitedTurn)
		b.expect(1, "")
		b.waitStderr("close has given up after 6 s without progress")
	})
}
