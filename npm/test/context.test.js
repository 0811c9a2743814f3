// What a program stores with AsyncLocalStorage.enterWith for one call does not reach another.
const assert = require("node:assert/strict");
const { writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { test } = require("node:test");
const { config, directory, node, start } = require("./cluster.js");

writeFileSync(
  join(directory, "user.js"),
  `const storage = new (require("node:async_hooks").AsyncLocalStorage)();
  const seen = {};
  exports.asOpener = (open) => storage.run("the opener", open);
  /** Counts the calls of a kind, and those that begin with another call's value. */
  exports.enter = (kind) => {
    seen[kind] ??= { calls: 0, foreign: 0 };
    seen[kind].calls++;
    if (storage.getStore() !== undefined) seen[kind].foreign++;
    storage.enterWith(kind);
    return "ok";
  };
  exports.seen = seen;
  exports.inThread = () => exports.enter("thread");
  exports.seenInThread = () => JSON.stringify(seen.thread);`,
);

const program = `const { Node, P2PNat, openPid } = require(${JSON.stringify(require.resolve("kith-p2p"))});
const { setTimeout } = require("node:timers/promises");
const { asOpener, enter, seen } = require("./user.js");
const many = (call) => Promise.all(Array.from({ length: 20 }, call));
const until = async (kind, calls) => { while (!(seen[kind]?.calls >= calls)) await setTimeout(1); };
(async () => {
  const node = await asOpener(() => Node.start(${JSON.stringify(config("a"))}));
  const p2p = await P2PNat.startP2P({ ...${JSON.stringify(config("b"))}, seed_host: node.address });
  const options = { timeout: 600000 };

  await node.serve(1, { name: "", mode: "stream" }, async () => enter("connection"));
  await many(async () => (await node.dial("self", 1, options)).end().resume());
  await until("connection", 20);

  await node.serve(2, { name: "" }, ({ signal }) => {
    signal.addEventListener("abort", () => enter("abort"));
    enter("cancelled");
    return new Promise(() => {});
  });
  const cancel = new AbortController();
  const cancelled = many(() => node.request("self", 2, "", { ...options, signal: cancel.signal }).catch(() => {}));
  await until("cancelled", 20);
  cancel.abort();
  await Promise.all([cancelled, until("abort", 20)]);

  await node.serve(3, { name: "" }, () => enter("request"));
  await many(() => node.request("self", 3, "", options));

  // A handler closes its port, which handles the backlog.
  const port = await node.serve(4, { name: "", mode: "send" }, () => {
    enter("backlog");
    if (seen.backlog.calls === 20) void port.close();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 6);
  });
  const now = performance.now.bind(performance);
  performance.now = () => now() + (seen.backlog?.calls ?? 0) * 1000; // the answer to close does not wait for it
  await Promise.all(Array.from({ length: 100 }, () => node.send("self", 4, "")));
  await until("backlog", 20);
  await port.close();

  await p2p.start_port(1, "", 2, () => enter("p2pnat"));
  await p2p.start_port(2, "", 2, openPid(1, "./user.js", "inThread"));
  await p2p.start_port(3, "", 2, openPid(1, "./user.js", "seenInThread"));
  for (const number of [1, 2]) await many(() => node.request("b", number, "", options));
  seen.thread = JSON.parse(await node.request("b", 3, "", options));

  for (const event of ["member", "joined", "leave", "left"]) node.on(event, () => enter("event"));
  await until("event", 2);
  await p2p.close();
  await until("event", 4);
  node.on("close", () => enter("event"));
  await node.close();
  console.log(JSON.stringify(seen));
})()`;

test("each call, connection and event has its own async context", async (t) => {
  const { exited, output } = start(t, node, ["-e", program]);
  assert.equal(await exited, 0, output.err);
  const foreign = Object.entries(JSON.parse(output.out)).map(([kind, { foreign }]) => [kind, foreign]);
  const kinds = ["connection", "cancelled", "abort", "request", "backlog", "p2pnat", "thread", "event"];
  assert.deepEqual(Object.fromEntries(foreign), Object.fromEntries(kinds.map((kind) => [kind, 0])));
});
