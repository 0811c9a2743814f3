// One-way messages are handled in order, or a stop or the sender fails.
const assert = require("node:assert/strict");
const { execFileSync, spawnSync } = require("node:child_process");
const { readFileSync, writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { test } = require("node:test");
const { setTimeout } = require("node:timers/promises");
const { binaryPath, Node, openPid, P2PNat } = require("kith-p2p");
const { config, directory, kith, start } = require("./cluster.js");

/** More than the node passes on at once. */
const many = 1500;
const numbers = (length = many) => Array.from({ length }, (_, i) => i);

/** Returns a promise, and the function that resolves it. */
function gate() {
  let open = () => {};
  const opened = new Promise((resolve) => (open = () => resolve(undefined)));
  return { opened, open };
}

async function until(/** @type {() => boolean} */ done) {
  while (!done()) await setTimeout(5);
}

/** Starts ann, and bob with the API of P2PNat, which can have several clients for one port. */
async function pair(/** @type {import("node:test").TestContext} */ t) {
  const ann = await Node.start(config("ann"));
  t.after(() => ann.close());
  const bob = await P2PNat.startP2P(config("bob", ann));
  t.after(() => bob.close());
  const send = async (/** @type {unknown[]} */ all) => {
    const client = await bob.connect("ann", 1, 600_000);
    await Promise.all(all.map((n) => client.send(String(n))));
    await bob.flush({ timeout: 600_000 });
  };
  return { ann, bob, send };
}

test("an async handler gets one message of each client at a time, and a stuck client blocks no other", async (t) => {
  const { ann, send } = await pair(t);
  const { opened, open } = gate();
  /** @type {number[]} */
  const stored = [];
  await ann.serve(1, { name: "store", mode: "send" }, async ({ data, index }) => {
    const n = Number(String(data)) + index;
    if (n < 0) await opened;
    else if (n % 100 === 0) await setTimeout(5);
    stored.push(n);
  });
  for (let i = 0; i < 3; i++) await send([-1, ...numbers()]);
  await send(numbers());
  await until(() => stored.length === many).finally(open);
  assert.deepEqual(stored.slice(0, many), numbers());
  await until(() => stored.length === 4 * many + 3);
});

test("a request follows async handlers that await nothing, and overtakes those that have suspended", async (t) => {
  const { ann, bob } = await pair(t);
  const { opened, open } = gate();
  let handled = 0;
  await ann.serve(1, { name: "store", mode: "send" }, async ({ data }) => {
    if (String(data) === "wait") await opened;
    handled++;
  });
  await ann.serve(2, { name: "count" }, () => String(handled));
  const [store, count] = [await bob.connect("ann", 1, 600_000), await bob.connect("ann", 2, 600_000)];
  for (const data of ["go", "wait"]) {
    await Promise.all(numbers(500).map(() => store.send(data)));
    await bob.flush();
    assert.equal(Buffer.from(await count.request(0, "", 3_600_000)).toString(), "500");
  }
  open();
});

test("a client stays with one of the programs that share a port, and keeps its order when that one stops", async (t) => {
  const { ann, bob } = await pair(t);
  /** @type {[worker: number, n: number][]} */
  const handled = [];
  const workers = [await Node.attach(ann.path), await Node.attach(ann.path)];
  for (const [i, worker] of workers.entries()) {
    t.after(() => worker.close());
    await worker.serve(1, { name: "store", mode: "send", share: "app" }, async ({ data }) => {
      await setTimeout(1);
      handled.push([i, Number(String(data))]);
    });
  }
  const client = await bob.connect("ann", 1, 600_000);
  const send = (/** @type {number} */ from) => Promise.all(numbers(50).map((n) => client.send(String(from + n))));
  await send(0);
  await until(() => handled.length === 50);
  const [[first]] = handled;
  assert.ok(handled.every(([worker]) => worker === first));
  await Promise.all([send(50), workers[first].close()]);
  await send(100);
  await until(() => handled.length === 150);
  assert.deepEqual(
    handled.map(([, n]) => n),
    numbers(150),
  );
});

const stopper = `
const { appendFileSync, existsSync } = require("node:fs");
const { setTimeout } = require("node:timers/promises");
exports.handle = async ({ p2p, service }, data) => {
  const n = Buffer.from(data).toString(), file = service.name === "inline" ? __filename + ".inline" : __filename + ".thread";
  if (n === "0") {
    while (!existsSync(file)) await setTimeout(5);
    appendFileSync(file, (await p2p.stop_port(1)) + " ");
    appendFileSync(file, (await p2p.connect("self", 1, 100).then(() => "open", () => "closed")) + " ");
  }
  if (n % 100 === 0) await setTimeout(20);
  appendFileSync(file, n + " ");
};`;

for (const where of ["inline", "thread"]) {
  test(`stop_port resolves in its own handler, and close waits for the accepted messages: ${where}`, async (t) => {
    const file = join(directory, "stopper.js");
    writeFileSync(file, stopper);
    const ann = await P2PNat.startP2P(config("ann"));
    t.after(() => ann.close());
    await ann.start_port(1, where, 1, where === "thread" ? openPid(1, file, "handle") : (data, reply) => require(file).handle(reply, data));
    const bob = await Node.start(config("bob", ann.members()[0]));
    t.after(() => bob.close());
    await Promise.all(numbers().map((n) => bob.send("ann", 1, String(n), { timeout: 600_000 })));
    await bob.flush();
    writeFileSync(`${file}.${where}`, "");
    const handled = () => readFileSync(`${file}.${where}`, "utf8");
    await until(() => handled().includes(" 0 "));
    await ann.close();
    assert.equal(handled(), `true closed ${numbers().join(" ")} `);
  });
}

for (const how of ["started", "attached"]) {
  test(`close fails if a handler does not finish: ${how}`, async (t) => {
    const { ann, send } = await pair(t);
    const program = how === "started" ? ann : await Node.attach(ann.path);
    await program.serve(1, { name: "stuck", mode: "send" }, () => new Promise(() => {}));
    await send(numbers());
    await assert.rejects(program.close(), { code: "ETIMEDOUT", message: /at least 1500 calls or messages/ });
  });
}

/** Starts a node with a port of the mode send in another process, and returns it when a program at bob is connected. */
async function frozenReceiver(/** @type {import("node:test").TestContext} */ t, subscribes = false) {
  const bob = await Node.start(config("bob"));
  t.after(() => bob.close());
  writeFileSync(join(directory, "ann.json"), JSON.stringify(config("ann", bob)));
  const run = async () => {
    const receiver = start(t, binaryPath(), ["up", "-c", "ann.json", "-o", "json"]);
    await receiver.until(/"admin"/);
    const ann = await Node.attach(JSON.parse(receiver.output.out.split("\n")[0]).admin);
    void receiver.exited.then(() => ann.close());
    await ann.serve(1, { name: "store", mode: "send" }, () => {});
    if (!subscribes) return receiver;
    const news = (await ann.subscribe("news")).next().then(() => true);
    do await bob.publish("news", "");
    while (!(await Promise.race([news, setTimeout(50, false)])));
    await bob.flush({ timeout: 600_000 });
    return receiver;
  };
  const receiver = await run();
  const program = await Node.attach(bob.path);
  await program.send("ann", 1, "", { timeout: 600_000 });
  await until(() => program.members().some(({ ports }) => ports.some(({ name }) => name === "store")));
  await program.service("store").send("");
  await program.flush();
  receiver.child.kill("SIGSTOP");
  await until(() => execFileSync("ps", ["-o", "state=", "-p", String(receiver.child.pid)], { encoding: "utf8" }).startsWith("T"));
  const restart = async () => {
    receiver.child.kill("SIGKILL");
    await receiver.exited;
    await run();
  };
  return { bob, program, restart };
}

const lost = { code: "EUNCONFIRMED", unconfirmed: 3 };

test("close of a started node fails if a publication is unconfirmed", async (t) => {
  const { bob } = await frozenReceiver(t, true);
  await bob.publish("news", "last");
  await assert.rejects(bob.close(), { code: "EUNCONFIRMED" });
});

test("a loss at a service is reported to its sender, and to no other program", async (t) => {
  const { bob, program, restart } = await frozenReceiver(t);
  for (const n of numbers(3)) await program.service("store").send(String(n));
  await restart();
  const other = await Node.attach(bob.path);
  const sent = (/** @type {Promise<unknown>} */ sending) =>
    sending.then(
      () => true,
      (e) => assert.equal(e.unconfirmed, undefined, e.message),
    );
  while (!(await sent(other.service("store").send("")))) await setTimeout(50);
  await other.service("store").sendAll("");
  await other.close();
  assert.equal(spawnSync(binaryPath(), ["--node", bob.path, "send", "@store", ""], { encoding: "utf8" }).stderr, "");
  await assert.rejects(program.close(), lost);
});

const killNode = (/** @type {Node} */ node) => process.kill(JSON.parse(kith("--node", node.path, "status", "-o", "json")).pid, "SIGKILL");

test("close fails once if its node was killed with messages that no flush has confirmed", async (t) => {
  const ann = await Node.start(config("ann"));
  t.after(() => ann.close());
  await ann.serve(1, { name: "store", mode: "send" }, () => {});
  await ann.serve(2, { name: "position", mode: "unreliable" }, () => {});
  ann.on("close", () => {});
  const [flushed, publisher] = [await Node.attach(ann.path), await Node.attach(ann.path)];
  await Promise.all([flushed.send("ann", 1, ""), flushed.publish("news", "")]);
  await flushed.flush();
  await Promise.all([flushed.send("ann", 2, ""), publisher.publish("news", ""), ...numbers(3).map(() => ann.send("ann", 1, ""))]);
  killNode(ann);
  await ann.ended;
  await flushed.close();
  await assert.rejects(publisher.close(), { code: "EUNCONFIRMED" });
  await assert.rejects(ann.close(), lost);
});

test("after an orderly stop of their node, close fails only in the program whose messages are unconfirmed", async (t) => {
  const { bob, program } = await frozenReceiver(t);
  await bob.serve(1, { name: "own", mode: "send" }, () => {});
  const other = await Node.attach(bob.path);
  await Promise.all([other.send("bob", 1, ""), other.publish("news", ""), ...numbers(3).map(() => program.send("ann", 1, ""))]);
  await assert.rejects(bob.close(), { code: "EUNCONFIRMED" });
  await other.close();
  await assert.rejects(program.close(), lost);
});

test("a program that ends by itself after its node was killed reports its unconfirmed messages", async (t) => {
  const source = `require(${JSON.stringify(require.resolve("kith-p2p"))}).Node.start(${JSON.stringify(config("a"))}).then(async (node) => {
    await node.publish("news", "");
    console.log(node.path);
  })`;
  const { exited, output } = start(t, process.execPath, ["-e", source]);
  while (!output.out.endsWith("\n")) await setTimeout(5);
  killNode(/** @type {Node} */ ({ path: output.out.trim() }));
  assert.equal(await exited, 1);
  assert.match(output.err, /Not sent: .*1 publications are unconfirmed/);
});

test("a send reports them once", async (t) => {
  const { program, restart } = await frozenReceiver(t);
  for (const n of numbers(3)) await program.send("ann", 1, String(n));
  await restart();
  let failure;
  while (failure?.unconfirmed === undefined) failure = await program.send("ann", 1, "").then(() => setTimeout(50), Object);
  assert.ok(failure.code === "EUNCONFIRMED" && failure.unconfirmed >= 3 && !failure.notRun, failure);
  await program.close();
});

for (const [end, code] of [
  ["", 1],
  ["process.exit(0)", 0],
]) {
  test(`after a line Not sent, a program that ends with "${end}" exits with ${code}`, async (t) => {
    const source = `require(${JSON.stringify(require.resolve("kith-p2p"))}).P2PNat.startP2P(${JSON.stringify(config("ann"))}).then(async (p2p) => {
      p2p.service("absent").send(Symbol());
      await p2p.close();
      ${end}
    })`;
    const { exited, output } = start(t, process.execPath, ["-e", source]);
    assert.equal(await exited, code);
    assert.match(output.err, /Not sent: /);
  });
}

test("a handler that blocks its client is reported after 30 s", async (t) => {
  const source = `require(${JSON.stringify(require.resolve("kith-p2p"))}).Node.start(${JSON.stringify(config("a"))}).then(async (node) => {
    await node.serve(1, { name: "stuck", mode: "send" }, () => new Promise(() => {}));
    await node.send("self", 1, "");
  })`;
  await start(t, process.execPath, ["-e", source]).until(/port 1 "stuck": a handler has not finished after 30 s/);
});
