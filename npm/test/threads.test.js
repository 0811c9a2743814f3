// What the threads of openPid load, and how they get on with the rest of the process.
const assert = require("node:assert/strict");
const { mkdirSync, writeFileSync } = require("node:fs");
const { dirname, join } = require("node:path");
const { test } = require("node:test");
const { config, directory, node, start } = require("./cluster.js");

const pathOf = (name) => JSON.stringify(require.resolve(name));
const register = require.resolve("kith-p2p/register");

const decorated = `const inject = (..._: unknown[]) => {};
class Service { constructor(@inject db: unknown) {} }
export const handle = () => "hello";`;

const files = {
  "plain.js": 'exports.handle = () => "hello";',
  "posts.js": `const { parentPort } = require("node:worker_threads");
    for (const message of [3, null, "text", {}, { stop: 1 }, { flush: "" }, { exit: 3 }]) parentPort.postMessage(message);
    parentPort.on("message", () => process.exit(4));
    exports.handle = () => "hello";`,
  "exits.js": 'exports.handle = (_, msg) => (msg.byteLength > 0 ? "" : process.exit(5));',
  "native.js": 'require("native/js_p2p.js"); exports.handle = () => "hello";',
  "words.ts": 'export enum Word { Hello = "hello" }',
  "typed.ts": 'import { Word } from "./words.js"; export const handle = (): string => Word.Hello;',
  "decorated.ts": decorated,
  // A project's compiler with its own settings. Like ts-node, it lets the previous loader read the file.
  "compiler.js": `const previous = require.extensions[".ts"] ?? require.extensions[".js"];
    const options = { loader: "ts", format: "cjs", tsconfigRaw: { compilerOptions: { experimentalDecorators: true } } };
    require.extensions[".ts"] = (module, file) => {
      const compile = module._compile;
      module._compile = (code) => compile.call(module, require(${pathOf("esbuild")}).transformSync(code, options).code, file);
      previous(module, file);
    };`,
  "module/package.json": '{ "type": "module" }',
  "module/effect.ts": "globalThis.runs = (globalThis.runs ?? 0) + 1; export const unused: number = 1; export interface Shape {}",
  "module/format.ts": "globalThis.format = typeof require;",
  "module/unused.ts": `import { unused } from "./effect.ts"; import "./format.ts";
    export const handle = (): string => [globalThis.runs, globalThis.format, import.meta.url.endsWith("/unused.ts")].join();`,
  "module/unmarked.ts": `import "./effect.ts"; import { Shape } from "./effect.ts";
    export const handle = (_: Shape) => (globalThis.runs === 1 ? "hello" : globalThis.runs);`,
  "commonjs/package.json": '{ "type": "commonjs" }',
  "commonjs/exports.ts": 'export const handle = (): string => "hello";',
  "commonjs/text.ts": "exports.handle = function f(): string { return String(f).slice(10, 22) + '|' };",
  // A loader for import that this package has no name for.
  "hooks.mjs": `export const load = (url, context, next) =>
    url.endsWith(".ts") ? { format: "module", source: 'export const handle = () => "hello"', shortCircuit: true } : next(url, context);`,
  "other.ts": 'export const handle = (): string => "not from the loader";',
  "typo.js": "\n\nconsole.log(1;",
  "typo.mjs": "\n\nconsole.log(1;",
  "imports-typo.mjs": 'import "./typo.mjs";',
  "throws.js": '\n\nthrow Object.assign(new Error("no"), { code: "MINE" });',
  "requires.js": 'require("./throws.js");',
  "throws.ts": 'interface A {\n}\nthrow new Error("no");\nexport {};',
  "json.mjs": '\n\nJSON.parse("{");',
  "null.js": "throw null;",
};
for (const [name, source] of Object.entries(files)) {
  mkdirSync(dirname(join(directory, name)), { recursive: true });
  writeFileSync(join(directory, name), source);
}

/** Starts a program that has openPid and P2PNat. */
function run(t, node, flags, source) {
  writeFileSync(join(directory, "main.js"), `const { P2PNat, openPid } = require(${pathOf("kith-p2p")});\n${source}`);
  return start(t, node, [...flags, "main.js"]);
}

/** Prints the reply of a handler. */
const call = (file) => `P2PNat.startP2P(${JSON.stringify(config("a"))}).then(async (p2p) => {
  await p2p.start_port(1, "x", 2, openPid(1, "${file}", "handle"));
  console.log(String(Buffer.from(await p2p.service("x").request("", 600000))));
  await p2p.close();
});`;

for (const [name, flags, source] of [
  ["a handler that uses parentPort", [], call("./posts.js")],
  ["a handler in TypeScript without register", [], call("./typed.ts")],
  ["a handler in TypeScript by the name of its JavaScript", [], call("./typed.js")],
  ["a handler that imports a type like a value", [], call("./module/unmarked.ts")],
  ["a handler with export in a CommonJS package", [], call("./commonjs/exports.ts")],
  ["a handler with an unknown loader", ["--loader", "./hooks.mjs"], call("./other.ts")],
  ["a handler that needs register, which the program has loaded", [], `require(${JSON.stringify(register)}); ${call("./native.js")}`],
  ["a handler with the project's compiler", ["-r", "./compiler.js"], call("./decorated.ts")],
  ["a handler with the project's compiler before register", ["-r", "./compiler.js", "-r", register], call("./decorated.ts")],
  ["a handler with the project's compiler after register", ["-r", register, "-r", "./compiler.js"], call("./decorated.ts")],
  ["an import beside a compiler for require", ["-r", "./compiler.js", "-r", register], importsTyped()],
]) {
  test(`Node.js runs ${name}`, async (t) => {
    const { exited, output } = run(t, node, flags, source);
    assert.deepEqual([await exited, output.out], [0, "hello\n"], output.err);
  });
}

for (const [file, want] of [
  ["./module/unused.ts", "1,undefined,true\n"],
  ["./commonjs/text.ts", "()         {|\n"],
]) {
  test(`Node.js removes the types of ${file} itself`, async (t) => {
    const { exited, output } = run(t, node, [], call(file));
    assert.deepEqual([await exited, output.out], [0, want], output.err);
  });
}

test("Node.js runs a handler in watch mode", async (t) => {
  const { child, output, until } = run(t, node, ["--watch"], call("./plain.js"));
  await until(/(Completed|Failed) running/);
  child.kill();
  assert.match(output.out, /hello\n.*Completed/s, output.err);
});

test("Node.js exits when a handler calls process.exit", async (t) => {
  assert.equal(await run(t, node, [], call("./exits.js")).exited, 5);
});

test("Node.js exits with the handler's code although the main thread is busy", async (t) => {
  const source = `P2PNat.startP2P(${JSON.stringify(config("a"))}).then(async (p2p) => {
      await p2p.start_port(1, "x", 2, openPid(1, "./exits.js", "handle"));
      const client = await p2p.connect("self", 1, 600000);
      await client.request(0, "stay", 600000);
      const reply = client.request(0, "", 600000);
      setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000));
      await reply;
    });`;
  const { exited, output } = run(t, node, [], source);
  assert.equal(await exited, 5, output.err);
});

test("Node.js names the place of an error while a handler loads", async (t) => {
  const places = {
    "typo.js": /typo\.js:3\b/,
    "typo.mjs": /typo\.mjs:3\b/,
    "imports-typo.mjs": /\/typo\.mjs:3\b/,
    "requires.js": /^MINE Error: no\n.*throws\.js:3:/,
    "throws.ts": /throws\.ts:3:/,
    "json.mjs": /^undefined SyntaxError: .*json\.mjs:3:/s,
    "null.js": /^undefined Error: null\n/,
  };
  const source = `for (const file of ${JSON.stringify(Object.keys(places))})
      try { openPid(1, file, "handle") } catch (e) { console.log(JSON.stringify(e.code + " " + e.stack)) }`;
  const { exited, output } = run(t, node, [], source);
  assert.equal(await exited, 0, output.err);
  const stacks = output.out.trim().split("\n");
  for (const [i, place] of Object.values(places).entries()) {
    assert.match(JSON.parse(stacks[i]), place);
    assert.match(stacks[i], /main\.js:3:/);
  }
});

test("Node.js names the line of an error in TypeScript that JavaScript has required", async (t) => {
  const { exited, output } = run(t, node, ["-r", register], 'require("./throws.ts")');
  assert.equal(await exited, 1);
  assert.match(output.err, /throws\.ts:3:/);
});

function importsTyped() {
  return 'import("./typed.ts").then(({ handle }) => console.log(handle()))';
}

test("the loaders for import are recognized by their flags", (t) => {
  const { importLoader } = require(join(register, "../register/typescript.js"));
  const { execArgv, env } = process;
  t.after(() => Object.assign(process, { execArgv, env }));
  for (const [flags, options, want] of [
    [["--import", "tsx"], "", "tsx"],
    [["--import=tsx/esm"], "", "tsx"],
    [["--import", "./trace.js", "--import", "file:///a%20b/node_modules/tsx/dist/loader.mjs"], "", "tsx"],
    [[], '--no-warnings --loader "/a b/node_modules/ts-node/esm.mjs"', "ts-node"],
    [["--require", "tsx/cjs", "-r", "ts-node/register"], "", undefined],
    [["--import", "ts-node/register", "--import", "tsx-other", "--import", "./tsx/setup.js"], "", undefined],
  ]) {
    Object.assign(process, { execArgv: flags, env: { NODE_OPTIONS: options } });
    assert.equal(importLoader()?.name, want, `${flags} ${options}`);
  }
});
