// What a program prints, and how it exits, when its node stops.
const assert = require("node:assert/strict");
const { writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { test } = require("node:test");
const { Node } = require("kith-p2p");
const { config, directory, kith, start } = require("./cluster.js");

writeFileSync(join(directory, "handler.js"), 'exports.handle = () => "";');

const kill = () => process.kill(JSON.parse(kith("--node", "a", "status", "-o", "json")).pid, "SIGKILL");
const leave = () => kith("--node", "a", "leave");

const serve = 'await node.serve(1, { name: "x" }, () => "");';
const started = `const node = await Node.start(config); ${serve}`;
const inThread = 'await (await P2PNat.startP2P(config)).start_port(1, "x", 2, openPid(1, "./handler.js", "handle"));';
const killed = ["the node has ended with SIGKILL"];

/** Runs a program, stops its node, and resolves to its exit code and the reasons that it has printed. */
async function outcome(t, source, stop) {
  const file = join(directory, "service.js");
  writeFileSync(
    file,
    `const { Node, P2PNat, openPid } = require(${JSON.stringify(require.resolve("kith-p2p"))});
    const config = ${JSON.stringify(config("a"))};
    (async () => { ${source}; console.log("ready"); })();`,
  );
  const { output, exited, until } = start(t, process.execPath, [file]);
  await until(/^ready$/m);
  await stop();
  return [await exited, [...output.err.matchAll(/at the node a are closed: (.*)/g)].map((match) => match[1])];
}

for (const [name, source, stop, ...want] of [
  ["a service", started, kill, 1, killed],
  ["a service", started, leave, 0, []],
  ["a service in a thread", inThread, kill, 1, killed],
  ["a service in a thread", inThread, leave, 0, []],
  ["a service that is attached to its own node", `const node = await Node.attach((await Node.start(config)).path); ${serve}`, leave, 0, []],
  ["a program without a port", "await Node.start(config)", kill, 0, []],
  ["a service with a listener", `${started} node.once("close", () => {})`, kill, 0, []],
  ["a service with an exit code", `${started} node.ended.then(() => { process.exitCode = 0; })`, kill, 0, killed],
  ["a service that starts another node", `${started} node.ended.then(() => Node.start(config)).then((n) => n.close())`, kill, 0, killed],
]) {
  test(`${name} exits with ${want[0]} after a ${stop.name}`, async (t) => assert.deepEqual(await outcome(t, source, stop), want));
}

test("a service fails when the node of another program leaves", async (t) => {
  const node = await Node.start(config("a"));
  t.after(() => node.close());
  const [code, reasons] = await outcome(t, `const node = await Node.attach("a"); ${serve}`, () => node.close());
  assert.deepEqual([code, reasons.length], [1, 1]);
});
