// These tests have their own file, because they replace the timers of the process.
const assert = require("node:assert/strict");
const { readFileSync, writeFileSync } = require("node:fs");
const { dirname, join } = require("node:path");
const { test } = require("node:test");
const { runInNewContext } = require("node:vm");
const { openPid } = require("kith-p2p");
const { testCluster } = require("kith-p2p/testing");
const { directory } = require("./cluster.js");

/** Fakes what Jest does. As there, the modules of Node.js itself keep the real nextTick. */
function fakeTimers(t) {
  t.mock.timers.enable();
  t.mock.method(globalThis, "queueMicrotask", () => {});
  const real = process;
  globalThis.process = Object.create(real, { nextTick: { value: () => {} } });
  t.after(() => {
    globalThis.process = real;
  });
}

test("fake timers that never advance stop neither the nodes nor their calls", async (t) => {
  writeFileSync(join(directory, "handler.js"), 'exports.handle = () => "thread";');
  fakeTimers(t);
  const cluster = testCluster();
  t.after(() => cluster.close());
  const [a, b] = [await cluster.start("a"), await cluster.start("b")];
  assert.equal((await new Promise((resolve) => a.once("member", resolve))).name, "b");

  let received;
  const message = new Promise((resolve) => {
    received = resolve;
  });
  await a.start_port(1, "thread", 2, openPid(1, join(directory, "handler.js"), "handle"));
  await a.start_port(2, "inline", 2, async () => "inline");
  await a.start_port(3, "messages", 1, received);
  await a.listen(4, "stream", (connection) => connection.end("stream"));
  await cluster.wait();

  await b.service("messages").send("message");
  const requests = ["thread", "inline"].map((name) => b.service(name).request("", 600_000));
  const results = await Promise.all([...requests, message, (await b.dial("a", 4, 600_000)).read()]);
  assert.equal(results.map((data) => Buffer.from(data)).join(), "thread,inline,message,stream");
  await cluster.close();
});

// Jest runs each module in a sandbox. With enableGlobally, that has fakes from the start.
test("a sandbox's fakes are not kept", () => {
  const fake = () => assert.fail("a fake was called");
  const sandbox = { require, exports: {}, process: { nextTick: fake }, queueMicrotask: fake, performance: { now: fake } };
  runInNewContext(readFileSync(join(dirname(require.resolve("kith-p2p")), "timers.js"), "utf8"), sandbox);
  assert.equal(sandbox.exports.nextTick, process.nextTick);
  assert.equal(sandbox.exports.queueMicrotask, queueMicrotask);
  assert.equal(sandbox.exports.performance, performance);
});
