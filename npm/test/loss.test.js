// What a program prints, and how it exits, when its node stops.
const assert = require("node:assert/strict");
const { writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { test } = require("node:test");
const { config, directory, kith, start } = require("./cluster.js");

writeFileSync(join(directory, "handler.js"), 'exports.handle = () => "";');

const kill = () => process.kill(JSON.parse(kith("--node", "a", "status", "-o", "json")).pid, "SIGKILL");
const leave = () => kith("--node", "a", "leave");

const serve = 'await node.serve(1, { name: "x" }, () => "");';
const started = `const node = await Node.start(config); ${serve}`;
const inThread = 'await (await P2PNat.startP2P(config)).start_port(1, "x", 2, openPid(1, "./handler.js", "handle"));';
const killed = ["the node has ended with SIGKILL"];

/** Runs a program, stops its node, and resolves to its exit code and the reasons that it has printed. */
async function outcome(t, source, stop, run = (file) => start(t, process.execPath, [file])) {
  const file = join(directory, "service.js");
  writeFileSync(
    file,
    `const { Node, P2PNat, openPid } = require(${JSON.stringify(require.resolve("kith-p2p"))});
    const config = ${JSON.stringify(config("a"))};
    (async () => { ${source}; console.log("ready"); })();`,
  );
  const { output, exited, until } = run(file);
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

const supervised = (t) => (file) => start(t, process.execPath, [file], { stdio: ["ignore", "pipe", "pipe", "ipc"] });
const awaitsMessages = 'process.on("message", () => {});';

test("a service that only its IPC channel keeps running exits with 1", async (t) => {
  assert.deepEqual(await outcome(t, awaitsMessages + started, kill, supervised(t)), [1, killed]);
});

test("a worker of node:cluster exits with 1", async (t) => {
  const primary = (file) =>
    `const c = require("node:cluster"); c.setupPrimary({ exec: ${JSON.stringify(file)}, execArgv: [] }); c.fork().on("exit", process.exit)`;
  assert.deepEqual(await outcome(t, inThread, kill, (file) => start(t, process.execPath, ["-e", primary(file)])), [1, killed]);
});

const recovers = "node.ended.then(() => Node.start(config)).then((n) => n.close())";

test("a service that has started another node is not kept running by an unused IPC channel", async (t) => {
  assert.deepEqual(await outcome(t, `${started} ${recovers}`, kill, supervised(t)), [0, killed]);
});

// The timer does not keep the program running, so it fires only if the channel does.
const later = "setTimeout(() => process.exit(7), 500).unref()";
for (const [name, source, printed] of [
  ["listens for close", `node.once("close", () => ${later})`, []],
  ["has started another node", `${recovers}.then(() => ${later})`, killed],
]) {
  test(`the IPC channel keeps a service running that ${name}`, async (t) => {
    assert.deepEqual(await outcome(t, awaitsMessages + started + source, kill, supervised(t)), [7, printed]);
  });
}
