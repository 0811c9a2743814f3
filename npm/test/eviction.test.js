const assert = require("node:assert/strict");
const { test } = require("node:test");
const { Node } = require("kith-p2p");
const { config } = require("./cluster.js");

test("sends stay in order when calls to other ports have closed their client", { timeout: 120_000 }, async (t) => {
  const node = await Node.start(config("ann"));
  t.after(() => node.close());
  const slow = Promise.withResolvers();
  const last = Promise.withResolvers();
  /** @type {string[]} */
  const handled = [];
  await node.serve(1, { name: "log", mode: "send" }, async (m) => {
    if (`${m.data}` === "first") await slow.promise;
    if (handled.push(`${m.data}`) === 2) last.resolve(undefined);
  });
  await node.serve(2, { name: "echo" }, (m) => m.data);
  await node.send("ann", 1, "first");
  await Promise.allSettled(Array.from({ length: 520 }, (_, i) => node.request("ann", 100 + i, "", { timeout: 1000 })));
  await node.send("ann", 1, "second", { timeout: 60_000 });
  await node.flush();
  await node.request("ann", 2, "", { timeout: 60_000 }); // gives the second message the time to overtake
  slow.resolve(undefined);
  await last.promise;
  assert.deepEqual(handled, ["first", "second"]);
});
