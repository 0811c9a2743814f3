// One side of a case of bench.js, in Node.js or in kith run. Its argument is JSON, and it reports in lines of output.
const { api, role, address, operation, callers, count } = JSON.parse(process.argv[2]);

const name = role === "serve" ? "a" : "b";
const config = { ca_cert_file: "ca.pem", cert_file: `${name}.crt`, key_file: `${name}.key`, local_host: "127.0.0.1:0" };
if (role === "call") config.seed_host = address;

const timeout = 60_000;
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

// An empty request asks how many one-way messages have arrived.
let received = 0;
const echo = (data) => (data.length > 0 ? data : String(received));
const sink = () => void received++;

/** @param {AsyncIterable<unknown>} subscription */
async function drain(subscription) {
  for await (const _ of subscription) sink();
}

/** serve returns the address for the caller, and connect the operations. */
const apis = {
  node: {
    start: () => require("../../npm/lib/index.js").Node.start(config),
    async serve(node) {
      await node.serve(1, { name: "echo" }, (message) => echo(message.data));
      await node.serve(2, { name: "sink", mode: "send" }, sink);
      drain(await node.subscribe("topic"));
      return node.address;
    },
    connect(node) {
      const service = node.service("sink");
      return {
        echo: (data) => node.request("a", 1, data),
        send: (data) => node.send("a", 2, data),
        service: (data) => service.send(data),
        publish: (data) => node.publish("topic", data),
      };
    },
  },
  p2pnat: {
    start: () => require("native/js_p2p.js").P2PNat.startP2P(config),
    async serve(p2p) {
      await p2p.start_port(1, "echo", 2, echo);
      await p2p.start_port(2, "sink", 1, sink);
      drain(await p2p.subscribe("topic"));
      return p2p.members().find((m) => m.self).address;
    },
    async connect(p2p) {
      const [echoes, sinks, service] = [await p2p.connect("a", 1, timeout), await p2p.connect("a", 2, timeout), p2p.service("sink")];
      return {
        echo: (data) => echoes.request(0, data, timeout),
        send: (data) => sinks.send(data),
        service: (data) => service.send(data),
        publish: (data) => p2p.publish("topic", data),
      };
    },
  },
  nats: {
    start() {
      const tls = { caFile: config.ca_cert_file, certFile: config.cert_file, keyFile: config.key_file };
      return require("@nats-io/transport-node").connect({ servers: address, tls });
    },
    async serve(connection) {
      connection.subscribe("echo", { callback: (_, message) => message.respond(echo(message.data)) });
      connection.subscribe("sink", { callback: sink });
      connection.subscribe("service", { queue: "workers", callback: sink });
      await connection.flush();
      return address;
    },
    connect(connection) {
      let published = 0;
      // publish confirms nothing and never waits, so every thousandth call waits for the broker.
      const publisher = (subject) => (data) => {
        connection.publish(subject, data);
        return ++published % 1000 === 0 ? connection.flush() : undefined;
      };
      const request = async (data) => (await connection.request("echo", data, { timeout })).data;
      return { echo: request, send: publisher("sink"), service: publisher("service"), publish: publisher("sink") };
    },
  },
};

/** Makes n calls, and returns when all have been handled. */
async function call(operations, n) {
  const arrived = async () => Number(Buffer.from(await operations.echo(new Uint8Array(0))).toString());
  const expected = operation === "echo" ? 0 : (await arrived()) + n;
  const payload = new Uint8Array(64);
  const once = operations[operation];
  let left = n;
  const caller = async () => {
    while (left-- > 0) await once(payload);
  };
  await Promise.all(Array.from({ length: callers }, caller));
  while ((await arrived()) < expected) await sleep(5);
}

async function main({ start, serve, connect }) {
  if (role === "serve") {
    console.log(await serve(await start()));
    return;
  }
  const operations = await connect(await start());
  await call(operations, Math.ceil(count / 3)); // compiles the code
  console.log("warm");
  await sleep(500); // bench.js reads the CPU times
  const began = performance.now();
  await call(operations, count);
  console.log(String(performance.now() - began));
}

main(apis[api]);
