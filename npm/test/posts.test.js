// An awaited send waits only for room, and what has resolved is delivered or reported.
const assert = require("node:assert/strict");
const { readFileSync, rmSync, writeFileSync } = require("node:fs");
const { Socket } = require("node:net");
const { join } = require("node:path");
const { Duplex } = require("node:stream");
const { test } = require("node:test");
const { setTimeout } = require("node:timers/promises");
const { binaryPath, Node } = require("kith-p2p");
const { config, directory, kith, start } = require("./cluster.js");

const timeout = 600_000;

/** The timer does not keep the process running, so that it ends if a test has timed out here. */
async function until(/** @type {() => unknown} */ done) {
  while (!(await done())) await setTimeout(5, undefined, { ref: false });
}

/** Starts ann, who counts what arrives in order, and bob. While full is set, her handlers wait. */
async function pair(/** @type {import("node:test").TestContext} */ t) {
  const ann = await Node.start(config("ann"));
  const bob = await Node.start(config("bob", ann));
  t.after(() => Promise.allSettled([bob.close(), ann.close()]));
  const seen = { messages: 0, bytes: 0, full: false };
  const room = () => (seen.full ? until(() => !seen.full) : undefined);
  const count = (/** @type {{ data: Buffer }} */ { data }) => {
    if (data.length >= 4 && data.readUInt32BE() === seen.messages) seen.messages++;
    return room();
  };
  const sink = await ann.serve(1, { name: "sink", mode: "send" }, count);
  await ann.serve(2, { name: "count" }, () => String(seen.messages));
  await ann.serve(3, { name: "upload", mode: "stream" }, async (connection) => {
    for await (const chunk of connection) {
      seen.bytes += chunk.length;
      await room();
    }
  });
  (async () => {
    for await (const message of await ann.subscribe("news")) count(message);
  })();
  await until(async () => (await bob.service("sink").owners("")).length > 0);
  return { ann, bob, seen, sink };
}

function numbered(/** @type {number} */ n, size = 300) {
  const data = Buffer.alloc(size);
  data.writeUInt32BE(n);
  return data;
}

/** The ways to send, as the source of a function. node is attached to bob, and p2p has started a node of its own. */
const senders = {
  send: `(data) => node.send("ann", 1, data)`,
  "service.send": `(data) => node.service("sink").send(data)`,
  sendAll: `(data) => node.service("sink").sendAll(data, { timeout: ${timeout} })`,
  publish: `(data) => node.publish("news", data)`,
  write: `await node.dial("ann", 3).then((c) => (data) => new Promise((resolve) => c.write(data, resolve)))`,
  "P2PNat's send": `await p2p.connect("ann", 1, ${timeout}).then((client) => (data) => client.send(data))`,
  "P2PNat's write": `await p2p.dial("ann", 3, ${timeout}).then((connection) => (data) => connection.write(data))`,
};

const ends = {
  "an exit": "process.exit()",
  SIGKILL: `process.kill(process.pid, "SIGKILL")`,
  "a blocking sleep": "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)",
};

function startProgram(/** @type {import("node:test").TestContext} */ t, /** @type {string} */ body) {
  const source = `const { Node, P2PNat } = require(${JSON.stringify(require.resolve("kith-p2p"))}); (async () => { ${body} })();`;
  return start(t, process.execPath, ["--require", require.resolve("./minute.js"), "-e", source]);
}

/** Starts a program that awaits each message and notes their number in a file. It ends after count of them, or when one has to wait long. */
async function startSender(t, { ann, bob }, sender, end, count, size) {
  const file = join(directory, "resolved");
  writeFileSync(file, "");
  const open = sender.includes("p2p")
    ? `const p2p = await P2PNat.startP2P(${JSON.stringify({ ...config("b", ann), drain_timeout: timeout })})`
    : `const node = await Node.attach(${JSON.stringify(bob.path)})`;
  const source = `${open};
      const send = ${sender};
      let resolved = 0, before = 0;
      const end = () => { require("node:fs").writeFileSync(${JSON.stringify(file)}, resolved + "\\n"); ${end}; };
      setInterval(() => (resolved > 1 && resolved === before ? end() : (before = resolved)), 300);
      for (; resolved < ${count}; resolved++) await send((${numbered})(resolved, ${size}));
      end();`;
  const program = startProgram(t, source);
  const resolved = () => readFileSync(file, "utf8");
  await until(() => resolved().endsWith("\n") || program.output.code !== undefined);
  assert.notEqual(resolved(), "", program.output.err);
  return Number(resolved());
}

for (const [name, sender] of Object.entries(senders)) {
  for (const [how, end] of Object.entries(ends)) {
    if (how === "SIGKILL" && name.includes("send")) continue; // test/contract has these
    const arrived = (seen, size) => (name.endsWith("write") ? seen.bytes / size : seen.messages);

    test(`${name}: all that has resolved arrives after ${how}`, async (t) => {
      const nodes = await pair(t);
      const resolved = await startSender(t, nodes, sender, end, 500, 300);
      await until(() => arrived(nodes.seen, 300) >= resolved);
    });

    if (name === "publish") continue; // a publisher waits for no subscriber
    test(`${name}: the same after ${how} beside a full receiver`, async (t) => {
      const nodes = await pair(t);
      nodes.seen.full = true;
      const resolved = await startSender(t, nodes, sender, end, Infinity, 7000);
      nodes.seen.full = false;
      await until(() => arrived(nodes.seen, 7000) >= resolved);
    });
  }
}

/** The same ways for a Node in this process. */
const calls = {
  send: (node, data) => node.send("ann", 1, data),
  "service.send": (node, data) => node.service("sink").send(data),
  sendAll: (node, data) => node.service("sink").sendAll(data),
  publish: (node, data) => node.publish("news", data),
  unreliable: (node, data) => node.send("ann", 4, data),
};

/** Starts bob's successor as a command, and returns a program that is attached to it. */
async function attachToCommand(t, ann) {
  writeFileSync(join(directory, "b.json"), JSON.stringify(config("b", ann)));
  const command = start(t, binaryPath(), ["up", "-c", "b.json", "-o", "json"]);
  await command.until(/"admin"/);
  const node = await Node.attach(JSON.parse(command.output.out.split("\n")[0]).admin);
  t.after(() => node.close().catch(() => {})); // it would wait for the command to return; the tests check its result
  await until(async () => (await node.service("sink").owners("")).length > 0);
  return { node, command };
}

for (const [name, send] of Object.entries(calls)) {
  test(`${name} resolves without an answer of the node, but one that is too large fails by itself`, async (t) => {
    const { ann } = await pair(t);
    await ann.serve(4, { name: "lossy", mode: "unreliable" }, () => {});
    const { node, command } = await attachToCommand(t, ann);
    await send(node, numbered(0));
    command.child.kill("SIGSTOP");
    for (let i = 1; i < 20; i++) await send(node, numbered(i));
    command.child.kill("SIGCONT");
    const limit = { publish: 1 << 20, unreliable: 2000 }[name] ?? 16 << 20;
    await assert.rejects(send(node, Buffer.alloc(limit + 1)), { code: "EMSGSIZE" });
    await send(node, numbered(20));
    await node.flush({ timeout });
    await node.close();
  });
}

for (const name of ["send", "publish"]) {
  test(`${name}: a loop waits when the socket of the node is full, and then continues in order`, async (t) => {
    const { ann, seen } = await pair(t);
    const { node, command } = await attachToCommand(t, ann);
    await calls[name](node, numbered(0, 4));
    const writes = watchWrites(t);
    command.child.kill("SIGSTOP");
    const count = 1500; // the credit has room for these, but the socket counts much more than their bytes
    let resolved = 1;
    let early = 0;
    const loop = async () => {
      for (; resolved < count; resolved++) {
        await calls[name](node, numbered(resolved, 4));
        if (writes.socket.writableLength > 0) early++;
      }
    };
    const ended = loop();
    await until(() => writes.socket?.writableLength > 0 || resolved === count);
    command.child.kill("SIGCONT");
    await ended;
    assert.equal(early, 0, "calls have resolved before the kernel had their bytes");
    await node.flush({ timeout });
    await until(() => seen.messages === count);
  });
}

/** Counts the writes to sockets until the end of a test, and keeps the latest socket. */
function watchWrites(/** @type {import("node:test").TestContext} */ t) {
  const writes = { count: 0, socket: undefined };
  Socket.prototype.write = function (...args) {
    if (this !== process.stdout && this !== process.stderr) Object.assign(writes, { count: writes.count + 1, socket: this });
    return Duplex.prototype.write.apply(this, args);
  };
  t.after(() => delete Socket.prototype.write);
  return writes;
}

for (const [name, send] of Object.entries(calls)) {
  test(`${name}: a loop writes each message in its call, but a burst shares its writes`, async (t) => {
    const { ann, bob } = await pair(t);
    await ann.serve(4, { name: "lossy", mode: "unreliable" }, () => {});
    const writes = watchWrites(t);
    let count = 0;
    // A turn may have ended before any burst, but not before all.
    for (let attempt = 0; attempt < 1000 && count === 0; attempt++) {
      await send(bob, numbered(0));
      const before = writes.count;
      const burst = Array.from({ length: 20 }, () => send(bob, numbered(0)));
      count = writes.count - before;
      await Promise.all(burst);
    }
    assert.equal(count, 1, "the writes during 20 calls");
  });
}

test("publications on many topics resolve without an answer, and keep their order", { timeout }, async (t) => {
  const { ann } = await pair(t);
  const { node, command } = await attachToCommand(t, ann);
  const messages = await node.subscribe("größe.*");
  const topics = Array.from({ length: 150 }, (_, i) => `größe.${i}`); // a socket holds about 270 small writes
  for (const topic of topics) await node.publish(topic, "1");
  command.child.kill("SIGSTOP");
  for (const topic of topics) await node.publish(topic, "2");
  command.child.kill("SIGCONT");
  await Promise.all(topics.flatMap((topic) => [node.publish(topic, "3"), node.publish(topic, "4")]));
  const received = new Map();
  for (let i = 0; i < 4 * topics.length; i++) {
    const { topic, data } = (await messages.next()).value;
    received.set(topic, (received.get(topic) ?? "") + data);
  }
  assert.deepEqual(new Set(received.values()), new Set(["1234"]));
  await node.close();
});

test("a bad or forbidden topic fails its own call beside topics with credit", async (t) => {
  const { ann } = await pair(t);
  const { node } = await attachToCommand(t, ann);
  await node.publish("secret", "");
  writeFileSync(join(directory, "b.json"), JSON.stringify({ ...config("b", ann), allow_topics: { secret: { publish: ["ann"] } } }));
  kith("--node", node.path, "reload");
  await node.publish("secret", "");
  await assert.rejects(node.flush({ timeout }), { code: "EUNCONFIRMED", unconfirmed: 1 });
  for (const [topic, code] of Object.entries({ secret: "ENOTALLOWED", "": "EINVAL", "a*": "EINVAL", ["a".repeat(256)]: "EINVAL" })) {
    await node.publish("other", "");
    await assert.rejects(node.publish(topic, ""), { code });
  }
  await node.close();
});

test("each send to a port of another mode, or to none, fails", async (t) => {
  const { bob } = await pair(t);
  await bob.request("ann", 2, "", { timeout });
  for (let i = 0; i < 3; i++) {
    await assert.rejects(bob.send("ann", 2, ""), { code: "EMODE" });
    await assert.rejects(bob.service("absent").send(""), { code: "ENOPORT" });
    await assert.rejects(bob.service("absent").sendAll(""), { code: "ENOPORT" });
  }
});

test("a request follows the sends that have resolved", async (t) => {
  const { bob } = await pair(t);
  let sent = 0;
  for (const send of [calls.send, calls["service.send"], calls.sendAll]) {
    for (let round = 0; round < 20; round++) {
      for (let i = 0; i < 100; i++) await send(bob, numbered(sent++));
      assert.equal(Number(await bob.request("ann", 2, "", { timeout })), sent, String(send));
    }
  }
});

/**
 * Runs a program that gets credit, and blocks during change, so that it misses the withdrawal. It then sends three messages
 * and makes a further call. Resolves to how many of the three have resolved, and to the error of that call.
 */
async function sendAfter(t, bob, sender, change, call) {
  const file = join(directory, "changed");
  rmSync(file, { force: true });
  const { until, exited, output } = startProgram(
    t,
    `const node = await Node.attach(${JSON.stringify(bob.path)}), send = ${sender}, fs = require("node:fs");
    await send("first");
    await node.flush({ timeout: ${timeout} });
    fs.writeSync(2, "blocked");
    while (!fs.existsSync(${JSON.stringify(file)})) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
    const resolved = (await Promise.allSettled([send("1"), send("2"), send("3")])).filter((r) => r.status === "fulfilled").length;
    const { code, unconfirmed, message } = await (async () => { ${call} })().then(() => ({}), (e) => e);
    console.log(JSON.stringify({ resolved, code, unconfirmed, message }));
    await node.close();`,
  );
  await until(/blocked/);
  await change();
  writeFileSync(file, "");
  await exited;
  return JSON.parse(output.out);
}

for (const name of ["send", "service.send", "sendAll"]) {
  for (const [next, call] of Object.entries({
    "the next call": "await node.set('k'); await send('4');",
    flush: "await node.flush();",
    close: "await node.close();",
  })) {
    test(`${name}: a later refusal fails ${next}`, async (t) => {
      const { bob, sink } = await pair(t);
      const closePort = async () => {
        await sink.close();
        await until(async () => (await bob.service("sink").owners("")).length === 0);
      };
      const { message, ...result } = await sendAfter(t, bob, senders[name], closePort, call);
      assert.deepEqual(result, { resolved: 3, code: "EUNCONFIRMED", unconfirmed: 3 }, message);
    });
  }
}

for (const next of ["flush", "close"]) {
  test(`publish: a later refusal fails ${next}, also after a dial`, async (t) => {
    const { ann } = await pair(t);
    const { node } = await attachToCommand(t, ann);
    t.after(() => node.close());
    const forbid = async () => {
      writeFileSync(join(directory, "b.json"), JSON.stringify({ ...config("b", ann), allow_topics: { news: { publish: ["ann"] } } }));
      kith("--node", node.path, "reload");
      await until(() => node.publish("news", Buffer.alloc(100_000)).then(() => false, Boolean));
    };
    const call = `await node.dial("ann", 9, { timeout: 1000 }).catch(() => {}); await node.${next}();`;
    const { resolved, code, message } = await sendAfter(t, node, senders.publish, forbid, call);
    assert.deepEqual([resolved, code], [3, "EUNCONFIRMED"], message);
  });
}

for (const name of ["send", "publish"]) {
  test(`${name}: what resolves after the node's last read fails close`, async (t) => {
    const { ann, bob } = await pair(t);
    const stop = async () => {
      bob.close().catch((e) => assert.equal(e.code, "EUNCONFIRMED")); // if the node has still read the posts
      await until(() => ann.members().some(({ name, state }) => name === "bob" && state === "left"));
      await setTimeout(200); // the node waits a second for the program to disconnect
    };
    const { resolved, code } = await sendAfter(t, bob, senders[name], stop, "await node.ended; await node.close();");
    if (resolved > 0) assert.equal(code, "EUNCONFIRMED");
  });
}

test("the timeout of sendAll includes the wait behind earlier messages", async (t) => {
  const { bob, seen } = await pair(t);
  seen.full = true;
  const sink = bob.service("sink");
  const all = await Promise.allSettled(Array.from({ length: 3000 }, (_, i) => sink.sendAll(numbered(i, 7000), { timeout: 1000 })));
  seen.full = false;
  assert.equal(all.at(-1).reason.code, "ETIMEDOUT");
});

test("a loop of awaited sends lets timers run", async (t) => {
  const { bob } = await pair(t);
  await bob.send("ann", 1, numbered(0));
  const timer = { fired: false };
  setTimeout(1).then(() => (timer.fired = true));
  for (let i = 1; i < 20; i++) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2);
    await bob.send("ann", 1, numbered(i));
  }
  assert.ok(timer.fired);
});
