// What the other side learns when a program or its receiver crashes.
const assert = require("node:assert/strict");
const { readFileSync, writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { test } = require("node:test");
const { setTimeout } = require("node:timers/promises");
const { Node } = require("kith-p2p");
const { config, directory, kith, start } = require("./cluster.js");

const status = (name) => JSON.parse(kith("--node", name, "status", "-o", "json"));

async function eventually(done) {
  while (!done()) await setTimeout(200);
}

/** Runs a member that offers a service of its own name, and executes last when it is called. */
async function provide(t, seed, name, last) {
  const file = join(directory, `${name}.js`);
  writeFileSync(
    file,
    `require(${JSON.stringify(require.resolve("kith-p2p"))}).Node.start(${JSON.stringify(config(name, seed))}).then(async (node) => {
      await node.serve(1, { name: "${name}", mode: "send" }, () => void setImmediate(() => { ${last} }));
      console.log("ready");
    });`,
  );
  const program = start(t, process.execPath, [file]);
  await program.until(/^ready$/m);
  await eventually(() => new RegExp(`\\b${name}\\b`).test(kith("--node", "a", "ports")));
  return program;
}

test("only an uncaught error of the last provider is a problem", async (t) => {
  const seed = await Node.start(config("a"));
  t.after(() => seed.close());
  for (const [name, last] of [
    ["ann", 'process.kill(process.pid, "SIGTERM")'],
    ["bob", 'process.once("uncaughtException", () => node.close()); throw new Error("handled")'],
    ["b", 'throw new Error("bug")'],
  ]) {
    const { exited } = await provide(t, seed, name, last);
    await seed.send(name, 1, "");
    await exited;
  }
  const lost = () => /no member offers (@\w+(, )?)+/.exec(kith("--node", "a", "status"))?.[0];
  await eventually(lost);
  assert.equal(lost(), "no member offers @b");
});

test("close reports an earlier loss, but not to another program", async (t) => {
  const seed = await Node.start(config("a"));
  t.after(() => seed.close());
  const printed = t.mock.method(console, "error", () => {});
  const { exited } = await provide(t, seed, "b", "");
  await seed.send("b", 1, "first");
  const { pid } = status("b");
  process.kill(pid, "SIGSTOP");
  await eventually(() => readFileSync(`/proc/${pid}/stat`, "utf8").includes(") T "));
  try {
    await seed.send("b", 1, "lost");
    // A message that still waits in the node would reach the next b.
    while (!/^kith_client_calls_total\{.*result="ok".*\} 2$/m.test(await seed.metrics())) await setTimeout(20);
  } finally {
    process.kill(pid, "SIGKILL");
  }
  await exited;

  await provide(t, seed, "b", "");
  const other = await Node.attach("a");
  await other.send("b", 1, "");
  await other.close();
  assert.equal(printed.mock.callCount(), 0);
  await assert.rejects(seed.close(), { code: "EUNCONFIRMED" });
  assert.match(printed.mock.calls[0].arguments[0], /^Not sent: close: .* unconfirmed: port 1 of b/);
});
