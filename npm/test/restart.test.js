// The rules for a restart of the node that test/contract cannot check for all languages.
const assert = require("node:assert/strict");
const { once } = require("node:events");
const { join } = require("node:path");
const { duplexPair } = require("node:stream");
const { test } = require("node:test");
const { setTimeout } = require("node:timers/promises");
const timers = require("node:timers");

// A refused call waits for the end of its node without the limit of 3 s, which a slow machine could exceed.
const { setTimeout: setTimer } = timers;
timers.setTimeout = (callback, delay, ...rest) => setTimer(callback, delay === 3000 ? 2 ** 31 - 1 : delay, ...rest);

const { Node } = require("kith-p2p");
const { Type } = require("../lib/frames.js");
const { Session } = require("../lib/session.js");
const { fileAt, findSuccessor } = require("../lib/successor.js");
const { statusAt } = require("../lib/locate.js");
const { config, directory, start, up } = require("./cluster.js");

async function attach(t, which) {
  const node = await Node.attach(which);
  t.after(() => node.close().catch(() => {})); // some tests lose messages
  return node;
}

/** Kills a node, and resolves when the program has noticed that. */
async function crash(running, program) {
  running.child.kill("SIGKILL");
  await running.exited;
  while (!/has not returned/.test(await program.reachable({ timeout: 1 }).catch(String))) await setTimeout(1);
}

const socket = join(directory, "node.sock");

test("the answer of a handler from before a restart reaches no later call", async (t) => {
  const first = await up(t, config("a"), socket);
  const node = await attach(t, socket);
  const calls = [0, 1].map(() => ({ began: Promise.withResolvers(), reply: Promise.withResolvers() }));
  await node.serve(1, { name: "slow" }, ({ index }) => {
    calls[index].began.resolve();
    return calls[index].reply.promise;
  });
  const failed = assert.rejects(node.request("self", 1, "", { index: 0 }), { code: "ECLOSED", notRun: false });
  await calls[0].began.promise;
  await crash(first, node);
  await failed;
  await up(t, config("a"), socket);
  const reply = node.request("self", 1, "", { index: 1, timeout: 60_000 });
  await calls[1].began.promise;
  calls[0].reply.resolve("old");
  await node.service("slow").owners("");
  calls[1].reply.resolve("new");
  assert.equal(String(await reply), "new");
});

test("each kind of call waits for the node, and keeps its data", async (t) => {
  const first = await up(t, config("a"), socket);
  const node = await attach(t, socket);
  const { id } = node;
  const echo = await node.serve(0, { name: "echo" }, ({ data }) => data);
  const { port } = echo;
  const closed = await node.serve(2, { name: "closed", mode: "send" }, () => {});
  await node.serve(3, { name: "stream", mode: "stream" }, (connection) => connection.end("kept"));
  await node.set("deleted", "x");
  await node.set("deleted");
  await crash(first, node);
  await closed.close();

  const options = { timeout: 60_000 };
  const service = node.service("echo");
  const data = Buffer.from("kept");
  const replies = Promise.all([
    node.request("self", port, data, options),
    service.requestKey("key", data, options),
    service.requestTo("a", data, options),
    Array.fromAsync(service.requestAll(data, options)).then(([reply]) => reply.data),
    node.dial("self", 3, options).then(async (connection) => Buffer.concat(await connection.end().toArray())),
  ]);
  data.fill(0);
  const others = Promise.all([service.owners("key"), node.subscribe("news"), node.serve(4, { name: "new" }, () => "")]);
  const abort = new AbortController();
  const aborted = assert.rejects(service.request("", { signal: abort.signal }), { name: "AbortError" });
  abort.abort();
  await aborted;
  await assert.rejects(node.send("self", 2, "", { timeout: 1 }), { code: "ETIMEDOUT", notRun: true });
  await assert.rejects(node.flush({ timeout: 1 }), { code: "EUNCONFIRMED" });

  await up(t, config("a"), socket);
  assert.deepEqual((await replies).map(String), Array(5).fill("kept"));
  await others;
  const self = await node.self();
  assert.deepEqual(self.ports.map(({ name }) => name).sort(), ["echo", "new", "stream"]);
  assert.deepEqual([echo.port, self.meta ?? {}], [port, {}]);
  assert.notEqual(node.id, id);
});

test("each kind of request that a stopping node has refused keeps its data for the next one", async (t) => {
  const other = await Node.start(config("b"));
  t.after(() => other.close());
  const settings = { ...config("a", other), drain_timeout: 600_000 };
  const first = await up(t, settings, socket);
  const node = await attach(t, socket);
  const options = { timeout: 60_000 };
  let refusals = 0;
  let refuses = true;
  const handled = [];
  await other.serve(1, { name: "echo" }, ({ data }) => {
    if (refuses) {
      refusals++;
      throw Object.assign(new Error("not now"), { code: "ESHUTDOWN" });
    }
    handled.push(data);
    return data;
  });
  await assert.rejects(node.request("b", 1, "", options), { code: "ESHUTDOWN", notRun: true }); // the node is ready
  const service = node.service("echo");
  while ((await service.owners("")).length === 0) await setTimeout(1);
  const holding = Promise.withResolvers();
  await node.serve(2, { name: "hold" }, () => new Promise(holding.resolve));
  other.request("a", 2, "", options).catch(() => {}); // the node is killed
  await holding.promise;
  first.child.kill("SIGTERM");
  while (!(await statusAt(socket)).not_ready?.length) await setTimeout(1);

  refusals = 0;
  const data = Buffer.from("kept");
  const abort = new AbortController();
  const aborted = assert.rejects(service.request("", { signal: abort.signal }), { name: "AbortError" });
  const replies = Promise.all([node.request("b", 1, data, options), service.requestTo("b", data, options)]);
  data.fill(0);
  while (refusals < 3) await setTimeout(1);
  await assert.rejects(node.request("b", 1, "", { timeout: 200 }), { code: /ESHUTDOWN|ETIMEDOUT/ }); // it follows their refusals
  abort.abort();
  await aborted;
  first.child.kill("SIGKILL");
  await first.exited;
  refuses = false;
  await up(t, settings, socket);
  assert.deepEqual([...(await replies), ...handled].map(String), Array(4).fill("kept"));
});

test("only a list of abandoned operations shows what has not run", async () => {
  for (const [report, notRun] of [
    ['{"abandoned":[1]}', [false, true]],
    ['{"abandoned":[]}', [true, true]],
    ["{}", [false, false]],
  ]) {
    const [socket] = duplexPair();
    socket.destroySoon = () => {};
    const session = new Session();
    session.connect("", { socket, head: Buffer.alloc(0) });
    const calls = [1, 2].map(() => session.do({ do: "confirm" }).catch((e) => e.notRun));
    socket.emit("data", Buffer.from([0, 0, 0, 5 + report.length, Type.event, 0, 0, 0, 0, ...Buffer.from(report)]));
    socket.destroy();
    assert.deepEqual(await Promise.all(calls), notRun);
  }
});

test("only so many calls wait", async (t) => {
  const first = await up(t, config("a"), socket);
  const node = await attach(t, socket);
  await crash(first, node);
  const calls = Array.from({ length: 10 }, () => node.request("self", 1, Buffer.alloc(8 << 20), { timeout: 60_000 }).catch((e) => e.code));
  await node.close();
  assert.deepEqual(await Promise.all(calls), [...Array(9).fill("ECLOSED"), "EBUSY"]);
});

test("a port whose chosen number is taken gets another one", async (t) => {
  const first = await up(t, config("a"), socket);
  const node = await attach(t, socket);
  const served = await node.serve(0, { name: "free" }, () => "here");
  const { port } = served;
  await crash(first, node);
  await up(t, { ...config("a"), serve: [{ port, name: "rival", command: ["cat"] }] }, socket);
  assert.equal(String(await node.service("free").request("", { timeout: 60_000 })), "here");
  assert.notEqual(served.port, port);
});

test("a subscriber gets its unread messages, a gap, and more than a window of new ones", async (t) => {
  const first = await up(t, config("a"), socket);
  const node = await attach(t, socket);
  const seen = [];
  const messages = await node.subscribe("news", { onGap: (gap) => seen.push(gap) });
  const probe = await node.subscribe("news");
  const data = Buffer.alloc(300 << 10);
  for (let i = 0; i < 2; i++) await node.publish("news", data).then(() => probe.next());
  await node.flush();
  await crash(first, node);
  await up(t, config("a"), socket);
  await assert.rejects(probe.next(), { code: "EGAP" });
  for (let i = 0; i < 8; i++) {
    await node.publish("news", data);
    seen.push((await messages.next()).value.seq);
  }
  assert.deepEqual(seen, [1, 2, { topic: "news", from: "", publisher: "", count: 0, reason: "unreachable" }, 1, 2, 3, 4, 5, 6]);
});

test("a member that has gone meanwhile leaves", async (t) => {
  const first = await up(t, config("a"), socket);
  const node = await attach(t, socket);
  const joined = once(node, "member");
  const other = await up(t, config("b", node), join(directory, "other.sock"));
  await joined;
  await crash(first, node);
  other.child.kill("SIGKILL");
  const left = once(node, "leave");
  await up(t, config("a"), socket);
  assert.equal((await left)[0].name, "b");
});

test("a program follows a process key to the next socket, but not to a replica", async (t) => {
  const settings = { ...config("ann"), process_keys: "use" };
  const first = await up(t, settings);
  const node = await attach(t, "ann");
  await up(t, settings);
  await crash(first, node);
  await assert.rejects(node.request("self", 1, "", { timeout: 1000 }), /has not returned/);
  const { status } = await up(t, settings);
  await node.set("is", "back");
  assert.deepEqual([node.path, node.id], [status.admin, `${status.id}/${status.generation}`]);
});

for (const path of [socket, join(directory, "node.token")]) {
  test(`in an open network, a successor at ${path.split(".").pop()} has a new file of the same user, and the same key`, async (t) => {
    const open = (key) => ({ open: { key_file: join(directory, key), listen: "127.0.0.1:0" } });
    let running = await up(t, open("one.key"), path);
    const old = { file: await fileAt(path), status: await statusAt(path) };
    const search = async (node) => {
      let why = "nothing";
      return (await findSuccessor(node, (reason) => (why = reason))) ? "found" : why;
    };
    const restart = async (key) => {
      running.child.kill("SIGKILL");
      await running.exited;
      running = await up(t, open(key), path);
    };
    assert.equal(await search(old), "nothing");
    await restart("two.key");
    assert.equal(await search(old), `${path} belongs to another node`);
    await restart("one.key");
    assert.equal(await search(old), "found");
    assert.equal(await search({ ...old, file: { ...old.file, owner: "-1 -1" } }), `${path} belongs to another user`);
  });
}

test("a program that serves a port says why its node has not returned, and exits with 1", async (t) => {
  const first = await up(t, config("a"), socket);
  const source = `require(${JSON.stringify(require.resolve("kith-p2p"))}).Node.attach(${JSON.stringify(socket)})
    .then((node) => node.serve(1, { name: "x" }, () => "")).then(() => console.log("ready"))`;
  const program = start(t, process.execPath, ["--require", require.resolve("./minute.js"), "-e", source]);
  await program.until(/^ready$/m);
  first.child.kill("SIGTERM");
  assert.equal(await program.exited, 1);
  assert.match(program.output.err, /at the node a are closed: .*, and has not returned within a minute/);
});
