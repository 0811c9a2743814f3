// Uses each kind of call in Bun or Deno, in a directory with the package and certificates for a and b.
// With the argument "lose", it serves a port and kills its own node.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { execFileSync } from "node:child_process";
import process from "node:process";
import { binaryPath, Node, P2PNat } from "kith-p2p";

const timeout = 600_000;

/** @param {string} name */
function config(name, seed_host = "") {
  return { ca_cert_file: "pki/ca.pem", cert_file: `pki/${name}.crt`, key_file: `pki/${name}.key`, local_host: "127.0.0.1:0", seed_host };
}

/** @type {Record<string, (a: Node, b: P2PNat) => Promise<void>>} */
const checks = {
  async requests(a, b) {
    const reused = Buffer.alloc(4);
    await a.serve(1, { name: "echo" }, async ({ data }) => (data.length === 4 ? reused.fill(data) : data));
    const client = await b.connect("a", 1, timeout);
    const sent = [...Array.from({ length: 400 }, (_, i) => String(1000 + i)), "x".repeat(4e6)];
    await Promise.all(sent.map(async (text) => assert.equal(String(Buffer.from(await client.request(0, text, timeout))), text)));
    await assert.rejects(b.dial("a", 99, timeout), { code: "ERR_NO_PORT" });
  },
  async topics(a, b) {
    const orders = await a.subscribe("orders.*");
    await b.publish("orders.new", "pizza");
    assert.equal(String((await orders.next()).value.data), "pizza");
  },
  async connections(a, b) {
    await a.serve(2, { name: "pipe", mode: "stream" }, (c) => void c.pipe(c));
    const connection = await b.dial("a", 2, timeout);
    const ended = connection.end(Buffer.alloc(3e6));
    let size = 0;
    for await (const chunk of connection) size += chunk.length;
    await ended;
    assert.equal(size, 3e6);
  },
  async attach(a) {
    const attached = await Node.attach("a");
    assert.equal(attached.id, a.id);
    await attached.close();
  },
  async close(a, b) {
    let count = 0;
    await a.serve(3, { name: "sink", mode: "send" }, () => void count++);
    const client = await b.connect("a", 3, timeout);
    for (let i = 0; i < 5000; i++) client.send("x");
    await b.close();
    await a.close();
    assert.equal(count, 5000);
  },
};

const a = await Node.start(config("a"));
if (process.argv[2] === "lose") {
  await a.serve(1, { name: "lost" }, () => "");
  process.kill(JSON.parse(execFileSync(binaryPath(), ["--node", "a", "status", "-o", "json"])).pid, "SIGKILL");
} else {
  const b = await P2PNat.startP2P(config("b", a.address));
  for (const [name, check] of Object.entries(checks)) {
    await check(a, b);
    console.log("ok", name);
  }
}
