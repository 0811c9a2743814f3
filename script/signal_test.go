package script_test

import (
	"io"
	"strings"
	"testing"
	"time"

	"kith/p2p/p2ptest"
	"kith/script"
)

// A slowReader takes a second for each write.
type slowReader struct{ io.Writer }

func (s slowReader) Write(p []byte) (int, error) {
	time.Sleep(time.Second)
	return s.Writer.Write(p)
}

func TestProgram_ListenerWaitsForASlowReader(t *testing.T) {
	for _, c := range []struct {
		name, listener string
		code           int
		complete       bool
		within         time.Duration
	}{
		{"exits", `print(12); process.exit(3)`, 3, true, 13 * time.Second},
		{"awaits", `print(6); await new Promise((r) => setTimeout(r, 1)); print(6); await p2p.close()`, 0, true, 13 * time.Second},
		{"stays", `print(12)`, 0, true, 19 * time.Second},
		{"prints too much", `print(30); process.exit(0)`, 1, false, 20 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				dir := files(t, "main.js", preamble+`
const work = () => { for (let i = 0; i < 20000; i++); }; // the engine notices an interrupt only every 10,000 steps
const print = (n) => { while (n--) console.log("line"), work() };
start().then((p2p) => { process.on("SIGINT", async () => { `+c.listener+` }); console.error("ready") })`)
				r := runProgram(t, nil, "a", dir+"/main.js", func(p *script.Program) {
					unlimitedTurn(p)
					p.Stdout = slowReader{p.Stdout}
				})
				r.waitStderr("ready")
				began := time.Now()
				r.interrupt()
				code, err := r.wait()
				if took := time.Since(began); code != c.code || (err == nil) != c.complete || took > c.within {
					t.Errorf("Run = %d, %v after %v, want %d within %v", code, err, took, c.code, c.within)
				}
				if lines := strings.Count(r.out.String(), "line\n"); c.complete && lines != 12 {
					t.Errorf("the reader has %d of 12 lines", lines)
				}
			})
		})
	}
}

func TestProgram_TimerThatPrintsDoesNotDelayTheStop(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		dir := files(t, "main.js", `process.on("SIGINT", () => {}); setInterval(() => console.log("line"), 1); console.error("ready")`)
		r := runProgram(t, nil, "a", dir+"/main.js", func(p *script.Program) { p.Stdout = slowReader{p.Stdout} })
		r.waitStderr("ready")
		began := time.Now()
		r.interrupt()
		if code, err := r.wait(); code != 0 || err != nil || time.Since(began) > 12*time.Second {
			t.Errorf("Run = %d, %v after %v, want 0 within 12s", code, err, time.Since(began))
		}
	})
}

// The receiver is cut off before the signal. The listener then closes the node, and needs some seconds to save its state.
func TestProgram_CodeAfterCloseRuns(t *testing.T) {
	for _, c := range []struct {
		name, beforeClose, saving string
		bandwidth                 int
		code                      int
		stdout                    string
		losses                    bool
		within                    time.Duration
	}{
		{"everything is confirmed", "", "1000", 0, 3, "saved\n", false, 5 * time.Second},
		{"a message is unconfirmed", "client.send('x')", "7000", 0, 3, "EUNCONFIRMED 1\nsaved\n", true, 18 * time.Second},
		{"the link needs 15 s", "client.send(new Uint8Array(300_000))", "1000", 20_000, 3, "saved\n", false, 18 * time.Second},
		{"the link is too slow", "client.send(new Uint8Array(1 << 20))", "1000", 20_000, 1, "", true, 20 * time.Second},
		{"the listener needs more than its own time", "", "9000", 0, 0, "", false, 12 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			withLatency(t, func(t *testing.T, net *p2ptest.Network) {
				net.Bandwidth = c.bandwidth
				dir := files(t, "sink.js", sink, "main.js", preamble+`start().then(async (p2p) => {
  const client = await p2p.connect("a", 1), sleep = (ms) => new Promise((r) => setTimeout(r, ms));
  await client.send("job");
  await sleep(1000);
  process.on("SIGINT", async () => {
    `+c.beforeClose+`;
    await p2p.close().catch((e) => console.log(e.code, e.unconfirmed));
    await sleep(`+c.saving+`);
    console.log("saved");
    process.exit(3);
  });
  console.error("ready");
})`)
				runProgram(t, net, "a", dir+"/sink.js", withArgs("0")).waitStarted(1)
				b := runProgram(t, net, "b", dir+"/main.js", unlimitedTurn)
				b.waitStderr("ready")
				if c.bandwidth == 0 {
					net.Partition([]string{"a"}, []string{"b"})
				}
				began := time.Now()
				b.interrupt()
				b.expect(c.code, c.stdout)
				if took := time.Since(began); took > c.within || strings.Contains(b.err.String(), "Not sent") != c.losses {
					t.Errorf("the program has ended after %v with %q, want within %v, and losses: %v", took, &b.err, c.within, c.losses)
				}
			})
		})
	}
}

// The message needs a minute, so the program is still completing its sends when the script ends.
func TestProgram_ScriptThatEndsDuringTheStopKeepsItsStatus(t *testing.T) {
	for _, c := range []struct {
		name, script string
		code         int
		after        time.Duration
	}{
		{"exit", "setTimeout(() => process.exit(3), 2000)", 3, 2 * time.Second},
		{"an uncaught error", "setTimeout(() => { throw new Error('broken') }, 2000)", 1, 2 * time.Second},
		{"a slow listener", `process.on("SIGINT", () => setTimeout(() => process.exit(3), 10_000))`, 3, 10 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			withLatency(t, func(t *testing.T, net *p2ptest.Network) {
				net.Bandwidth = 20_000
				dir := files(t, "sink.js", sink, "main.js", preamble+`start().then(async (p2p) => {
  const client = await p2p.connect("a", 1);
  client.send(new Uint8Array(1 << 20));
  `+c.script+`;
  console.error("ready");
})`)
				runProgram(t, net, "a", dir+"/sink.js", withArgs("0")).waitStarted(1)
				b := runProgram(t, net, "b", dir+"/main.js", unlimitedTurn)
				b.waitStderr("ready")
				began := time.Now()
				b.interrupt()
				b.expect(c.code, "")
				const leaving = 2 * time.Second
				if took := time.Since(began); took > c.after+leaving || !strings.Contains(b.err.String(), "Not sent") {
					t.Errorf("the program has ended after %v with %q, want within %v, and losses", took, &b.err, c.after+leaving)
				}
			})
		})
	}
}

// The messages need a minute, so the signal ends the program first. It must not go on as if they had been sent.
func TestProgram_SignalDoesNotCompleteTheCloseOfAJob(t *testing.T) {
	for name, before := range map[string]string{
		"no listener":                  "",
		"a listener":                   `process.on("SIGINT", () => {})`,
		"a listener that closes too":   `process.on("SIGINT", () => p2p.close())`,
		"close comes after the signal": "await new Promise((r) => setTimeout(r, 1000))",
		"a listener ends the job":      `await new Promise((r) => process.on("SIGINT", r))`,
	} {
		t.Run(name, func(t *testing.T) {
			withLatency(t, func(t *testing.T, net *p2ptest.Network) {
				net.Bandwidth = 20_000
				dir := files(t, "sink.js", sink, "main.js", preamble+`start().then(async (p2p) => {
  const client = await p2p.connect("a", 1);
  for (let i = 0; i < 1200; i++) client.send(new Uint8Array(1000));
  setTimeout(() => console.error("ready"), 100);
  `+before+`;
  await p2p.close();
  console.log("all sent");
})`)
				runProgram(t, net, "a", dir+"/sink.js", withArgs("0")).waitStarted(1)
				b := runProgram(t, net, "b", dir+"/main.js", unlimitedTurn)
				b.waitStderr("ready")
				b.interrupt()
				b.expect(1, "")
			})
		})
	}
}
