// The handlers of service.js. Each message is a task, which service_linux_test.go describes.
const fs = require("node:fs");

const journal = fs.openSync("journal", "a");

/** @param {string} line */
const record = (line) => fs.writeSync(journal, `${line}\n`);

/**
 * Counts the milliseconds in which it runs, so it needs about the same CPU time on every machine.
 * @param {number} ms
 */
function compute(ms) {
  for (let i = 0; i < ms; i++) {
    for (const now = Date.now(); Date.now() === now;);
  }
}

/**
 * Occupies the thread. Only Node.js can do that without CPU time.
 * @param {number} ms
 */
function hold(ms) {
  if (process.env.SERVICE_RUNTIME === "node") Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
  else for (const end = Date.now() + ms; Date.now() < end;);
}

/** @param {Uint8Array} msg */
function perform(msg) {
  const task = JSON.parse(String(Buffer.from(msg)));
  if (task.Hold && Date.now() < task.Until) hold(task.Hold);
  if (task.Compute) {
    record("computing");
    compute(task.Compute);
    record("computed");
  }
  if (task.Print) {
    console.log("~".repeat(task.Print));
    for (let i = 0; i < 20_000; i++); // kith run checks its time limit only every 10,000 steps
  }
  if (task.Fail) throw new Error("planned failure");
  return task;
}

/** @param {{ Commands?: number, Size?: number }} task */
async function command({ Commands = 0, Size }, { p2p }) {
  for (let i = 0; i < Commands; i++) await p2p.service("commands").send(new Uint8Array(Size));
}

exports.event = async (reply, msg) => {
  const task = perform(msg);
  await command(task, reply);
  record(task.Number);
};

exports.request = async (reply, msg) => {
  await command(perform(msg), reply);
  reply.reply(msg);
};

let screen;

exports.update = async (reply, msg) => {
  const { Size } = perform(msg);
  screen ??= reply.p2p.connect("caller", 1, 60_000);
  await (await screen).send(String(Buffer.from(msg)).padEnd(Size));
};

compute(Number(process.env.SERVICE_LOAD));
record("loaded");
