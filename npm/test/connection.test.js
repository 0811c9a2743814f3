const assert = require("node:assert/strict");
const { randomBytes } = require("node:crypto");
const { once } = require("node:events");
const { connect, createServer } = require("node:net");
const { buffer, text } = require("node:stream/consumers");
const { finished, pipeline } = require("node:stream/promises");
const { Readable } = require("node:stream");
const { after, before, test } = require("node:test");
const { setTimeout } = require("node:timers/promises");
const { Connection, Node } = require("kith-p2p");
const { config } = require("./cluster.js");

let a;
let b;
before(async () => {
  a = await Node.start(config("a"));
  b = await Node.start(config("b", a));
});
after(() => Promise.all([a?.close(), b?.close()]));

/** Serves connections at port 7 of a until the end of a test. */
async function listen(t, handler) {
  const port = await a.serve(7, { name: "stream", mode: "stream" }, handler);
  t.after(() => port.close());
}

test("a connection carries any amount of data in both directions", async (t) => {
  await listen(t, (c) => pipeline(c, c));
  const data = randomBytes(5_000_000);
  const connection = await b.dial("a", 7);
  const [echo] = await Promise.all([buffer(connection), pipeline(Readable.from([data]), connection, { end: true })]);
  assert.ok(echo.equals(data));
});

for (const first of ["dialler", "handler"]) {
  test(`finished confirms an upload without a reply, if the ${first} ends first`, async (t) => {
    const received = Promise.withResolvers();
    await listen(t, async (c) => {
      if (first === "handler") c.end();
      received.resolve(await text(c));
    });
    const connection = await b.dial("a", 7);
    if (first === "handler") await once(connection, "readable");
    await finished(connection.end("hello"));
    assert.equal(await received.promise, "hello");
  });
}

test("a program that looks at its upload only later still gets the end or the failure", async (t) => {
  await listen(t, async (c) => {
    if ((await text(c)) === "bad") throw new Error("refused");
  });
  const [good, awaited, bad] = await Promise.all(["good", "good", "bad"].map(async (data) => (await b.dial("a", 7)).end(data)));
  await setTimeout(500); // an event in this time would find no listener
  assert.deepEqual([good.readableEnded, bad.destroyed], [false, false]);
  await Promise.all([once(good.resume(), "end"), finished(awaited), assert.rejects(finished(bad), { code: "ECONNRESET" })]);
});

test("finished fails if the handler has refused an upload", async (t) => {
  await listen(t, async (c) => {
    throw new Error(`no room for ${await text(c)}`);
  });
  await assert.rejects(finished((await b.dial("a", 7)).end("hello")), { code: "ECONNRESET" });
});

test("the handler knows the other side, and each direction ends by itself", async (t) => {
  await listen(t, async (c) => {
    c.write(`${c.peerName} ${c.peer === b.id} ${c.port} `);
    c.end(await text(c));
  });
  const connection = await b.dial("a", 7);
  assert.deepEqual([connection.peer, connection.peerName, connection.port], [a.id, "a", 7]);
  connection.end("hello");
  assert.equal(await text(connection), "b true 7 hello");
});

test("a dial with an aborted signal fails", async () => {
  await assert.rejects(b.dial("a", 7, { signal: AbortSignal.abort() }), { name: "AbortError" });
});

test("a write fails if its local socket is destroyed meanwhile", async (t) => {
  const server = createServer({ pauseOnConnect: true }, (far) => t.after(() => far.destroy())).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const socket = connect(server.address().port, "127.0.0.1");
  await Promise.all([once(socket, "connect"), once(server, "connection")]);
  const connection = new Connection({ socket, head: Buffer.alloc(0), headers: {} }).on("error", () => {});
  const written = new Promise((resolve) => connection.write(Buffer.alloc(64 << 20), resolve));
  socket.destroy(); // as Node.js does after a failed read
  assert.equal((await written)?.code, "ECONNRESET");
});

test("a reply that precedes a reset is delivered", async (t) => {
  await listen(t, (c) => c.write("denied", () => c.destroy(new Error("no more"))));
  const connection = await b.dial("a", 7);
  connection.read(0); // receives, but leaves the data in the buffer
  while (!connection.lost) await setTimeout(10);
  let reply = "";
  await assert.rejects(
    async () => {
      for await (const chunk of connection) reply += chunk;
    },
    { code: "ECONNRESET", message: /no more/ },
  );
  assert.equal(reply, "denied");
});

test("an upload fails if the other side breaks after the end of its own data", async (t) => {
  await listen(t, (c) => c.end().once("data", () => c.destroy(new Error("disk full"))));
  const connection = await b.dial("a", 7);
  await buffer(connection);
  const upload = async function* () {
    for (;;) yield Buffer.alloc(64 << 10);
  };
  await assert.rejects(pipeline(upload, connection), { code: "ECONNRESET" });
});

test("the data does not end normally if the service has not taken the upload", async (t) => {
  // It closes without reading, and the upload is complete as far as the program can see.
  const server = createServer({ pauseOnConnect: true, allowHalfOpen: true });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const ann = await Node.start({ ...config("ann", a), serve: [{ port: 7, name: "tcp", address: `127.0.0.1:${server.address().port}` }] });
  t.after(() => ann.close());
  const [[socket], connection] = await Promise.all([once(server, "connection"), b.dial("ann", 7)]);
  connection.end(Buffer.alloc(200 << 10));
  await once(connection, "finish");
  socket.end(() => socket.destroy());
  await assert.rejects(buffer(connection), { code: "ECONNRESET" });
});

test("a writer waits for a slow reader", async (t) => {
  let read = () => {};
  const start = new Promise((resolve) => {
    read = resolve;
  });
  await listen(t, async (c) => {
    await start;
    c.end(String((await buffer(c)).length));
  });
  const connection = await b.dial("a", 7);
  const chunk = Buffer.alloc(1 << 20);
  // The sockets and windows on the way take the first chunks. How many depends on the system.
  let written = 0;
  do {
    assert.ok(written < 64 << 20, "the data is buffered without limit");
    connection.write(chunk);
    written += chunk.length;
  } while (await Promise.race([once(connection, "drain"), setTimeout(200, false)]));
  read();
  connection.end();
  assert.equal(await text(connection), String(written));
});

test("errors of dial have a code", async (t) => {
  const port = await a.serve(1, { name: "request" }, () => "");
  t.after(() => port.close());
  await assert.rejects(b.dial("a", 9), { code: "ENOPORT", notRun: true });
  await assert.rejects(b.dial("a", 1), { code: "EMODE", notRun: true });
  await assert.rejects(b.dial("nobody", 1, { timeout: 50 }), { code: "ENOMEMBER" });
  await assert.rejects(b.dial("a", 70_000), { code: "EINVAL" });
});
