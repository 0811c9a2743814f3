// The scenes of streams_test.go and p2pnat_test.go. Each uses P2PNat, and returns what it has observed.
const { PassThrough, Readable, Writable } = require("node:stream");
const { finished, pipeline } = require("node:stream/promises");
const { openPid } = require("p2p_pid.js");

/** @typedef {import("kith-p2p").P2PNat} P2PNat */
/** @typedef {import("kith-p2p").P2PConnection} P2PConnection */
/** @typedef {import("kith-p2p").InlineHandler} Handler */

const timeout = 60_000;
let ports = 0;

/** @param {Uint8Array} bytes */
const text = (bytes) => Buffer.from(bytes).toString();

/** Resolves to "ok", or to the code, the message or the value of the failure. @param {() => unknown} call */
async function outcome(call) {
  try {
    await call();
    return "ok";
  } catch (e) {
    return e.code ?? e.message ?? e;
  }
}

/** Repeats a request that a slow machine has delayed until its port rejects it as too late. @param {() => unknown} call */
async function outcomeUnlessBusy(call) {
  for (;;) {
    const result = await outcome(call);
    if (result !== "ERR_BUSY") return result;
  }
}

/** @template T, R @param {T[]} all @param {(item: T) => Promise<R>} step */
async function inTurn(all, step) {
  const results = [];
  for (const item of all) results.push(await step(item));
  return results;
}

/** @param {AsyncIterable<Uint8Array>} chunks */
async function readAll(chunks) {
  const all = [];
  for await (const chunk of chunks) all.push(Buffer.from(chunk));
  return Buffer.concat(all);
}

/** Returns a connection whose data the peer notes. @param {P2PNat} p2p */
async function dialPeer(p2p, act = "read") {
  const connection = await p2p.dial("peer", 5, timeout);
  await connection.write(JSON.stringify({ Do: act }));
  await connection.read();
  return connection;
}

/** @param {P2PNat} p2p @param {(connection: P2PConnection) => unknown} handler */
async function dialOwn(p2p, handler) {
  return p2p.dial("self", await p2p.listen(0, `own-${++ports}`, handler), timeout);
}

/** Serves a new port, and returns each way to call it. @param {P2PNat} p2p @param {number} mode @param {Handler} handler */
async function serveOwn(p2p, mode, handler) {
  const name = `own-${++ports}`;
  const port = await p2p.start_port(0, name, mode, handler);
  const client = await p2p.connect("self", port, { timeout });
  const service = p2p.service(name);
  const requests = [
    (options) => client.request(0, "", options),
    (options) => service.request("", options),
    (options) => service.requestKey("key", "", options),
    (options) => service.requestTo("program", "", options),
    async (options) => {
      for await (const { error } of service.requestAll("", options)) if (error) throw error;
    },
  ];
  const sends = [client.send.bind(client), service.send.bind(service), service.sendAll.bind(service)];
  return { port, client, requests, sends };
}

/** @param {AbortSignal} signal */
const aborted = (signal) => new Promise((resolve) => (signal.aborted ? resolve("") : signal.addEventListener("abort", () => resolve(""))));

/** @param {P2PNat} p2p @param {(connection: P2PConnection) => unknown} finish */
async function mixWrites(p2p, finish) {
  const connection = await dialPeer(p2p);
  const stream = connection.stream();
  stream.write("a");
  stream.write("62", "hex");
  connection.write("c");
  connection.stream().write(Buffer.from("d"));
  stream.write("e");
  await Promise.all([finished(stream, { readable: false }), finish(connection)]);
}

/** @param {P2PNat} p2p @param {number} way */
async function sendWithoutRoom(p2p, way) {
  const gate = Promise.withResolvers();
  const complete = Promise.withResolvers();
  const [large, count] = [new Uint8Array(1 << 20), 24];
  let [received, unwanted] = [0, 0];
  const { client, sends } = await serveOwn(p2p, 1, (data) => {
    if (data.length < large.length) unwanted++;
    else if (++received === count) complete.resolve();
    return gate.promise;
  });
  const controller = new AbortController();
  const earlier = Array.from({ length: count }, () => sends[way](large, { timeout }));
  const late = await outcome(() => sends[way]("late", { timeout: 20 }));
  const cancelled = outcome(() => sends[way]("cancelled", { signal: controller.signal }));
  client.close(); // the earlier messages must still be sent
  controller.abort("why");
  const result = `${late} ${await cancelled}`;
  gate.resolve();
  await Promise.all([...earlier, complete.promise]);
  await p2p.flush({ timeout });
  return `${result} ${unwanted}`;
}

/** @type {Record<string, (p2p: P2PNat) => Promise<unknown>>} */
const streamScenes = {
  pipe: async (p2p) => pipeline(Readable.from(["ha", "lf"]), (await dialPeer(p2p)).stream()),
  async "failing source"(p2p) {
    const stream = (await dialPeer(p2p)).stream();
    async function* source() {
      yield "half";
      throw new Error("planned");
    }
    return outcome(() => pipeline(Readable.from(source()), stream));
  },
  async "unfinished stream"(p2p) {
    using connection = await dialPeer(p2p, "end, read");
    const stream = connection.stream();
    await new Promise((resolve) => stream.write("half", resolve));
    while (!stream._readableState.ended) await new Promise((resolve) => setTimeout(resolve, 1));
  },
  "mixed writes and end": (p2p) => mixWrites(p2p, (connection) => connection.end()),
  "mixed writes and close": (p2p) => mixWrites(p2p, (connection) => connection.close()),
  async echo(p2p) {
    const connection = await dialOwn(p2p, (c) => pipeline(c.stream(), new PassThrough(), c.stream()));
    const parts = Array.from({ length: 30 }, (_, i) => Buffer.alloc(100_000, i));
    const [echoed] = await Promise.all([readAll(connection.stream()), pipeline(Readable.from(parts), connection.stream())]);
    return `${echoed.length} ${echoed.equals(Buffer.concat(parts))}`;
  },
  async reply(p2p) {
    const connection = await dialOwn(p2p, async (c) => {
      const { length } = await readAll(c.stream());
      await pipeline(Readable.from([`got ${length}`]), c.stream());
    });
    await pipeline(Readable.from([Buffer.alloc(200_000)]), connection.stream());
    return text(await readAll(connection));
  },
  async "returning handler"(p2p) {
    const connection = await dialOwn(p2p, async (c) => {
      for (let i = 0; i < 10; i++) c.stream().write(Buffer.alloc(100_000));
    });
    return (await readAll(connection.stream())).length;
  },
  async "failing destination"(p2p) {
    const full = new Writable({ write: (_chunk, _encoding, done) => done(new Error("the disk is full")) });
    const connection = await dialOwn(p2p, (c) => outcome(() => pipeline(c.stream(), full)));
    await connection.write("half");
    return outcome(() => readAll(connection));
  },
  async "idle source"(p2p) {
    const connection = await dialOwn(p2p, (c) => c.read().then(() => c.reset()));
    const source = new PassThrough();
    source.write("half");
    return inTurn([() => pipeline(source, connection.stream()), () => connection.read(), () => connection.write("more")], outcome);
  },
  async "resetting handler"(p2p) {
    const port = await p2p.listen(0, "resets", async (c) => c.reset());
    return inTurn(Array.from({ length: 20 }), () => outcome(async () => readAll(await p2p.dial("self", port, timeout))));
  },
  async "data before a reset"(p2p) {
    const wasReset = Promise.withResolvers();
    const connection = await dialOwn(p2p, async (c) => {
      await c.write("half");
      await c.read();
      c.reset();
      wasReset.resolve();
    });
    const stream = connection.stream();
    await new Promise((resolve) => stream.once("readable", resolve));
    await connection.write("arrived");
    await wasReset.promise;
    await new Promise((resolve) => stream.on("readable", () => {}).once("readable", resolve));
    return `${text(await connection.read())} ${await outcome(() => readAll(stream))}`;
  },
  async "no stream"(p2p) {
    using connection = await dialOwn(p2p, readAll);
    const ways = [() => pipeline(new PassThrough(), connection), async () => new PassThrough().pipe(connection)];
    return await inTurn(ways, (pipe) => pipe().catch((e) => e.code === "ERR_INVALID_ARG_VALUE" && e.message.includes("stream()")));
  },
  async source(p2p) {
    const copy = new PassThrough();
    await pipeline(await dialOwn(p2p, (c) => c.end("hello")), copy);
    return text(await readAll(copy));
  },
};

/** @type {Record<string, (p2p: P2PNat) => Promise<unknown>>} */
const callScenes = {
  async "request options"(p2p) {
    let controller, handled;
    const { requests } = await serveOwn(p2p, 2, async (_, { header, signal }) => {
      controller.abort("why");
      await aborted(signal);
      handled.resolve(header.tenant);
    });
    return inTurn(requests, async (request) => {
      [controller, handled] = [new AbortController(), Promise.withResolvers()];
      const result = await outcome(() => request({ timeout: 10 * timeout, header: { tenant: "t1" }, signal: controller.signal }));
      return `${await handled.promise} ${result}`;
    });
  },
  async "request timeouts"(p2p) {
    const { requests } = await serveOwn(p2p, 2, () => new Promise(() => {}));
    return Promise.all(requests.flatMap((request) => [20, { timeout: 20 }].map((options) => outcomeUnlessBusy(() => request(options)))));
  },
  async "aborted before"(p2p) {
    let handled = 0;
    const count = () => String(++handled);
    const [{ port, requests }, { sends }] = [await serveOwn(p2p, 2, count), await serveOwn(p2p, 1, count)];
    const others = [(options) => p2p.connect("self", port, options), (options) => p2p.publish("news", "", options)];
    const calls = [...requests, ...sends.map((send) => (options) => send("", options)), ...others];
    const results = await inTurn(calls, (call) => outcome(() => call({ signal: AbortSignal.abort("why") })));
    await p2p.publish("news", "", { timeout, signal: new AbortController().signal });
    await p2p.flush({ timeout });
    return `${results} ${handled}`;
  },
  connect(p2p) {
    const controller = new AbortController();
    setTimeout(() => controller.abort("why"), 10);
    return outcome(() => p2p.connect("absent", 1, { timeout: 10 * timeout, signal: controller.signal }));
  },
  "no room": (p2p) => inTurn([0, 1, 2], (way) => sendWithoutRoom(p2p, way)),
  async "invalid headers"(p2p) {
    const [{ requests }, { client }] = [await serveOwn(p2p, 2, () => ""), await serveOwn(p2p, 3, () => {})];
    const headers = [{ Tenant: "t1" }, { tenant: 1 }, { tenant: undefined }, { tenant: "x".repeat(8192) }, new Map(), null];
    const calls = headers.map((header) => () => requests[0]({ header }));
    return inTurn([...calls, () => requests[0]({ heading: {} }), () => client.send("", { header: { tenant: "t1" } })], outcome);
  },
  async "kept reply"(p2p) {
    const kept = [];
    const { requests } = await serveOwn(p2p, 2, (_, reply) => String(kept.push({ reply, signal: reply.signal })));
    await inTurn([{ b: "x y", a: "" }, undefined], (header) => requests[0]({ timeout, header }));
    return `${kept.map(({ reply }) => JSON.stringify(reply.header)).join(" ")} ${kept[0].signal.aborted}`;
  },
  async "large requests"(p2p) {
    using client = await p2p.connect("peer", 2, timeout);
    const data = Buffer.alloc(8 << 20, " ");
    data.write("{}");
    return [...new Set(await Promise.all(Array.from({ length: 10 }, () => outcome(() => client.request(0, data, timeout)))))];
  },
  async "stop a port of a pid"(p2p) {
    const { client } = await serveOwn(p2p, 2, openPid(1, "./scenes.js", "openPort"));
    return p2p.stop_port(Number(text(await client.request(0, "", timeout))));
  },
  async "ignored failures"(p2p) {
    const { client } = await serveOwn(p2p, 1, () => new Promise(() => {}));
    const controller = new AbortController();
    client.send(new Uint8Array(17 << 20));
    client.send("", { signal: AbortSignal.abort("why") });
    for (let i = 0; i < 24; i++) client.send(new Uint8Array(1 << 20));
    client.send("", { signal: controller.signal });
    controller.abort(7);
  },
  async "ignored mistakes"(p2p) {
    let unhandled = 0;
    process.on("unhandledRejection", () => unhandled++);
    const [client, connection] = [await p2p.connect("peer", 3, timeout), await dialPeer(p2p)];
    client.send(7);
    connection.write(7);
    client.close();
    client.send("");
    await new Promise((resolve) => setTimeout(resolve));
    return unhandled;
  },
  async "uncaught failure"(p2p) {
    const client = await p2p.connect("peer", 3, timeout);
    setTimeout(async () => await client.send(new Uint8Array(17 << 20)));
  },
};

exports.scenes = { ...streamScenes, ...callScenes };

/** @type {import("kith-p2p").NatHandler} */
exports.openPort = async (reply) => String(await reply.p2p.start_port(0, "opened", 2, openPid(1, "./scenes.js", "openPort")));
