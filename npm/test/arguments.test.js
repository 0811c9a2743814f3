// What programs pass to the P2PNat API by mistake, and what they pass on to handlers.
const assert = require("node:assert/strict");
const { writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { test } = require("node:test");
const { promisify } = require("node:util");
const { Node } = require("kith-p2p");
const { config, directory, node, runtimes, start } = require("./cluster.js");

const imported = `const { P2PNat, openPid } = require(${JSON.stringify(require.resolve("kith-p2p"))});`;
const builtIn = `const { P2PNat } = require("native/js_p2p.js"), { openPid } = require("p2p_pid.js");`;

writeFileSync(join(directory, "env.js"), "exports.f = () => JSON.stringify([process.env.SET, process.env.PATH, process.env.LATE]);");

/**
 * Runs a program whose port 1 replies with the size of the request.
 * @param {import("node:test").TestContext} t
 * @param {string[]} runtime
 * @param {string} imports
 * @param {string} body
 * @returns {Promise<{ out: string, err: string }>}
 */
async function run(t, [command, ...flags], imports, body) {
  writeFileSync(
    join(directory, "main.js"),
    `${imports} P2PNat.startP2P(${JSON.stringify(config("a"))}).then(async (p2p) => {
      await p2p.start_port(1, "", 2, (msg) => String(msg.length));
      const print = (reply) => console.log(String(Buffer.from(reply)));
      const client = await p2p.connect("self", 1, 600000);
      const send = (payload) => client.request(0, payload, 600000).then(print);
      ${body}
      await p2p.close();
    });`,
  );
  const { exited, output } = start(t, command, [...flags, "main.js"]);
  assert.equal(await exited, 0, output.err);
  return output;
}

const newPool = "(() => { for (const old = Buffer.allocUnsafe(1).buffer; Buffer.allocUnsafe(1).buffer === old; ); })()";
const cases = [
  ["the pool", `Buffer.from("hi").buffer`, "refused"],
  ["a view of the whole pool", `new Uint8Array(Buffer.from("hi").buffer)`, "refused"],
  ["a view without a length", `new DataView(Buffer.from("hi").buffer, 8)`, "refused"],
  ["an earlier pool", `[Buffer.from("hi").buffer, ${newPool}][0]`, "refused"],
  ["a marked buffer", `((b) => (require("worker_threads").markAsUntransferable(b), b))(new ArrayBuffer(Buffer.poolSize + 999))`, "sent"],
  ["the largest Buffer of a pool", "Buffer.allocUnsafe(Buffer.poolSize / 2 - 1)", "sent"],
  ["an ArrayBuffer of that size", `new ArrayBuffer(Buffer.from("hi").buffer.byteLength)`, "sent"],
  ["a SharedArrayBuffer of that size", `new SharedArrayBuffer(Buffer.from("hi").buffer.byteLength)`, "sent"],
  ["a larger pool", `(Buffer.poolSize *= 4, ${newPool}, Buffer.from("hi").buffer)`, "refused"],
  ["a pool from before register", `[first, require(${JSON.stringify(require.resolve("kith-p2p/register"))})][0]`, "refused"],
];
test("the pool of Buffers is not sent", async (t) => {
  const body = `const first = Buffer.from("hi").buffer;
      const attempt = async (name, payload, size = payload.byteLength) => {
        const reply = await client.request(0, payload, 600000).then((r) => Number(Buffer.from(r)), (e) => e);
        const isRefused = reply.code === "ERR_INVALID_ARG_VALUE" && /shared pool.*register/.test(reply.message);
        console.log(name, isRefused ? "refused" : reply === size && payload.byteLength === size ? "sent" : reply);
      };
      ${cases.map(([name, payload]) => `await attempt("${name}", ${payload});`).join("\n")}`;
  const { out } = await run(t, [node], imported, body);
  assert.equal(out, cases.map(([name, , want]) => `${name} ${want}\n`).join(""));
});

test("no call sends the pool of Buffers", async (t) => {
  const node = await Node.start(config("a"));
  t.after(() => node.close());
  const pool = new Uint8Array(Buffer.from("hi").buffer);
  await node.serve(1, { name: "reply" }, () => pool);
  await node.serve(2, { name: "sink", mode: "send" }, () => {});
  await node.serve(3, { name: "stream", mode: "stream" }, (c) => void c.on("error", () => {}).resume());
  const connection = (await node.dial("a", 3, { timeout: 600_000 })).on("error", () => {});
  for (const call of [
    () => node.service("reply").request("", { timeout: 600_000 }),
    () => node.service("reply").request(pool),
    () => node.service("sink").send(pool),
    () => node.service("sink").sendAll(pool),
    () => node.publish("news", pool),
    () => node.set("key", pool),
    () => promisify(connection.write).call(connection, pool),
  ]) {
    await assert.rejects(async () => await call(), /shared pool/, String(call));
  }
  assert.ok(connection.destroyed);
});

for (const [name, runtime] of Object.entries(runtimes)) {
  test(`${name}: .buffer has only its own bytes`, async (t) => {
    const { out } = await run(t, runtime, builtIn, `await send(Buffer.from("hi").buffer); await send(Buffer.from("").buffer);`);
    assert.equal(out, "2\n0\n");
  });

  test(`${name}: a pid has the variables of its script`, async (t) => {
    const body = `process.env.SET = 5;
      delete process.env.PATH;
      const pid = openPid(1, "./env.js", "f");
      process.env.LATE = "x";
      await p2p.start_port(2, "", 2, pid);
      print(await (await p2p.connect("self", 2, 600000)).request(0, "", 600000));`;
    assert.equal((await run(t, runtime, builtIn, body)).out, `["5",null,null]\n`);
  });

  test(`${name}: the codes for a port in use`, async (t) => {
    const body = `for (const f of [() => "", openPid(1, "./env.js", "f")]) await p2p.start_port(1, "", 2, f).catch((e) => console.log(e.code));`;
    const withPid = name === "Node.js" ? "EADDRINUSE" : "ERR_PORT_IN_USE";
    assert.equal((await run(t, runtime, builtIn, body)).out, `ERR_PORT_IN_USE\n${withPid}\n`);
  });
}

for (const [name, runtime] of Object.entries(runtimes)) {
  test(`${name}: an error shows that a number was a text`, async (t) => {
    const body = `try { await p2p.start_port("9000", "", 2, () => ""); } catch (e) { console.log(e.code, e.message); }`;
    assert.match((await run(t, runtime, builtIn, body)).out, /^ERR_INVALID_ARG_VALUE .*: "9000": want a whole number/);
  });
}
