const assert = require("node:assert/strict");
const { EventEmitter, getEventListeners, once } = require("node:events");
const { writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { buffer } = require("node:stream/consumers");
const { test } = require("node:test");
const { binaryPath, Node } = require("kith-p2p");
const { burst } = require("../../script/testdata/sends/burst.js");
const cases = require("../../script/testdata/sends/cases.json");
const { config, directory, start } = require("./cluster.js");

const programs = require.resolve("../../script/testdata/sends/programs.js");
const runtimes = {
  "kith run": [binaryPath(), "run", "--turn", "10m"],
  "Node.js": [process.execPath, "--require", require.resolve("kith-p2p/register")],
};

// The tests of package script run the same cases with kith run, in virtual time. Its first one is repeated over real sockets.
const runs = [["kith run", Object.keys(cases)[0]], ...Object.keys(cases).map((name) => ["Node.js", name])];

for (const [sender, name] of runs) {
  test(`${sender}: ${name}`, async (t) => {
    const { stdout = "", stderr = "^$", received = "", code = 0 } = cases[name];
    const run = ([command, ...args], role, keys) => start(t, command, [...args, programs, role, name, JSON.stringify(keys)]);
    const a = run(runtimes["kith run"], "receiver", config("a"));
    await a.until(/ready at \S+\n/);
    const [, address] = /ready at (\S+)/.exec(a.output.err);
    const b = run(runtimes[sender], "sender", config("b", { address }));
    assert.equal(await b.exited, code, b.output.err);
    assert.equal(b.output.out, stdout);
    assert.match(b.output.err.split("sending\n")[1].replace(/^(port \d+ .*\n)+/, ""), new RegExp(stderr));
    await a.until(new RegExp(received));
    assert.equal(a.output.out, received);
  });
}

/**
 * Starts a receiver, and a sender that has started its node or is attached to it.
 * @param {import("node:test").TestContext} t
 */
async function receiverAndSender(t, attached = false) {
  const receiver = await Node.start(config("ann"));
  const owner = await Node.start(config("bob", receiver));
  t.after(() => Promise.all([receiver.close(), owner.close()]));
  return [receiver, attached ? await Node.attach(owner.path) : owner];
}

for (const attached of [false, true]) {
  test(`close of ${attached ? "an attached" : "a started"} Node waits for sends and writes`, async (t) => {
    const [receiver, sender] = await receiverAndSender(t, attached);
    const count = 20_000;
    const events = new EventEmitter();
    const arrived = Promise.all([once(events, "upload"), once(events, "messages")]);
    const numbers = [];
    await receiver.serve(1, { name: "sink", mode: "send" }, (m) => {
      if (numbers.push(m.data.readUInt32BE()) === count) events.emit("messages");
    });
    await receiver.serve(2, { name: "upload", mode: "stream" }, async (c) => {
      c.write("accepted");
      events.emit("upload", await buffer(c).catch(String));
    });
    const connection = await sender.dial("ann", 2, { timeout: 600_000 });
    connection.on("error", () => {}); // the node may stop before the other direction has ended
    await once(connection, "data");
    connection.end(Buffer.alloc(8 << 20));
    burst(count, 64, (data, i) => sender.send("ann", 1, data, i % 100 === 0 ? { signal: new AbortController().signal } : {}));
    await sender.close();
    const [[upload]] = await arrived;
    assert.equal(upload.length, 8 << 20);
    assert.ok(numbers.every((number, i) => number === i));
  });
}

test("close reports no loss if a busy program writes while its node ends", async (t) => {
  const [receiver, sender] = await receiverAndSender(t);
  await receiver.serve(1, { name: "sink", mode: "send" }, () => {});
  await sender.send("ann", 1, "");
  let next;
  const work = () => {
    sender.send("ann", 1, "").catch(() => {}); // the node refuses the last ones
    for (const end = performance.now() + 20; performance.now() < end;);
    next = setImmediate(work);
  };
  work();
  await assert.doesNotReject(sender.close().finally(() => clearImmediate(next)));
});

test("a signal or a timeout removes a message that waits in the program", async (t) => {
  const [receiver, sender] = await receiverAndSender(t);
  const events = new EventEmitter();
  const [released, first] = [once(events, "release"), once(events, "text")];
  await receiver.serve(1, { name: "stuck", mode: "send" }, async (m) => {
    if (m.data.length < 100) events.emit("text", String(m.data));
    await released;
  });
  burst(100, 1 << 20, (data) => sender.send("ann", 1, data));
  const abort = new AbortController();
  const aborted = [1, 2].map(() => assert.rejects(sender.send("ann", 1, "aborted", { signal: abort.signal }), { name: "AbortError" }));
  const late = assert.rejects(sender.send("ann", 1, "late", { timeout: 1 }), { code: "ETIMEDOUT" });
  sender.send("ann", 1, "kept");
  abort.abort();
  await Promise.all([late, ...aborted]);
  assert.deepEqual(getEventListeners(abort.signal, "abort"), []);
  events.emit("release");
  assert.deepEqual(await first, ["kept"]);
});

test("the first request to a port copies its data at once", async (t) => {
  const [receiver, sender] = await receiverAndSender(t);
  await receiver.serve(1, { name: "echo" }, (m) => m.data);
  const data = Buffer.from("kept");
  const reply = sender.request("ann", 1, data, { timeout: 600_000 });
  data.fill(0);
  assert.equal(String(await reply), "kept");
});

// Only real time passes while a script computes.
test("kith run: a loop of awaited sends lets timers run", async (t) => {
  const receiver = await Node.start(config("ann"));
  t.after(() => receiver.close());
  await receiver.serve(1, { name: "sink", mode: "send" }, () => {});
  const file = join(directory, "loop.mjs");
  writeFileSync(
    file,
    `import { P2PNat } from "native/js_p2p.js";
    const p2p = await P2PNat.startP2P(process.argv[2]);
    const client = await p2p.connect("ann", 1, 600_000);
    let fired = false;
    setTimeout(() => (fired = true), 1);
    for (let i = 0; i < 5; i++) {
      for (const end = performance.now() + 2; performance.now() < end; );
      await client.send("");
    }
    console.log(fired);
    await p2p.close();`,
  );
  const sender = start(t, binaryPath(), ["run", "--turn", "10m", file, JSON.stringify(config("bob", receiver))]);
  assert.equal(await sender.exited, 0, sender.output.err);
  assert.equal(sender.output.out, "true\n");
});

test("calls that share a signal add one listener to it", async (t) => {
  const [receiver, sender] = await receiverAndSender(t);
  await receiver.serve(1, { name: "sink", mode: "send" }, () => {});
  await receiver.serve(2, { name: "echo" }, (m) => m.data);
  const abort = new AbortController();
  const { signal } = abort;
  const begin = () => [
    ...Array.from({ length: 20 }, () => sender.request("ann", 2, "", { signal, timeout: 600_000 })),
    ...Array.from({ length: 1100 }, () => sender.send("ann", 1, "", { signal })),
  ];
  const first = begin();
  assert.equal(getEventListeners(signal, "abort").length, 1);
  await Promise.all(first);
  assert.equal(getEventListeners(signal, "abort").length, 0);
  const second = begin();
  assert.equal(getEventListeners(signal, "abort").length, 1);
  abort.abort();
  const results = await Promise.allSettled(second); // the first sends did not have to wait
  for (const { reason } of [...results.slice(0, 20), ...results.slice(-50)]) assert.equal(reason.name, "AbortError");
  assert.equal(getEventListeners(signal, "abort").length, 0);
});

test("close does not take failures for progress", async (t) => {
  const [receiver, sender] = await receiverAndSender(t);
  const events = new EventEmitter();
  const [released, stuck] = [once(events, "release"), once(events, "stuck")];
  await receiver.serve(1, { name: "stuck", mode: "send" }, async () => {
    events.emit("stuck");
    await released;
  });
  burst(8000, 4096, (data) => sender.send("ann", 1, data).catch(() => {})); // more than the node passes on at once
  await stuck;
  const codes = Array.from({ length: 60 }, (_, i) => sender.send("ann", 1, "", { timeout: 1 + 2000 * i }).catch((e) => e.code));
  await assert.rejects(sender.close(), { code: "EUNCONFIRMED" });
  events.emit("release");
  assert.equal(await codes[0], "ETIMEDOUT");
  assert.equal(await codes.at(-1), "ECLOSED");
});
