const assert = require("node:assert/strict");
const { createHash } = require("node:crypto");
const { writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { after, before, test } = require("node:test");
const { openPid, P2PClientNat, P2PNat, p2pConfigDefault } = require("kith-p2p");
const { binaryPath } = require("kith-p2p");
const { config, directory, start } = require("./cluster.js");

let a;
let b;
before(async () => {
  a = await P2PNat.startP2P(config("a"));
  b = await P2PNat.startP2P(JSON.stringify(config("b", a.members()[0])));
});
after(() => Promise.all([a?.close(), b?.close()]));

const text = (bytes) => new TextDecoder().decode(bytes);

/** Writes a file with handlers and returns its path. */
function script(name, source) {
  writeFileSync(join(directory, name), source);
  return join(directory, name);
}

test("a function of the program handles requests", async () => {
  await a.start_port(1, "upper", 2, (msg, reply) => {
    assert.equal(msg.buffer.byteLength, msg.length);
    return `${text(msg).toUpperCase()} ${reply.caller} ${reply.index} ${reply.port()} ${reply.service.name} ${reply.p2p === a}`;
  });
  const client = await b.connect("a", 1);
  assert.ok(client instanceof P2PClientNat);
  assert.deepEqual([client.peer, client.port, client.name, client.mode], [a.id(), 1, "upper", 2]);
  assert.equal(text(await client.request(5, "hello")), "HELLO b 5 5 upper true");
  client.close();
  assert.throws(() => client.peer, { code: "ERR_CLOSED" });
  assert.equal(await a.stop_port(1), true);
  assert.equal(await a.stop_port(1), false);
  await assert.rejects(b.connect("a", 1), { name: "Error", code: "ERR_NO_PORT", notRun: true });
});

test("a close that gives up counts all messages", async (t) => {
  const node = await P2PNat.startP2P(config("bob"));
  const written = t.mock.method(process.stderr, "write", () => true);
  await node.start_port(1, "stuck", 1, () => new Promise(() => {}));
  const client = await node.connect("self", 1);
  await Promise.all(Array.from({ length: 1500 }, () => client.send("m")));
  await assert.rejects(node.close(), { code: "ERR_TIMEOUT" });
  assert.match(written.mock.calls.map((call) => call.arguments[0]).join(""), /1025 running, 475 waiting/);
});

test("expected errors are those of kith run", async (t) => {
  const printed = t.mock.method(console, "error", () => {});
  t.after(() => a.stop_port(9));
  await require("../../script/testdata/expected.js").check(a);
  assert.equal(printed.mock.callCount(), 4);
});

test("a function of openPid handles requests in its own thread", async () => {
  const file = script(
    "counter.js",
    `
    let count = 0;
    exports.handle = async (reply, msg) => {
      const text = Buffer.from(msg).toString();
      if (text === "loop") for (;;);
      if (text === "exit") throw new Error("no");
      reply.reply(Buffer.from(text + ++count).buffer);
    };
    exports.other = () => "other";`,
  );
  const pid = openPid(1, file, "handle");
  assert.equal(pid, 2 ** 32 + 1);
  assert.equal(openPid(1, file, "handle"), pid);
  assert.equal(openPid(1, file, "other"), 2 ** 32 + 2);
  assert.equal(openPid(2, "./cluster.js", "start"), 2 * 2 ** 32 + 1); // relative to this file
  assert.throws(() => openPid(1, file, "missing"), /does not export a function missing; it exports handle, other/);
  assert.throws(() => openPid(1, "./missing.js", "handle"), { code: "MODULE_NOT_FOUND" });
  assert.throws(() => openPid(0, file, "handle"), { code: "ERR_INVALID_ARG_VALUE" });

  await a.start_port(2, "counter", 2, pid);
  const client = await b.connect("a", 2);
  assert.equal(text(await client.request(0, "n")), "n1");
  assert.equal(text(await client.request(0, "n")), "n2");
  await assert.rejects(client.request(0, "exit"), { code: "ERR_HANDLER_FAILED", message: /no$/ });
  await assert.rejects(client.request(0, "loop", 200), { code: "ERR_TIMEOUT" }); // this thread continues
});

test("a thread that has ended is replaced", async () => {
  const file = script("ends.js", 'exports.handle = (_, msg) => (msg.length > 0 ? process.reallyExit(1) : "here");');
  await a.start_port(4, "ends", 2, openPid(3, file, "handle"));
  const request = async (data) => {
    const client = await b.connect("a", 4);
    return text(await client.request(0, data));
  };
  assert.equal(await request(""), "here");
  await assert.rejects(request("end"));
  let reply;
  while (reply !== "here") reply = await request("").catch((e) => e.code); // the port is closed for a moment
});

test("a handler replies once, and must reply", async () => {
  await a.start_port(3, "replies", 2, (msg, reply) => {
    if (text(msg) === "none") return;
    if (text(msg) === "error") return void reply.error("not today");
    assert.equal(reply.reply("first"), true);
    assert.throws(() => reply.reply("second"), /replied to before/);
  });
  const client = await b.connect("a", 3);
  assert.equal(text(await client.request(0, "")), "first");
  await assert.rejects(client.request(0, "error"), { code: "ERR_HANDLER_FAILED", message: /not today/ });
  await assert.rejects(client.request(0, "none"), /without a reply/);
  await assert.rejects(client.request(0, 5), { code: "ERR_INVALID_ARG_VALUE" });
  await client.send("x").catch((e) => assert.equal(e.code, "ERR_WRONG_MODE"));
});

test("write and end report a broken connection", async () => {
  await a.listen(5, "fails", async (connection) => {
    await connection.read();
    throw new Error("disk full");
  });
  const connection = await b.dial("a", 5);
  await assert.rejects(
    async () => {
      for (;;) await connection.write(new Uint8Array(1 << 20));
    },
    { code: "ECONNRESET" },
  );
  await assert.rejects(connection.end(), { code: "ECONNRESET" });
});

test("the buffer of a write can be reused at once, also beside connections that are full", async () => {
  const reading = Promise.withResolvers();
  await a.listen(15, "digest", async (connection) => {
    await reading.promise;
    const hash = createHash("sha256");
    for await (const chunk of connection) hash.update(chunk);
    await connection.write(hash.digest("hex"));
  });
  const shared = new Uint8Array(70_000);
  let stamp = 0;
  const upload = async (size, awaitEvery) => {
    const connection = await b.dial("a", 15);
    const hash = createHash("sha256");
    for (let i = 1; i * size < 20e6 && i < 20_000; i++) {
      const data = shared.subarray(0, i % 7 === 0 ? 0 : size).fill(stamp++ % 251);
      hash.update(data);
      const written = connection.write(data);
      shared.fill(255, 0, size);
      if (i % awaitEvery !== 0) continue;
      const full = setTimeout(reading.resolve, 200);
      await written;
      clearTimeout(full);
    }
    await connection.end();
    assert.equal(text(Buffer.concat(await Array.fromAsync(connection))), hash.digest("hex"), `writes of ${size} bytes`);
  };
  const uploads = [300, 7000, 65_536, 65_537].flatMap((size) => [upload(size, 1), upload(size, 5)]);
  await Promise.all(uploads);
});

test("metadata is read at once", async () => {
  a.set("zone", "north");
  a.set("bytes", Buffer.from([0xff]));
  assert.equal(a.get("zone"), "north");
  assert.deepEqual(a.get("bytes"), new Uint8Array([0xff]));
  while (b.get("zone", "a") !== "north") await new Promise((resolve) => b.once("changed", resolve));
  a.set("zone", null);
  assert.equal(a.get("zone"), undefined);
  assert.throws(() => a.set("zone", "x".repeat(2000)), /the limit is 1024/);
  assert.throws(() => a.get("zone", "nobody"), { code: "ERR_UNKNOWN_MEMBER" });
});

test("listeners learn of members", async () => {
  assert.throws(() => a.on("joining", () => {}), /the events are member, leave/);
  const seen = new Promise((resolve) => {
    const listener = (member) => {
      a.off("member", listener);
      resolve(member);
    };
    a.on("member", listener);
  });
  const member = await seen;
  assert.equal(member.name, "b");
  assert.deepEqual(member.version, [0, 1, 0]);
});

test("p2pConfigDefault has the values of kith run", async (t) => {
  const file = script("defaults.js", 'console.log(JSON.stringify(require("native/js_p2p.js").p2pConfigDefault))');
  const { output, exited } = start(t, binaryPath(), ["run", file]);
  await exited;
  assert.deepEqual(p2pConfigDefault, JSON.parse(output.out));
});

for (const [name, command, args] of [
  ["kith run", binaryPath(), ["run"]],
  ["Node.js", process.execPath, ["--require", require.resolve("kith-p2p/register")]],
]) {
  test(`${name}: the defaults cause no warning, connect waits for an id, and a reply has its index`, async (t) => {
    const configs = [config("ann"), config("bob")].map((c, i) => ({ ...c, state_file: join(directory, `${name}-${i}.state`) }));
    const source = `
      const { P2PNat, p2pConfigDefault } = require("native/js_p2p.js");
      const [first, second] = ${JSON.stringify(configs)};
      const start = (config) => P2PNat.startP2P({ ...p2pConfigDefault, ...config });
      (async () => {
        const [ann, alone] = [await start(first), await start(second)];
        const [id] = alone.id().split("/");
        await alone.close();
        for (const call of ["connect", "dial"]) {
          const began = performance.now();
          await ann[call](id, 1, 200).catch((e) => console.log(e.code, e.notRun, performance.now() - began > 190));
        }
        const client = ann.connect(id, 1, 600000);
        const bob = await start({ ...second, seed_host: ann.members()[0].address });
        await bob.start_port(1, "echo", 2, (msg) => msg);
        const reply = await (await client).request(7, "A", 600000);
        console.log(reply.index, reply, JSON.stringify(reply));
        await bob.close();
        await ann.close();
      })();`;
    const { output, exited } = start(t, command, [...args, script("late.js", source)]);
    assert.equal(await exited, 0, output.err);
    assert.equal(output.out, `${"ERR_UNKNOWN_MEMBER true true\n".repeat(2)}7 Uint8Array(1) [ 65 ] {"0":65}\n`);
    assert.doesNotMatch(output.err, /warning/);
  });
}

const register = require.resolve("kith-p2p/register");
const uses = `
  const other = p2pConfigDefault;
  console.log(typeof P2PNat.startP2P, typeof openPid, other.local_host, Buffer.from("hello").buffer.byteLength);`;

for (const [name, source] of Object.entries({
  "cjs.cjs": `
    const { P2PNat, p2pConfigDefault } = require("native/js_p2p.js");
    const { openPid } = require("./pi_js_builtin/js/p2p_pid");
    p2pConfigDefault.local_host = "changed";
    require("./esm_or_cjs.cjs");${uses}`,
  "esm.mjs": `
    import { P2PNat, p2pConfigDefault } from "native/js_p2p.js";
    import { openPid } from "p2p_pid.js";
    p2pConfigDefault.local_host = "changed";${uses}`,
})) {
  test(`register provides the modules of P2PNat to ${name}`, async (t) => {
    script("esm_or_cjs.cjs", 'if (require("native/js_p2p").p2pConfigDefault.local_host === "changed") throw new Error("not a copy")');
    const { output, exited } = start(t, process.execPath, ["--require", register, script(name, source)]);
    assert.equal(await exited, 0, output.err);
    assert.equal(output.out, "function function changed 5\n");
  });
}

test("process.exit in a thread ends the program", async (t) => {
  const file = script("exit.js", "exports.handle = () => process.exit(7);");
  const source = `
    const { openPid, P2PNat } = require(${JSON.stringify(require.resolve("kith-p2p"))});
    P2PNat.startP2P(${JSON.stringify(config("ann"))}).then(async (p2p) => {
      await p2p.start_port(1, "exit", 1, openPid(1, ${JSON.stringify(file)}, "handle"));
      const client = await p2p.connect("self", 1);
      await client.send("");
    });`;
  const { exited } = start(t, process.execPath, ["-e", source]);
  assert.equal(await exited, 7);
});
