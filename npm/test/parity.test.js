// Programs that manage their node, also from handlers of openPid, print the same under `kith run` and in Node.js.
const assert = require("node:assert/strict");
const { writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { test } = require("node:test");
const { config, directory, runtimes, start } = require("./cluster.js");

writeFileSync(
  join(directory, "handlers.js"),
  `exports.args = () => process.argv.slice(2).join(" ");
  exports.id = (reply) => reply.p2p.id();
  exports.stop = async (reply) => String(await reply.p2p.stop_port(reply.index));
  exports.set = (reply) => (reply.p2p.set("state", "busy"), "");
  const kept = [];
  exports.connect = async (reply) => {
    for (let i = 0; i < 40; i++) kept.push(await reply.p2p.connect("self", 1, 600000));
    return "connected";
  };
  exports.flood = async () => {
    for (let i = 0; i < 3; i++) await new Promise((resolve) => process.stdout.write("x".repeat(2 << 20) + "\\n", resolve));
    return "";
  };
  exports.print = () => {
    for (let i = 0; i < 100; i++) console.log(i);
    return "";
  };`,
);

/** @param {string} body */
const program = (body) => `const { P2PNat } = require("native/js_p2p.js");
  const { openPid } = require("p2p_pid.js");
  const pid = (name) => openPid(1, "./handlers.js", name);
  const start = () => P2PNat.startP2P(${JSON.stringify(config("a"))});
  const code = async (f) => { try { return await f(); } catch (e) { return e.code; } };
  start().then(async (p2p) => {
    const request = async (port, index) => (await p2p.connect("self", port, 600000)).request(index, "", 600000);
    const call = (port, index = 0) => code(async () => String(Buffer.from(await request(port, index))));
    ${body}
    await p2p.close();
  });`;

const lines = Array.from({ length: 100 }, (_, i) => i).join("\n");

for (const [name, body, want] of [
  [
    "a handler throws a value that cannot become a string",
    `const values = [Object.create(null), { toString: 1 }, { appCode: 1, toString: 1 }];
    await p2p.start_port(1, "", 2, async (_, reply) => { throw values[reply.index]; });
    await p2p.listen(2, "", async (c) => { await c.read(); throw values[0]; });
    const connection = await p2p.dial("self", 2, 600000);
    await connection.write("x");
    console.log(await call(1, 0), await call(1, 1), await call(1, 2), await code(() => connection.read()));`,
    "ERR_HANDLER_FAILED ERR_HANDLER_FAILED ERR_HANDLER_FAILED ECONNRESET",
  ],
  [
    "a caller gets the handler's own text",
    `const values = [new Error("full"), new TypeError("full"), { code: -32000, message: "full" }, { name: "Rpc", message: "full" }, "full"];
    await p2p.start_port(1, "", 2, (_, reply) => { throw values[reply.index]; });
    await p2p.start_port(2, "", 2, (_, reply) => void reply.error({ message: "full" }));
    const text = (port, index) => request(port, index).catch((e) => String(e.handlerMessage));
    console.log((await Promise.all([...values.map((_, i) => text(1, i)), text(2, 0)])).join());`,
    "full,TypeError: full,full,Rpc: full,full,full",
  ],
  [
    "after reset, a connection behaves as after close",
    `await p2p.listen(1, "", async (c) => { await c.read().catch(() => {}); });
    const connection = await p2p.dial("self", 1, 600000), reading = connection.read();
    connection.reset();
    connection.reset();
    console.log(await reading, await connection.read(), await code(() => connection.write("x")));`,
    "null null ERR_CLOSED",
  ],
  [
    "a subscription with the wildcard of NATS",
    `await p2p.subscribe("chat.>").catch((e) => console.log(e.code, e.message.endsWith('write "chat.*"')));`,
    "ERR_INVALID_ARG_VALUE true",
  ],
  ["a pid reads the arguments", `await p2p.start_port(1, "", 2, pid("args")); console.log(await call(1));`, "first --second"],
  ["a pid prints before process.exit", `await p2p.start_port(1, "", 2, pid("print")); await call(1); process.exit();`, lines],
  [
    "a pid prints megabytes",
    `await p2p.start_port(1, "", 2, pid("flood")); await call(1);`,
    Array(3)
      .fill("x".repeat(2 << 20))
      .join("\n"),
  ],
  [
    "a pid serves a node that was started again",
    `await p2p.start_port(1, "", 2, pid("id"));
    await p2p.close();
    p2p = await start();
    await p2p.start_port(1, "", 2, pid("id"));
    console.log((await call(1)) === p2p.id());`,
    "true",
  ],
  [
    "a pid stops ports",
    `await p2p.start_port(1, "", 2, pid("stop"));
    await p2p.start_port(2, "", 2, () => "open");
    console.log(await call(1, 2), await call(1, 2), await call(2), await call(1, 1), await call(1));`,
    "true false ERR_NO_PORT true ERR_NO_PORT",
  ],
  [
    "ports are started and stopped in the order of the calls",
    `const steps = [p2p.start_port(1, "", 2, pid("id")), p2p.stop_port(1), p2p.start_port(1, "", 2, () => "second")];
    console.log((await Promise.all(steps))[1], await call(1));`,
    "true second",
  ],
  [
    "get returns the latest value of any thread",
    `await p2p.start_port(1, "", 2, pid("set"));
    p2p.set("state", "idle");
    console.log(p2p.get("state"), await code(() => p2p.get("constructor")), await code(() => p2p.set("state", 1)));
    await call(1);
    for (let i = 0; i < 1000 && p2p.get("state") !== "busy"; i++) await call(1);
    console.log(p2p.get("state"));`,
    "idle undefined ERR_INVALID_ARG_VALUE\nbusy",
  ],
  [
    "off removes a listener of several events",
    `const listener = () => console.log("called");
    p2p.on("close", listener).on("leave", listener).off("close", listener).on("close", () => console.log("closed"));`,
    "closed",
  ],
  [
    "the one-way messages of 1000 clients are handled in parallel",
    `let begun = 0, open;
    const all = new Promise((resolve) => { open = resolve; });
    await p2p.start_port(1, "", 1, () => (++begun === 1000 ? open() : all));
    const clients = await Promise.all(Array.from({ length: 1000 }, () => p2p.connect("self", 1, 600000)));
    for (const client of clients) await client.send("");
    await all;
    console.log(begun);`,
    "1000",
  ],
  [
    "thousands of clients leave room for other threads, ports and connections",
    `const connect = (peer) => Promise.all(Array.from({ length: 1200 }, () => p2p.connect(peer, 1, 600000)));
    await p2p.start_port(1, "", 1, () => {});
    const clients = await Promise.all(["a", p2p.id()].map(connect));
    for (const vm of [2, 3, 4]) {
      await p2p.start_port(vm, "", 2, openPid(vm, "./handlers.js", "connect"));
      console.log(await call(vm));
    }
    await p2p.listen(5, "", async () => {});
    console.log(await (await p2p.dial("self", 5, 600000)).read(), clients.flat().length);`,
    "connected\nconnected\nconnected\nnull 2400",
  ],
  [
    "calls of a closed node have not run",
    `await p2p.close();
    await p2p.connect("self", 1).catch((e) => console.log(e.code, e.notRun));`,
    "ERR_CLOSED true",
  ],
]) {
  for (const [runtime, [command, ...flags]] of Object.entries(runtimes)) {
    test(`${runtime}: ${name}`, async (t) => {
      writeFileSync(join(directory, "main.js"), program(body));
      const { exited, output } = start(t, command, [...flags, "main.js", "first", "--second"]);
      assert.equal(await exited, 0, output.err);
      assert.equal(output.out, `${want}\n`);
    });
  }
}
