// Each program in examples/js prints the same with `kith run` and in Node.js.
const assert = require("node:assert/strict");
const { cpSync, readFileSync, writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { test } = require("node:test");
const { binaryPath } = require("kith-p2p");
const { directory, node, start } = require("./cluster.js");

cpSync(join(__dirname, "../../examples/js"), directory, { recursive: true });
const onLoopback = readFileSync(join(directory, "p2p.js"), "utf8")
  .replace("0.0.0.0:38080", "127.0.0.1:0")
  .replaceAll(/\.\/tests\/(ca\/ca_cert|A\/a)/g, (_, name) => `./pki/${name === "A/a" ? "a" : "ca"}`);
writeFileSync(join(directory, "p2p.js"), onLoopback);
writeFileSync(join(directory, "p2p_request.js"), onLoopback.replace('"test port", 1', '"test port", 2'));

const register = ["--require", require.resolve("kith-p2p/register")];

/** Runs programs, and collects what they print. */
class Run {
  constructor(t, command) {
    this.t = t;
    this.command = command;
    this.programs = [];
  }

  /** Starts a script, and waits until it prints a text. */
  async script(file, args, pattern, env) {
    const [program, ...first] = this.command;
    const p = start(this.t, program, [...first, file, ...args], { env: { ...process.env, ...env } });
    this.programs.push(p);
    await p.until(pattern);
    p.address = /listening (\S+)/.exec(p.output.err)?.[1];
    return p;
  }

  /** Runs a command for a node, and waits until it has ended. */
  async kith(...args) {
    const p = start(this.t, binaryPath(), args);
    this.programs.push(p);
    await p.exited;
  }

  /** Interrupts a script and waits until it has ended. */
  async stop(p) {
    p.child.kill("SIGINT");
    await p.exited;
  }

  /** What all programs have printed, without what differs between two runs. */
  get output() {
    return this.programs.map(({ output: { out, err, code } }) => ({ out: plain(out), err: plain(err), code }));
  }
}

function plain(text) {
  return text
    .replace(/\/\d{13}\b/g, "/RUN")
    .replace(/127\.0\.0\.1:\d+/g, "ADDRESS")
    .replace(/^time=\S+/gm, "time=")
    .replace(/^ +at .*\n/gm, "");
}

const scenarios = {
  async "p2p.js"(run) {
    const p = await run.script("p2p.js", [], /^!+p2p.*\n/m);
    assert.match(p.output.out, /^!+p2p: undefined$/m);
    await run.kith("send", "self", "8080", "hello");
    await p.until(/reply ignored/);
    await run.stop(p);
  },

  async "p2p.js with replies"(run) {
    const p = await run.script("p2p_request.js", [], /^!+p2p.*\n/m);
    assert.match(p.output.out, /^!+p2p: undefined$/m);
    await run.kith("call", "self", "8080", "hello");
    await run.stop(p);
  },

  async "answer.js and ask.js"(run) {
    const answer = await run.script("answer.js", ["127.0.0.1:0"], /^port 8080/m);
    const ask = await run.script("ask.js", ["hello"], /HELLO/, { SEED: answer.address });
    await ask.exited;
    await answer.until(/b has left/);
    await run.kith("call", "self", "8080", "");
    await answer.until(/nothing to answer/);
    await run.stop(answer);
  },

  async "chat.js"(run) {
    const ann = await run.script("chat.js", ["ann"], /^port 9001/m, { LISTEN: "127.0.0.1:0" });
    const bob = await run.script("chat.js", ["bob", ann.address], /ann has joined/);
    await ann.until(/bob has joined/);
    await run.kith("--node", "ann", "send", "self", "9001", "hello");
    await bob.until(/ann: hello/);
    await run.stop(bob);
    await ann.until(/bob has left/);
    await run.stop(ann);
  },

  async "room.js and say.js"(run) {
    const room = await run.script("room.js", ["127.0.0.1:0"], /^port 9100/m);
    const ann = await run.script("say.js", ["ann"], /^node/m, { SEED: room.address });
    const bob = await run.script("say.js", ["bob", "hello"], /^node/m, { SEED: room.address });
    await ann.until(/bob has joined\nbob: hello/);
    await run.stop(bob);
    await ann.until(/bob has left/);
    await run.stop(ann);
    await run.stop(room);
  },

  async "service.ts"(run) {
    const service = await run.script("service.ts", ["127.0.0.1:0"], /^port 8080/m);
    await run.kith("call", "self", "8080", '{"add": 2, "to": "apples"}');
    await run.kith("call", "self", "8080", '{"add": 3}');
    await run.stop(service);
  },
};

/** Returns what the programs of a scenario print. */
async function outputOf(scenario, t, command) {
  const run = new Run(t, command);
  await scenario(run);
  return run.output;
}

for (const [name, scenario] of Object.entries(scenarios)) {
  test(`${name} prints the same with kith run and in Node.js`, async (t) => {
    const want = await outputOf(scenario, t, [binaryPath(), "run"]);
    assert.notEqual(want[0].err, "");
    assert.deepEqual(await outputOf(scenario, t, [node, ...register]), want);
  });
}
