package script_test

import (
	"os"
	"testing"

	"kith/p2p/p2ptest"
)

func TestTopics(t *testing.T) {
	use, err := os.ReadFile("testdata/topics.js")
	if err != nil {
		t.Fatal(err)
	}
	withLatency(t, func(t *testing.T, net *p2ptest.Network) {
		dir := files(t, "use.js", string(use), "main.js", preamble+`const use = require("./use.js");
start().then(use).then((got) => console.log(got === use.want ? "ok" : got))`)
		runProgram(t, net, "a", dir+"/main.js", unlimitedTurn).expect(0, "ok\n")
	})
}

// A script that publishes and closes its node at once loses nothing.
func TestTopics_CloseSendsMessages(t *testing.T) {
	withLatency(t, func(t *testing.T, net *p2ptest.Network) {
		dir := files(t, "sub.js", preamble+`start().then(async (p2p) => {
  const messages = await p2p.subscribe("t");
  console.log("subscribed");
  let n = 0;
  for await (const m of messages) if (++n === 1000) break;
  console.log(n);
  await p2p.close();
})`, "pub.js", preamble+`start().then((p2p) => {
  for (let i = 0; i < 1000; i++) p2p.publish("t", "x");
  return p2p.close();
})`)
		a := runProgram(t, net, "a", dir+"/sub.js", unlimitedTurn)
		a.waitStdout("subscribed")
		runProgram(t, net, "b", dir+"/pub.js", unlimitedTurn).expect(0, "")
		a.expect(0, "subscribed\n1000\n")
	})
}

// A turn and a goroutine for each message cost ten times as much as the message.
func TestTopics_NeedNoTurnForEachMessage(t *testing.T) {
	withLatency(t, func(t *testing.T, net *p2ptest.Network) {
		dir := files(t, "main.js", preamble+`start().then(async (p2p) => {
  const messages = await p2p.subscribe("t");
  await new Promise((resolve) => setTimeout(resolve, 100));
  const atOnce = (promise) => Promise.race([promise, "later"]);
  for (const text of ["1", "2"]) console.log(await atOnce(p2p.publish("t", text)));
  for (let i = 0; i < 2; i++) console.log((await atOnce(messages.next())).value?.seq);

  // A message goes to the call that has waited for it.
  const first = messages.next();
  for (const text of ["3", "4"]) p2p.publish("t", text);
  const second = messages.next();
  console.log((await first).value.seq, (await second).value.seq);
  await p2p.close();
})`)
		runProgram(t, net, "a", dir+"/main.js", unlimitedTurn).expect(0, "undefined\nundefined\n1\n2\n3 4\n")
	})
}

// This test needs real time, because virtual time stands still while a script computes.
func TestTopics_LoopsLetTimersRun(t *testing.T) {
	net := new(p2ptest.Network)
	defer net.Close()
	dir := files(t, "main.js", preamble+`start().then(async (p2p) => {
  const messages = await p2p.subscribe("t");
  async function untilTimer(step) {
    let fired = false;
    setTimeout(() => (fired = true), 1);
    for (let i = 0; i < 1000 && !fired; i++) {
      await step();
      for (const end = Date.now() + 2; Date.now() < end; );
    }
    console.log(fired);
  }
  await untilTimer(() => p2p.publish("t", ""));
  for (let i = 0; i < 1000; i++) await p2p.publish("t", "");
  await untilTimer(() => messages.next());
  await p2p.close();
})`)
	runProgram(t, net, "a", dir+"/main.js", unlimitedTurn).expect(0, "true\ntrue\n")
}
