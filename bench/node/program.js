// One side of a system of cmd/matrix, in Node.js or in kith run. cmd/matrix/programs.go describes its argument and its orders.
const { api, serves, address, streamPort, control, npm } = JSON.parse(process.argv[2]);
const { counters, handlers } = require("./handlers.js");

const name = serves ? "a" : "b";
const config = { ca_cert_file: "ca.pem", cert_file: `${name}.crt`, key_file: `${name}.key`, local_host: serves ? address : "127.0.0.1:0" };
if (!serves) config.seed_host = address;

const timeout = 60_000;
const fanPorts = [10, 11, 12]; // the providers of fanout
const header = { tenant: "t1", "request-id": "0af7651916cd43dd8448eb211c80319c" };
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** @param {AsyncIterable<{data: Uint8Array}>} subscription */
async function drain(subscription) {
  for await (const message of subscription) counters.topic.add(message.data.length);
}

/** @param {AsyncIterable<Uint8Array>} connection */
async function swallow(connection) {
  for await (const chunk of connection) counters.stream.add(chunk.length);
}

/** @param {AsyncIterable<{data?: Uint8Array, error?: Error}>} replies */
async function lastOf(replies) {
  let last;
  for await (last of replies) if (last.error) throw last.error;
  return last.data;
}

/** @param {import("node:stream").Writable} socket */
const writer = (socket) => (data) => socket.write(data) || new Promise((resolve) => socket.once("drain", resolve));

/** @param {import("node:stream").Readable} source */
function pipeToCounter(source) {
  const write = (chunk, _, done) => done(void counters.stream.add(chunk.length));
  return require("node:stream/promises").pipeline(source, new (require("node:stream").Writable)({ write }));
}

/** Returns a writer to a pipeline. Its first call opens that, so that the other cells do not depend on it. */
function piper(open) {
  let write = async (data) => {
    const source = new (require("node:stream").PassThrough)();
    require("node:stream/promises").pipeline(source, await open()); // a failure ends the program
    write = writer(source);
    await write(data);
  };
  return (data) => write(data);
}

/** @param {string} name */
function credentials(name) {
  const { readFileSync } = require("node:fs");
  return { ca: readFileSync("ca.pem"), cert: readFileSync(`${name}.crt`), key: readFileSync(`${name}.key`) };
}

/** connect returns the operations. */
const apis = {
  node: {
    start: () => require(`${npm}/lib/index.js`).Node.start(config),
    async serve(node) {
      const serve = (port, name, mode) => {
        const handle = handlers[name];
        return node.serve(port, { name, mode }, (message) => handle(message.data));
      };
      drain(await node.subscribe("topic"));
      await serve(1, "echo", "request");
      await serve(2, "text", "request");
      await serve(3, "sink", "send");
      await serve(4, "lossy", "unreliable");
      await serve(5, "take", "request");
      await node.serve(8, { name: "stream", mode: "stream" }, swallow);
      await node.serve(9, { name: "pipe", mode: "stream" }, pipeToCounter);
      for (const port of fanPorts) await node.serve(port, { name: "fan", mode: "send" }, (message) => handlers.sink(message.data));
      await node.serve(13, { name: "header" }, (message) => handlers.echoFor(message));
      await node.serve(14, { name: "sendheader", mode: "send" }, (message) => handlers.sinkFor(message));
    },
    async connect(node) {
      const [echo, sink, fan] = ["echo", "sink", "fan"].map((name) => node.service(name));
      const options = { timeout };
      const { signal } = new AbortController();
      return {
        write: writer(await node.dial("a", 8, options)),
        echo: (data) => node.request("a", 1, data, options),
        text: (data) => node.request("a", 2, data, options),
        send: (data) => node.send("a", 3, data),
        unreliable: (data) => node.send("a", 4, data),
        take: (data) => node.request("a", 5, data, options),
        publish: (data) => node.publish("topic", data),
        key: (data) => echo.requestKey("user-7", data, options),
        all: (data) => lastOf(echo.requestAll(data, options)),
        service: (data) => sink.send(data),
        sendall: (data) => sink.sendAll(data),
        fanout: (data) => fan.sendAll(data),
        header: (data) => node.request("a", 13, data, { timeout, signal, header }),
        sendheader: (data) => node.send("a", 14, data, { signal, header }),
        pipe: piper(() => node.dial("a", 9, options)),
      };
    },
  },
  p2pnat: {
    start: () => require("native/js_p2p.js").P2PNat.startP2P(config),
    async serve(p2p) {
      const { openPid } = require("p2p_pid.js");
      const serve = (port, name, mode, handler = name) => p2p.start_port(port, name, mode, openPid(1, "./handlers.js", handler));
      drain(await p2p.subscribe("topic"));
      await serve(1, "echo", 2);
      await serve(2, "text", 2);
      await serve(3, "sink", 1);
      await serve(4, "lossy", 3);
      await serve(5, "take", 2);
      await p2p.start_port(6, "take-main", 2, handlers.take); // this VM counts the topic and the stream
      await p2p.listen(8, "stream", swallow);
      await p2p.listen(9, "pipe", (connection) => pipeToCounter(connection.stream()));
      for (const port of fanPorts) await serve(port, "fan", 1, "sink");
      await serve(13, "header", 2);
      await serve(14, "sendheader", 1);
    },
    async connect(p2p) {
      const connection = await p2p.dial("a", 8, timeout);
      const connect = (...ports) => Promise.all(ports.map((port) => p2p.connect("a", port, timeout)));
      const [echoes, texts, sinks, lossy, pid, main, headerEchoes, headerSinks] = await connect(1, 2, 3, 4, 5, 6, 13, 14);
      const [echo, sink, fan] = ["echo", "sink", "fan"].map((name) => p2p.service(name));
      const { signal } = new AbortController();
      return {
        write: (data) => connection.write(data),
        echo: (data) => echoes.request(0, data, timeout),
        text: (data) => texts.request(0, data, timeout),
        send: (data) => sinks.send(data),
        unreliable: (data) => lossy.send(data),
        take: (data) => (/^(topic|stream)/.test(data) ? main : pid).request(0, data, timeout),
        publish: (data) => p2p.publish("topic", data),
        key: (data) => echo.requestKey("user-7", data, timeout),
        all: (data) => lastOf(echo.requestAll(data, timeout)),
        service: (data) => sink.send(data),
        sendall: (data) => sink.sendAll(data),
        fanout: (data) => fan.sendAll(data),
        header: (data) => headerEchoes.request(0, data, { timeout, signal, header }),
        sendheader: (data) => headerSinks.send(data, { signal, header }),
        pipe: piper(async () => (await p2p.dial("a", 9, timeout)).stream()),
      };
    },
  },
  // A service is a queue group, and the connection is a TLS socket.
  nats: {
    start() {
      const tls = { caFile: config.ca_cert_file, certFile: config.cert_file, keyFile: config.key_file };
      return require("@nats-io/transport-node").connect({ servers: address, tls, noAsyncTraces: true, timeout });
    },
    async serve(nc) {
      nc.subscribe("echo", { callback: (_, m) => m.respond(m.data) });
      nc.subscribe("text", { callback: (_, m) => m.respond(handlers.text(m.data)) });
      nc.subscribe("sink", { callback: (_, m) => handlers.sink(m.data) });
      nc.subscribe("service", { queue: "workers", callback: (_, m) => handlers.sink(m.data) });
      nc.subscribe("lossy", { callback: (_, m) => handlers.lossy(m.data) });
      nc.subscribe("take", { callback: async (_, m) => m.respond(await handlers.take(m.data)) });
      for (const _ of fanPorts) nc.subscribe("fan", { callback: (_, m) => handlers.sink(m.data) });
      const read = (m) => ({ data: m.data, header: { tenant: m.headers.get("tenant") } });
      nc.subscribe("header", { callback: (_, m) => m.respond(handlers.echoFor(read(m))) });
      nc.subscribe("sendheader", { callback: (_, m) => handlers.sinkFor(read(m)) });
      drain(nc.subscribe("topic"));
      const accept = (socket) => (socket.alpnProtocol === "pipe" ? pipeToCounter : swallow)(socket);
      const server = require("node:tls").createServer({ ...credentials("broker"), requestCert: true, ALPNProtocols: ["pipe"] }, accept);
      await new Promise((resolve) => server.listen(streamPort, "127.0.0.1", resolve));
      await nc.flush();
    },
    connect(nc) {
      const request = (subject) => async (data) => (await nc.request(subject, data, { timeout })).data;
      const publish = (subject) => (data) => nc.publish(subject, data);
      const dial = (options) => require("node:tls").connect(streamPort, "127.0.0.1", { ...credentials("b"), ...options });
      const { headers: newHeaders } = require("@nats-io/transport-node");
      const headers = () => {
        const all = newHeaders();
        for (const key in header) all.set(key, header[key]);
        return all;
      };
      return {
        write: writer(dial()),
        echo: request("echo"),
        text: request("text"),
        send: publish("sink"),
        unreliable: publish("lossy"),
        take: request("take"),
        publish: publish("topic"),
        key: request("echo"),
        all: async (data) => lastOf(await nc.requestMany("echo", data, { strategy: "count", maxMessages: 1, maxWait: timeout })),
        service: publish("service"),
        sendall: publish("sink"),
        fanout: publish("fan"),
        header: async (data) => (await nc.request("header", data, { timeout, headers: headers() })).data, // it takes no signal
        sendheader: (data) => nc.publish("sendheader", data, { headers: headers() }),
        pipe: piper(() => dial({ ALPNProtocols: ["pipe"] })),
      };
    },
  },
};

/** Returns JSON with a few letters beyond ASCII, of about this many bytes. */
function sampleText(size) {
  const row = '{"id":48213,"name":"Zoë Müller","city":"Kraków","note":"two pizzas, no onions, ring twice"},';
  const rows = row.repeat(Math.ceil(size / row.length));
  return Buffer.from(rows).subarray(0, size).toString();
}

/** Makes n calls at the pace of an order. */
async function call(once, payload, { pace, callers }, n) {
  if (callers > 0) {
    let left = n;
    const caller = async () => {
      while (left-- > 0) await once(payload);
    };
    await Promise.all(Array.from({ length: Math.min(callers, n) }, caller));
    return;
  }
  for (let i = 0; i < n; i++) {
    once(payload);
    if (pace === "single") await sleep(2);
  }
}

/** Returns the bytes that have arrived. */
async function obey(operations, order) {
  const { op, size, count, counter, window, patience } = order;
  const payload = op === "text" ? sampleText(size) : new Uint8Array(size).fill(7);
  const once = operations[op];
  let arrived = 0;
  if (!counter) {
    const request = async (data) => {
      const reply = await once(data);
      if ((op === "text" ? handlers.text(reply) : reply).length === data.length) arrived += size;
    };
    await call(request, payload, order, count);
    return arrived;
  }
  const copies = op === "fanout" ? fanPorts.length : 1;
  for (let left = count, earlier = 0; left + earlier > 0; ) {
    const n = Math.min(window, left);
    await call(once, payload, order, n);
    arrived += Number(handlers.text(await operations.take(`${counter} ${earlier * size * copies} ${patience}`)));
    left -= n;
    earlier = n;
  }
  return Math.floor(arrived / copies);
}

async function main({ start, serve, connect }) {
  const operations = await (serves ? serve : connect)(await start());
  for (let outcome = {}; ; ) {
    const order = await (await fetch(control, { method: "POST", body: JSON.stringify(outcome) })).json();
    try {
      outcome = order && { bytes: await obey(operations, order) };
    } catch (error) {
      outcome = { error: String(error) };
    }
  }
}

main(apis[api]);
