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
