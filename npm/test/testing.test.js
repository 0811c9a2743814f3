const assert = require("node:assert/strict");
const { existsSync, mkdirSync, mkdtempSync, readdirSync, writeFileSync } = require("node:fs");
const { dirname, join } = require("node:path");
const { test } = require("node:test");
const { Node, P2PNat } = require("kith-p2p");
const { testCluster } = require("kith-p2p/testing");
const { directory, kith, start } = require("./cluster.js");

/** @param {import("node:test").TestContext} t */
function clusterFor(t) {
  const cluster = testCluster();
  t.after(() => cluster.close());
  return cluster;
}

/** @param {P2PNat | Node} node */
function alive(node) {
  const members = node.members().filter((m) => m.state === "alive");
  return members.map((m) => m.name).sort();
}

test("after wait, members that were started at once know each other's ports and metadata", async (t) => {
  const cluster = clusterFor(t);
  const [a, b, c] = await Promise.all(["a", "b", "c"].map((name) => cluster.start(name)));
  for (let port = 1; port <= 5; port++) {
    await c.start_port(port, `echo${port}`, 2, (message) => message);
    c.set("last", `${port}`);
    await cluster.wait();
    for (const viewer of [a, b, c]) {
      const { ports, meta } = viewer.members().find((m) => m.name === "c");
      assert.deepEqual([ports.length, meta], [port, { last: `${port}` }]);
    }
    assert.equal(String(Buffer.from(await b.service(`echo${port}`).request("x"))), "x");
  }
});

test("a name keeps its key in a restart, also that of the first member", async (t) => {
  const cluster = clusterFor(t);
  const [a, b] = [await cluster.start("a"), await cluster.start("b")];
  const [key, generation] = a.id().split("/");
  await a.close();
  await cluster.wait();
  assert.deepEqual(alive(b), ["b"]);
  const again = await cluster.start("a", { version: [0, 2, 3] });
  await cluster.wait();
  const { id, version } = b.members().find((m) => m.name === "a" && m.state === "alive");
  assert.deepEqual([id, id.split("/")[0], version], [again.id(), key, [0, 2, 3]]);
  assert.notEqual(id.split("/")[1], generation);
});

test("wait notices a member that has crashed", async (t) => {
  const cluster = clusterFor(t);
  const a = await cluster.start("a");
  const b = await Node.start(cluster.config("b"));
  await cluster.wait();
  process.kill(JSON.parse(kith("--node", b.path, "status", "-o", "json")).pid, "SIGKILL");
  await cluster.wait();
  assert.deepEqual(alive(a), ["a"]);
});

test("nodes that were started with config are seeds, are awaited and are stopped", async (t) => {
  const cluster = clusterFor(t);
  const a = await Node.start(cluster.config("a"));
  const b = await P2PNat.startP2P(JSON.stringify(cluster.config("b")));
  await b.start_port(1, "x", 2, () => "");
  await cluster.wait();
  assert.equal(a.members().find((m) => m.name === "b").ports.length, 1);
  await cluster.close();
  await a.ended;
  assert.throws(() => b.id(), { code: "ERR_CLOSED" });
});

test("light members are no seeds, and need not know each other", async (t) => {
  const cluster = clusterFor(t);
  const a = await cluster.start("a");
  for (const name of ["x", "y"]) await cluster.start(name, { light: true, local_host: undefined });
  await cluster.wait();
  assert.deepEqual(alive(a), ["a", "x", "y"]);
});

test("clusters with the same names are separate, and commands do not find them", async (t) => {
  const clusters = [clusterFor(t), clusterFor(t)];
  const members = await Promise.all(clusters.flatMap((cluster, i) => [cluster.start("a"), cluster.start(`b${i}`)]));
  await Promise.all(clusters.map((cluster) => cluster.wait()));
  assert.deepEqual(members.map(alive).map(String), ["a,b0", "a,b0", "a,b1", "a,b1"]);
  await assert.rejects(Node.attach("a"), { code: "ENONODE" });
});

test("a failed start leaves the cluster usable, and close waits for a start", async (t) => {
  const cluster = clusterFor(t);
  await assert.rejects(cluster.start("../a"), { code: "ERR_INVALID_CERTIFICATE", message: /name "..\/a": letters/ });
  await assert.rejects(cluster.start(), { code: "ERR_INVALID_ARG_VALUE" });
  await assert.rejects(cluster.start("a", { phi: 3 }), { code: "ERR_INVALID_CONFIG" });
  const files = dirname(cluster.config("a").cert_file);
  const starting = cluster.start("a");
  await cluster[Symbol.asyncDispose]();
  const a = await starting;
  assert.throws(() => a.id(), { code: "ERR_CLOSED" });
  assert.ok(!existsSync(files));
  await assert.rejects(cluster.start("a"), { code: "ERR_CLOSED" });
});

for (const [name, end, subdirectory] of [
  ["close", "await cluster.close()", "tmp"],
  ["an exit without close", "process.exit()", "tmp"],
  ["close, with a TMPDIR that is too long for a socket", "await cluster.close()", "t".repeat(110)],
  // 76 bytes leave room for the socket, but not for its temporary name.
  ["close, with a TMPDIR that is nearly too long", "await cluster.close()", "t".repeat(Math.max(1, 76 - `${directory}/hXXXXXX/`.length))],
]) {
  test(`an ES module leaves no file after ${name}`, async (t) => {
    const home = join(mkdtempSync(join(directory, "h")), subdirectory);
    mkdirSync(home);
    const source = `import { testCluster } from ${JSON.stringify(require.resolve("kith-p2p/testing"))};
      const cluster = testCluster();
      await Promise.all([cluster.start("a"), cluster.start("b"), cluster.wait()]);
      ${end}`;
    const env = { ...process.env, HOME: home, TMPDIR: home, XDG_RUNTIME_DIR: home };
    const { exited, output } = start(t, process.execPath, ["--input-type=module", "-e", source], { cwd: home, env });
    assert.equal(await exited, 0, output.err);
    const shared = ["kith", join("kith", "starting")]; // the user's runtime directory, which all nodes use
    assert.deepEqual(readdirSync(home, { recursive: true }), shared);
  });
}

test("in a context without the symbols of using, compiled code can dispose of a cluster and its members", async (t) => {
  const program = `const { testCluster } = require("kith-p2p/testing");
    (async () => {
      await using cluster = testCluster();
      await using a = await cluster.start("a");
      await a.start_port(1, "", 2, () => "");
      using client = await a.connect("self", 1, 600000);
    })().then(() => console.log("disposed"));`;
  const stdin = { contents: program, resolveDir: __dirname };
  const options = { stdin, bundle: true, write: false, platform: "node", target: "node26", conditions: [] };
  const [{ text }] = require("esbuild").buildSync(options).outputFiles;
  const globals =
    "{ require, process, console, Buffer, performance, queueMicrotask, AbortController, AbortSignal, URL, __filename, __dirname }";
  writeFileSync(join(directory, "context.js"), `require("node:vm").runInNewContext(${JSON.stringify(text)}, ${globals});`);
  const { exited, output } = start(t, process.execPath, ["context.js"]);
  assert.deepEqual([await exited, output.out], [0, "disposed\n"], output.err);
});
