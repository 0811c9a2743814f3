// A sender whose heap is smaller than a full send queue.
const assert = require("node:assert/strict");
const { test } = require("node:test");
const { config, node, start: startProcess } = require("./cluster.js");

// With a full heap, Node.js can hang at its exit while another thread compiles code (nodejs/node#54918).
const compileInForeground = ["--no-concurrent-recompilation", "--no-concurrent-sparkplug"];

/** @type {typeof startProcess} */
const start = (t, node, args) => startProcess(t, node, [...compileInForeground, ...args]);

// Only microtasks run during the loop, so no message leaves the queue.
const program = `require(${JSON.stringify(require.resolve("kith-p2p"))}).P2PNat.startP2P(${JSON.stringify(config("a"))}).then(async (p2p) => {
  await p2p.start_port(1, "", 1, () => {});
  const client = await p2p.connect("self", 1, 600000);
  let failure, sent = 0;
  for (; !failure; sent++) {
    client.send(new Uint8Array(32)).catch((e) => { failure = e });
    await null;
  }
  console.log(JSON.stringify({ sent, code: failure.code, message: failure.message }));
  process.exit();
})`;

for (const flag of ["--max-old-space-size=96", "--max-heap-size=96"]) {
  test(`with ${flag}, a send fails before the heap is full`, async (t) => {
    const { exited, output } = start(t, node, [flag, "-e", program]);
    assert.equal(await exited, 0, output.err);
    const { sent, code, message } = JSON.parse(output.out);
    assert.equal(code, "ERR_BUSY");
    assert.match(message, /the heap of Node.js is nearly full/);
    assert.ok(sent > 50000, `only ${sent} messages were accepted`);
  });
}

const prelude = `const { Node, P2PNat } = require(${JSON.stringify(require.resolve("kith-p2p"))});
const started = P2PNat.startP2P(${JSON.stringify(config("a"))});`;

const burst = `${prelude}
started.then(async (p2p) => {
  let received = 0;
  await p2p.start_port(1, "", 1, () => { if (++received === 100000) void p2p.close() });
  const client = await p2p.connect("self", 1, 600000);
  for (let i = 0; i < 100000; i++) client.send("record " + i).catch(() => process.exit(3));
})`;

// That is the smallest heap in which version 0.6.0 has sent them.
test("100,000 sends fit into a heap of 120 MiB", async (t) => {
  const { exited, output } = start(t, process.execPath, ["--max-old-space-size=120", "-e", burst]);
  assert.equal(await exited, 0, output.err);
});

/** Returns a program that keeps some MiB of its own, sends count messages in one loop, and prints how they have ended. */
const loop = (/** @type {{ keep?: number, count: number, pause?: boolean }} */ { keep = 0, count, pause }) => `${prelude}
started.then(async (p2p) => {
  await p2p.start_port(1, "", 1, () => {});
  const client = await p2p.connect("self", 1, 600000), padding = "x".repeat(50), results = { sent: 0, ERR_BUSY: 0 };
  globalThis.kept = Array.from({ length: ${keep} * 128 }, () => Array(1024).fill(0.5));
  const end = (result) => {
    results[result]++;
    if (results.sent + results.ERR_BUSY < ${count}) return;
    require("node:fs").writeSync(1, JSON.stringify(results));
    process.exit();
  };
  for (let i = 0; i < ${count}; i++) {
    client.send(i + padding).then(() => end("sent"), (e) => end(e.code));
    ${pause ? "await null;" : ""}
  }
})`;

const keeper = `${prelude}
started.then(async (p2p) => {
  await p2p.start_port(1, "", 1, () => {});
  const client = await p2p.connect("self", 1, 600000);
  let failure;
  while (!failure) {
    const record = Array.from({ length: 150 }, (_, time) => ({ time, value: 1 }));
    client.send("record").catch(({ code }) => { failure = { code, record } });
    await null;
  }
  gc();
  const share = process.memoryUsage().heapUsed / (128 << 20);
  require("node:fs").writeSync(1, JSON.stringify({ code: failure.code, share }));
  process.exit();
})`;

/** @type {(t: import("node:test").TestContext, heap: number, options: Parameters<typeof loop>[0]) => Promise<{ sent: number }>} */
const run = async (t, heap, options) => {
  const { exited, output } = start(t, node, [`--max-old-space-size=${heap}`, "-e", loop(options)]);
  assert.equal(await exited, 0, output.err);
  return JSON.parse(output.out);
};

test("beside data that takes over four fifths of the heap, a slow sender gets ERR_BUSY", async (t) => {
  assert.ok((await run(t, 256, { keep: 210, count: 150000, pause: true })).sent < 150000);
});

// With a fuller heap, V8 aborts if the collections take most of the time.
test("beside less data, the queue stops at four fifths of the heap", async (t) => {
  const { sent } = await run(t, 256, { keep: 190, count: 60000, pause: true });
  assert.ok(sent < 45000, `${sent} messages were accepted`);
});

test("the calls that one loop makes after the queue is full get ERR_BUSY", async (t) => {
  assert.ok((await run(t, 64, { count: 90000 })).sent < 90000);
});

test("a sender that keeps a record for each message gets ERR_BUSY", async (t) => {
  const { exited, output } = start(t, node, ["--max-old-space-size=128", "--expose-gc", "-e", keeper]);
  assert.equal(await exited, 0, output.err);
  const { code, share } = JSON.parse(output.out);
  assert.equal(code, "ERR_BUSY");
  assert.ok(share < 0.9, `${share} of the heap is in use, where V8 may abort`);
});

const fanOut = (/** @type {number} */ keep) => `${prelude}
started.then(async (p2p) => {
  await p2p.start_port(1, "", 1, () => {});
  const client = await p2p.connect("self", 1, 600000), texts = ["x", "y"].map((c) => c.repeat(100000));
  globalThis.kept = Array.from({ length: ${keep} * 128 }, () => Array(1024).fill(0.5));
  for (let i = 0; i < 1000; i++) client.send(texts[i % 2]);
  require("node:fs").writeSync(1, String(process.memoryUsage().arrayBuffers >> 20));
  process.exit();
})`;

for (const keep of [0, 80]) {
  test(`beside ${keep} MiB of data, a string is not copied for each message that waits with it`, async (t) => {
    const { exited, output } = start(t, process.execPath, ["--max-old-space-size=128", "-e", fanOut(keep)]);
    assert.equal(await exited, 0, output.err);
    assert.ok(Number(output.out) < 40, `the buffers take ${output.out} MiB`);
  });
}

// The bytes of a waiting call in version 0.6.0, whose queues could fill the whole heap. A queue is now full at four fifths.
const formerSizes = { client: 1100, service: 1870, serviceAll: 1860, topic: 1810, send: 1380, sendAll: 1400, publish: 1280 };

const measure = `${prelude}
started.then(async (p2p) => {
  const node = await Node.attach("a");
  await p2p.start_port(1, "records", 1, () => {});
  const client = await p2p.connect("self", 1, 600000), service = p2p.service("records"), all = node.service("records");
  const calls = {
    client: (data) => client.send(data),
    service: (data) => service.send(data),
    serviceAll: (data) => service.sendAll(data),
    topic: (data) => p2p.publish("t", data),
    send: (data) => node.send("self", 1, data),
    sendAll: (data) => all.sendAll(data),
    publish: (data) => node.publish("t", data),
  };
  const sizes = {};
  for (const [name, call] of Object.entries(calls)) {
    const usedAfter = (count) => {
      for (let i = 0; i < count; i++) call("record " + i);
      gc();
      return process.memoryUsage().heapUsed;
    };
    const before = usedAfter(1100); // these fill the session, and the later ones wait
    sizes[name] = (usedAfter(10000) - before) / 10000;
  }
  require("node:fs").writeSync(1, JSON.stringify(sizes));
  process.exit();
})`;

test("the queues that fitted into the heap in version 0.6.0 stay below the limit", async (t) => {
  const { exited, output } = start(t, node, ["--expose-gc", "-e", measure]);
  assert.equal(await exited, 0, output.err);
  const sizes = JSON.parse(output.out);
  for (const [name, former] of Object.entries(formerSizes)) assert.ok(sizes[name] < former * 0.7, `${name} takes ${sizes[name]} bytes`);
});
