// Programs that reuse buffers, drop clients or ignore failures get no wrong results.
const assert = require("node:assert/strict");
const { EventEmitter, once } = require("node:events");
const { after, before, test } = require("node:test");
const { Node, P2PNat } = require("kith-p2p");
const { config } = require("./cluster.js");

const patience = 600_000;
const text = (bytes) => new TextDecoder().decode(bytes);

let a;
let b;
before(async () => {
  a = await P2PNat.startP2P(config("a"));
  b = await P2PNat.startP2P(config("b", a.members()[0]));
});
after(() => Promise.all([a?.close(), b?.close()]));

const reused = new Uint8Array(8).subarray(2, 6);

/** @param {Uint8Array} msg */
function fill(msg) {
  reused.set(msg);
  return reused;
}

/** @param {number} port */
async function checkEcho(port) {
  const client = await b.connect("a", port, patience);
  const sent = Array.from({ length: 400 }, (_, i) => String(1000 + i));
  assert.deepEqual((await Promise.all(sent.map((data) => client.request(0, data, patience)))).map(text), sent);
}

for (const [name, handler] of Object.entries({
  "a function": fill,
  "an async function": async (msg) => fill(msg),
  "nested async functions": async (msg) => (async () => fill(msg))(),
})) {
  test(`the result of ${name} is copied before the next request`, async (t) => {
    await checkEcho(await a.start_port(0, "echo", 2, handler));
    const node = await Node.attach("a");
    t.after(() => node.close());
    await checkEcho((await node.serve(0, { name: "echo" }, (m) => handler(m.data))).port);
  });
}

test("reply copies at once, and a later error is only printed", async (t) => {
  const printed = t.mock.method(console, "error", () => {});
  const port = await a.start_port(0, "echo", 2, async (msg, reply) => {
    reply.reply(fill(msg));
    reused.fill(0);
    if (text(msg) === "1000") throw new Error("too late");
  });
  await checkEcho(port);
  assert.match(printed.mock.calls[0].arguments[0], /too late/);
});

test("a handler that has returned can reply in its microtasks", async () => {
  const later = (msg, reply) => queueMicrotask(() => queueMicrotask(() => reply.reply(msg)));
  await checkEcho(await a.start_port(0, "echo", 2, later));
});

for (const mode of [1, 2]) {
  test(`any number of clients of mode ${mode} can be open, and closing one affects no other`, async () => {
    const events = new EventEmitter();
    const complete = once(events, "complete");
    let count = 0;
    const port = await a.start_port(0, "count", mode, () => {
      count++;
      if (count === 1100) events.emit("complete");
      return "";
    });
    const connect = () => b.connect("a", port, patience);
    const call = (client) => (mode === 1 ? client.send("") : client.request(0, "", patience));
    const clients = await Promise.all(Array.from({ length: 1100 }, connect));
    for (let i = 0; i < 1100; i++) clients.push(await connect());
    const closed = clients.splice(0, 1100);
    for (const client of [...closed, ...closed]) client.close();
    await assert.rejects(call(closed[0]), { code: "ERR_CLOSED" });
    for (const client of clients) await call(client);
    await complete;
    for (const client of clients) client.close();
    await call(await connect());
  });
}

test("connect sees the current port while an earlier client is open", async () => {
  await a.start_port(1, "first", 2, () => "1");
  const first = await b.connect("a", 1, patience);
  await a.stop_port(1);
  await Promise.all(Array.from({ length: 50 }, () => assert.rejects(b.connect("a", 1, patience), { code: "ERR_NO_PORT" })));
  await a.start_port(1, "second", 2, () => "2");
  const second = await b.connect("a", 1, patience);
  assert.deepEqual([first.name, second.name, text(await second.request(0, "", patience))], ["first", "second", "2"]);
});

/** Resolves to the data of a connection, or to the code of its error. @param {AsyncIterable<Uint8Array>} connection */
async function readAll(connection) {
  let all = "";
  try {
    for await (const chunk of connection) all += text(chunk);
    return all;
  } catch (e) {
    return e.code;
  }
}

const tooMuch = new Uint8Array(129 << 20);

for (const [name, want, write] of [
  ["an ignored write before end", "ECONNRESET", (c) => [c.write(tooMuch), c.end("!")]],
  ["an ignored write before close", "ECONNRESET", (c) => [c.write(7), c.close()]],
  ["an ignored write before the handler returns", "ECONNRESET", (c) => [c.write(7)]],
  ["an ignored end", "ECONNRESET", (c) => [c.end(7)]],
  ["a write that is repeated", "again", (c) => c.write(tooMuch).catch(() => c.write("again"))],
  ["an end that is repeated", "again", (c) => c.end(7).catch(() => c.end("again"))],
  ["a write after the end", "all", (c) => [c.end("all"), c.write("more")]],
]) {
  test(`after the rejection of ${name}, the peer reads ${want}`, async (t) => {
    t.mock.method(console, "error", () => {});
    const port = await a.listen(0, "download", async (c) => {
      await readAll(c);
      await write(c);
    });
    const connection = await b.dial("a", port, patience);
    await connection.end();
    assert.equal(await readAll(connection), want);
    assert.equal(await readAll(connection), want === "ECONNRESET" ? want : "");
  });
}
