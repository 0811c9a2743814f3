// Programs with bursts, slow receivers and closes. They run in kith run and in Node.js, with the results in cases.json.
// The arguments are the role, the name of the case and the configuration. The receiver is the member a.
const { P2PNat } = require("native/js_p2p.js");
const { openPid } = require("p2p_pid.js");
const { burst, numbered } = require("./burst.js");

const [role, name, config] = process.argv.slice(2);
const { program, count = 0, size = 64, pause = 0, unordered = false } = require("./cases.json")[name];

const ports = { sink: 1, stuck: 2, upload: 3, unread: 4, echo: 5, discard: 6 };
const patience = 600_000;
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const outcome = (call) => call.then(() => "sent").catch((e) => e.code);

/** Prints "complete" when all messages have arrived, and a line for each that is out of place. */
async function receive(p2p) {
  const seen = new Set();
  const take = (bytes) => {
    const number = new DataView(bytes.buffer, bytes.byteOffset).getUint32(0);
    const misplaced = unordered ? seen.has(number) : number !== seen.size;
    if (misplaced || bytes.length !== size) console.log(`message ${number} of ${bytes.length} bytes after ${seen.size}`);
    if (seen.add(number).size === count) console.log("complete");
    return pause > 0 ? sleep(pause) : undefined;
  };
  const messages = await p2p.subscribe("news");
  await p2p.start_port(ports.sink, "sink", 1, take);
  await p2p.start_port(ports.stuck, "stuck", 1, () => sleep(patience));
  await p2p.start_port(ports.echo, "echo", 2, (msg) => msg);
  await p2p.start_port(ports.discard, "discard", 1, () => {});
  await p2p.listen(ports.unread, "unread", () => sleep(patience));
  await p2p.listen(ports.upload, "upload", async (connection) => {
    let rest = new Uint8Array(0);
    for await (const chunk of connection) {
      for (rest = new Uint8Array(Buffer.concat([rest, chunk])); rest.length >= size; rest = rest.subarray(size)) await take(rest.subarray(0, size));
    }
    console.log("end");
  });
  console.error("ready at", p2p.members()[0].address);
  for await (const m of messages) take(m.data);
}

/** The node is closed as soon as one of these has returned. */
const senders = {
  async client({ connect }) {
    const client = await connect("sink");
    burst(count, size, (data) => client.send(data));
  },
  async closedClient({ connect }) {
    const client = await connect("sink");
    burst(count, size, (data) => client.send(data));
    client.close();
  },
  async manyClients({ connect }) {
    const clients = await Promise.all(Array.from({ length: 40 }, () => connect("sink")));
    burst(count, size, (data, i) => clients[i % clients.length].send(data));
  },
  service: ({ p2p }) => burst(count, size, (data) => p2p.service("sink").send(data)),
  sendAll: ({ p2p }) => burst(count, size, (data) => p2p.service("sink").sendAll(data)),
  publish: ({ p2p }) => burst(count, size, (data) => p2p.publish("news", data)),
  async writeAndEnd({ dial }) {
    const connection = await dial("upload");
    burst(count, size, (data) => connection.write(data));
    connection.end();
    console.log(await outcome(connection.write("late")));
  },
  async writeOnceAndClose({ dial }) {
    const connection = await dial("upload");
    connection.write(Buffer.concat(Array.from({ length: count }, (_, i) => numbered(new Uint8Array(size), i))));
    connection.close();
  },
  async otherVM({ p2p }) {
    await p2p.start_port(1, "burst", 2, openPid(1, "./burst.js", "handle"));
    const self = await p2p.connect("self", 1, patience);
    await self.request(0, JSON.stringify([ports.sink, count, size]), patience);
  },
  async freePorts({ p2p }) {
    const pid = openPid(1, "./burst.js", "ownPort");
    const numbers = [];
    for (const handler of [(_, reply) => String(reply.service.port), pid, pid]) numbers.push(await p2p.start_port(0, "free", 2, handler));
    for (const number of numbers) {
      const client = await p2p.connect("self", number, patience);
      console.log(Number(Buffer.from(await client.request(0, "", patience))) === number, await p2p.stop_port(number));
    }
    const stream = await p2p.listen(0, "free", async (c) => {
      await c.read();
      await c.end(String(c.port));
    });
    const connection = await p2p.dial("self", stream, patience);
    await connection.end();
    for await (const chunk of connection) console.log(Number(Buffer.from(chunk)) === stream);
    console.log(await outcome(p2p.start_port(0, "", 2, pid)), await p2p.start_port(1, "fixed", 2, pid));
  },
  async awaited({ p2p, connect }) {
    const client = await connect("sink");
    const data = new Uint8Array(size);
    for (let i = 0; i < count; i++) await client.send(numbered(data, i));
    await p2p.start_port(1, "own", 1, () => {});
    const targets = [await p2p.connect("self", 1, patience), p2p.service("own")];
    while ((await outcome(targets[1].send(""))) !== "sent") await sleep(10);
    console.log(await outcome(targets[0].send("")), await outcome(targets[1].send("")), await outcome(targets[0].send(7)));
    await p2p.stop_port(1);
    for (const target of targets) {
      while ((await outcome(target.send(""))) === "sent") await sleep(10);
      console.log(await outcome(target.send("")));
    }
  },
  async endless({ connect }) {
    const client = await connect("discard");
    const repeat = async () => {
      for (;;) await Promise.all([client.send(""), sleep(1)]);
    };
    outcome(repeat());
  },
  async results({ connect }) {
    const [good, bad] = [await connect("sink"), await connect("echo")];
    const sent = [];
    const failed = [];
    burst(count, size, (data) => {
      sent.push(good.send(data));
      failed.push(outcome(bad.send(data)));
    });
    await sent.at(-1); // the others are asked for after they have settled
    console.log(...new Set(await Promise.all(sent.map(outcome))), ...new Set(await Promise.all(failed)), sent.at(-1) instanceof Promise);
    try {
      await bad.send("");
    } catch (e) {
      console.log(e.code);
    }
  },
  async ignored({ p2p, connect }) {
    (await connect("echo")).send("");
    p2p.service("none").send("");
    p2p.service("none").sendAll("");
  },
  async manyIgnored({ connect }) {
    const client = await connect("echo");
    burst(2000, size, (data) => client.send(data));
  },
  async stuck({ connect }) {
    const [stuck, healthy] = [await connect("stuck"), await connect("sink")];
    burst(127, 1 << 20, (data) => stuck.send(data));
    console.log(await outcome(stuck.send(new Uint8Array(16 << 20))));
    burst(count, size, (data) => healthy.send(data));
  },
  async unread({ dial }) {
    globalThis.upload = await dial("unread"); // kith run would reset one that is not referenced
    upload.write(new Uint8Array(20 << 20));
  },
  async exit({ connect }) {
    const client = await connect("stuck");
    burst(20, 1 << 20, (data) => client.send(data));
    process.exit(0);
  },
};

async function send(p2p) {
  while (!p2p.members().some((m) => m.ports.length === Object.keys(ports).length)) await sleep(10);
  const connect = (port) => p2p.connect("a", ports[port], patience);
  const dial = (port) => p2p.dial("a", ports[port], patience);
  console.error("sending");
  await senders[program]({ p2p, connect, dial });
  await p2p.close().catch((e) => console.log(e.code));
}

P2PNat.startP2P(config).then(role === "receiver" ? receive : send);
