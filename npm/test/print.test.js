// The package's output to a standard error that fails.
const assert = require("node:assert/strict");
const { spawn } = require("node:child_process");
const { once } = require("node:events");
const { closeSync, openSync, readdirSync, readFileSync, writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { text } = require("node:stream/consumers");
const { test } = require("node:test");
const { config, directory, node, start } = require("./cluster.js");

writeFileSync(join(directory, "fails.js"), `exports.f = () => { throw new Error("printed by the package") };`);
writeFileSync(
  join(directory, "main.js"),
  `const { P2PNat } = require("native/js_p2p.js"), { openPid } = require("p2p_pid.js");
  P2PNat.startP2P(${JSON.stringify(config("a"))}).then(async (p2p) => {
    await p2p.start_port(1, "", 2, require("./fails.js").f);
    await p2p.start_port(2, "", 2, openPid(1, "./fails.js", "f"));
    for (const port of [1, 1, 1, 2, 2, 2]) await (await p2p.connect("self", port, 600000)).request(0, "", 600000).catch(() => {});
    await p2p.close();
    process.once("beforeExit", () => {
      process.once("uncaughtException", () => console.log("only the program's own write has failed"));
      process.stderr.write("own");
    });
  });`,
);

for (const kind of ["a closed pipe", "a file that cannot be written"]) {
  test(`standard error is ${kind}`, async (t) => {
    const readOnly = openSync(join(directory, "fails.js"), "r");
    t.after(() => closeSync(readOnly));
    const stdio = ["ignore", "pipe", kind === "a closed pipe" ? "pipe" : readOnly];
    const child = spawn(node, ["--require", require.resolve("kith-p2p/register"), "main.js"], { cwd: directory, stdio });
    t.after(() => child.kill("SIGKILL"));
    child.stderr?.destroy();
    const [out, [code]] = await Promise.all([text(child.stdout), once(child, "exit")]);
    assert.deepEqual([code, out], [0, "only the program's own write has failed\n"]);
  });
}

/** Runs a program after replacing process.stderr.write. */
function runWithStderr(t, write, steps) {
  const source = `process.stderr.write = ${write};
    require("native/js_p2p.js").P2PNat.startP2P(${JSON.stringify(config("a"))}).then(async (p2p) => { ${steps} });`;
  return start(t, process.execPath, ["--require", require.resolve("kith-p2p/register"), "-e", source]);
}

/** Like the log of pm2, it writes one text at a time, and loses the waiting ones at the exit. */
const queueing = `(() => {
  const log = new stream.Writable({ write: (text, _, done) => { fs.writeSync(2, text); setImmediate(done) } });
  return log.write.bind(log);
})()`;

for (const [name, step] of [
  ["startP2P", ""],
  ["start_port", 'await p2p.start_port(1, "", 2, () => "");'],
]) {
  test(`an error right after ${name} does not wait behind the package's output`, async (t) => {
    const { exited, output } = runWithStderr(t, queueing, `${step} console.error(new Error("the reason")); process.exit(3);`);
    assert.equal(await exited, 3);
    assert.match(output.err, /Error: the reason\n +at /);
  });
}

test("a program starts although standard error never calls back", async (t) => {
  assert.equal(await runWithStderr(t, "() => true", 'await p2p.start_port(1, "", 2, () => ""); process.exit(3);').exited, 3);
});

test("while standard error is a full pipe, start_port resolves before the first handler runs", async (t) => {
  const source = `require("native/js_p2p.js").P2PNat.startP2P(${JSON.stringify(config("a"))}).then(async (p2p) => {
    process.stderr.write(Buffer.alloc(16 << 20));
    const call = () => p2p.connect("self", 1, 600000).then((client) => client.request(0, "", 600000), call);
    let state = "early";
    timers.promises.setTimeout(200).then(call).then((reply) => process.stdout.write(reply, () => process.exit(0)));
    await p2p.start_port(1, "", 2, () => state);
    state = "ready";
  });`;
  const child = spawn(process.execPath, ["--require", require.resolve("kith-p2p/register"), "-e", source], { cwd: directory });
  t.after(() => child.kill("SIGKILL"));
  assert.equal(await text(child.stdout), "ready");
});

test("the library prints only through print.ts", () => {
  const source = join(__dirname, "../src");
  const files = readdirSync(source, { recursive: true }).filter((name) => name.endsWith(".ts"));
  const printing = files.filter((name) => /(console\.(error|warn)|stderr\.write)\(/.test(readFileSync(join(source, name), "utf8")));
  assert.deepEqual(printing.sort(), ["bin.ts", "print.ts"]);
});
