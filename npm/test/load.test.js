const assert = require("node:assert/strict");
const { EventEmitter, once } = require("node:events");
const { test } = require("node:test");
const { Node } = require("kith-p2p");
const { config } = require("./cluster.js");

const options = { timeout: 600_000 };

/**
 * Starts the members a and b for one test.
 * @param {import("node:test").TestContext} t
 */
async function pair(t) {
  const a = await Node.start(config("a"));
  t.after(() => a.close());
  const b = await Node.start(config("b", a));
  t.after(() => b.close());
  return { a, b };
}

for (const stops of ["program", "node"]) {
  test(`2000 handlers wait at once, and complete their nested calls while the ${stops} stops`, async (t) => {
    const { a, b } = await pair(t);
    const program = stops === "node" ? a : await Node.attach(a.path);
    const events = new EventEmitter();
    const released = once(events, "release");
    const inner = program.service("inner");
    const nested = [() => program.request("self", 2, "", options), () => inner.request("", options), () => inner.requestKey("k", "")];
    let waiting = 0;
    await program.serve(2, { name: "inner" }, () => "done");
    await program.serve(1, { name: "outer" }, async (m) => {
      if (m.data.length === 0) return "quick";
      const call = nested[++waiting % nested.length];
      if (waiting === 2000) events.emit("full");
      await released;
      return call();
    });
    const calls = Promise.all(Array.from({ length: 2000 }, () => b.request("a", 1, "wait", options).then(String, String)));
    await once(events, "full");
    assert.equal(String(await b.request("a", 1, "", options)), "quick");
    const closed = program.close();
    const untilRejected = async () => {
      for (;;) await b.request("a", 1, "", options);
    };
    await assert.rejects(untilRejected, { notRun: true });
    events.emit("release");
    assert.deepEqual(new Set(await calls), new Set(["done"]));
    await closed;
  });
}

test("a handler that computes replies before the backlog has run, and skips cancelled requests", async (t) => {
  const { a, b } = await pair(t);
  let ran = 0;
  await a.serve(1, { name: "computes" }, (m) => {
    if (m.data.length > 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ++ran === 1 ? 500 : 50);
  });
  await b.request("a", 1, "", options);
  const aborts = Array.from({ length: 400 }, () => new AbortController());
  let replies = 0;
  await Promise.allSettled(
    aborts.map(async ({ signal }) => {
      await b.request("a", 1, "work", { ...options, signal });
      if (++replies === 10) for (const abort of aborts) abort.abort();
    }),
  );
  await b.request("a", 1, "", options);
  assert.ok(ran < 300, `${ran} of 400 handlers have run`);
});
