// What kith-p2p/register does after a signal, beside other listeners.
const assert = require("node:assert/strict");
const { test } = require("node:test");
const { setTimeout } = require("node:timers/promises");
const { Node } = require("kith-p2p");
const { config, start } = require("./cluster.js");

const register = `require(${JSON.stringify(require.resolve("kith-p2p/register"))});`;

/** Follows the convention of signal-exit: the last listener cleans up and lets the signal end the program. */
const polite = `process.on(signal, function last() {
  if (process.listeners(signal).length > 1) return;
  process.off(signal, last);
  console.log("cleaned");
  process.kill(process.pid, signal);
});`;

/** Signals itself during a call, which takes until the node has begun to leave. */
const service = `require("native/js_p2p.js").P2PNat.startP2P(${JSON.stringify(config("a"))}).then(async (p2p) => {
  const { close } = p2p, closing = new Promise((resolve) => { p2p.close = () => (resolve(), close.call(p2p)) });
  await p2p.start_port(1, "x", 2, async () => {
    process.kill(process.pid, signal);
    await closing;
    await require("node:timers/promises").setTimeout(50);
    console.log("completed");
    return "";
  });
  await p2p.service("x").request("", 600000).catch((e) => { if (e.code !== "ERR_CLOSED") throw e });
});`;

/** As tsx does, it adds a listener that only reports the signal, and does not count it. */
const hidden = `process.prependListener(signal, () => {});
const { listenerCount } = process;
process.listenerCount = (event) => listenerCount.call(process, event) - (event === signal ? 1 : 0);`;

const exitsLater = 'console.log("own"); setTimeout(() => process.exit(7), 200);';

for (const [name, signal, setup, out, code] of [
  ["alone", "SIGTERM", register, "completed\n", 0],
  ["beside a listener that is not counted", "SIGINT", register + hidden, "completed\n", 0],
  ["before a listener that waits to be the last", "SIGTERM", register + polite, "cleaned\ncompleted\n", 0],
  ["after a listener that waits to be the last", "SIGINT", polite + register, "cleaned\ncompleted\n", 0],
  ["beside the program's listener", "SIGTERM", `${register} process.on(signal, () => { ${exitsLater} });`, "own\n", 7],
  ["beside the program's listener for one signal", "SIGINT", `${register} process.once(signal, () => { ${exitsLater} });`, "own\n", 7],
  ["beside both kinds", "SIGTERM", `${register} ${polite} process.on(signal, () => { ${exitsLater} });`, "own\n", 7],
  ["beside both kinds, for one signal", "SIGTERM", `${register} process.once(signal, () => { ${exitsLater} }); ${polite}`, "own\n", 7],
  [
    "beside both kinds, if the program's listener removes itself",
    "SIGTERM",
    `${register} process.on(signal, function f() { process.off(signal, f); ${exitsLater} }); ${polite}`,
    "own\n",
    7,
  ],
  ["after both kinds", "SIGTERM", `process.once(signal, () => { ${exitsLater} }); ${polite} ${register}`, "own\n", 7],
  ["between both kinds", "SIGTERM", `process.once(signal, () => { ${exitsLater} }); ${register} ${polite}`, "own\n", 7],
  [
    "after a listener for one signal that adds another",
    "SIGINT",
    `process.once(signal, () => { process.once(signal, () => {}); ${exitsLater} }); ${register}`,
    "own\n",
    7,
  ],
  ["after a listener for one signal", "SIGTERM", `process.once(signal, () => console.log("own")); ${register}`, "own\ncompleted\n", 0],
  [
    "after a listener that removes itself",
    "SIGTERM",
    `process.on(signal, function f() { process.off(signal, f); console.log("own") }); ${register}`,
    "own\ncompleted\n",
    0,
  ],
  [
    "after a listener for one signal, beside one that is not counted",
    "SIGTERM",
    `process.once(signal, () => console.log("own")); ${register} ${hidden}`,
    "own\ncompleted\n",
    0,
  ],
  ["after the program's listener", "SIGTERM", `process.on(signal, () => { ${exitsLater} }); ${register}`, "own\n", 7],
  [
    "beside a listener that passes the signal on",
    "SIGTERM",
    `${register} process.once(signal, () => process.kill(process.pid, signal));`,
    "completed\n",
    0,
  ],
  [
    "after the program has removed its listener",
    "SIGTERM",
    `${register} process.on(signal, function f() { setTimeout(() => process.off(signal, f).kill(process.pid, signal), 10) });`,
    "completed\n",
    0,
  ],
]) {
  test(`${signal} ${name}`, async (t) => {
    const { exited, output } = start(t, process.execPath, ["-e", `const signal = "${signal}"; ${setup} ${service}`]);
    assert.deepEqual([await exited, output.out], [code, out], output.err);
  });
}

for (const [name, setup] of [
  ["on", `${register} process.on(signal, die);`],
  ["once", `${register} process.once(signal, die);`],
  ["on, before register", `process.on(signal, die); ${register}`],
  ["on, beside another listener", `${register} ${polite} process.on(signal, die);`],
  ["on, with a later signal", `${register} process.on(signal, () => { process.removeAllListeners(signal); setTimeout(again, 10) });`],
]) {
  test(`a listener that removes all listeners dies by the signal: ${name}`, async (t) => {
    const die = "const again = () => process.kill(process.pid, signal), die = () => { process.removeAllListeners(signal); again() };";
    const { child, exited, output } = start(t, process.execPath, ["-e", `const signal = "SIGTERM"; ${die} ${setup} ${service}`]);
    await exited;
    assert.deepEqual([child.signalCode, output.out], ["SIGTERM", ""], output.err);
  });
}

for (const [name, ending, code] of [
  ["process.exit", "process.exit(3)", 3],
  ["an uncaught error", 'throw new Error("broken")', 1],
]) {
  test(`${name} during the stop decides the exit code`, async (t) => {
    const program = `${register} require("native/js_p2p.js").P2PNat.startP2P(${JSON.stringify(config("a"))}).then(async (p2p) => {
      const { close } = p2p;
      p2p.close = () => (setTimeout(() => { ${ending} }), close.call(p2p));
      await p2p.start_port(1, "x", 2, () => new Promise(() => process.kill(process.pid, "SIGTERM")));
      p2p.service("x").request("", 600000).catch(() => {});
    });`;
    const { exited, output } = start(t, process.execPath, ["-e", program]);
    assert.equal(await exited, code, output.err);
    assert.equal(output.err.includes("broken"), code === 1, output.err);
  });
}

test("the stop delivers what an earlier listener for one signal sends", async (t) => {
  const count = 30_000; // more than a session takes at once
  const node = await Node.start(config("b"));
  t.after(() => node.close());
  let received = 0;
  await node.serve(1, { name: "records", mode: "send" }, () => void received++);
  const source = `let client;
    process.once("SIGTERM", () => { for (let i = 0; i < ${count}; i++) client.send("") });
    ${register}
    require("native/js_p2p.js").P2PNat.startP2P(${JSON.stringify(config("a", node))}).then(async (p2p) => {
      client = await p2p.connect("b", 1, 600000);
      process.kill(process.pid, "SIGTERM");
    });`;
  const { exited, output } = start(t, process.execPath, ["-e", source]);
  assert.equal(await exited, 0);
  assert.ok(!output.err.includes("Not sent"), output.err.slice(0, 1000));
  while (received < count) await setTimeout(10);
});

test("after a signal, process has its own methods again", async (t) => {
  const source = `const before = process.removeAllListeners; ${register}
    process.on("SIGTERM", () => setImmediate(() => process.exit(process.removeAllListeners === before ? 7 : 1)));
    setInterval(() => {}, 1000);
    process.kill(process.pid, "SIGTERM");`;
  assert.equal(await start(t, process.execPath, ["-e", source]).exited, 7);
});

test("a second signal does not wait", async (t) => {
  const twice = service.replace("await closing;", "await closing; process.kill(process.pid, signal); await new Promise(() => {});");
  const { exited, output } = start(t, process.execPath, ["-e", `const signal = "SIGINT"; ${register} ${twice}`]);
  assert.deepEqual([await exited, output.out], [1, ""], output.err);
  assert.doesNotMatch(output.err, /running/);
});
