// The languages that kith-p2p/register accepts.
const assert = require("node:assert/strict");
const { cpSync, mkdirSync, readFileSync, writeFileSync } = require("node:fs");
const { dirname, join } = require("node:path");
const { test } = require("node:test");
const { binaryPath } = require("kith-p2p");
const { directory, node, start } = require("./cluster.js");

const withEsbuild = require.resolve("kith-p2p/register");
const copy = join(directory, "node_modules/kith-p2p");
for (const file of ["lib", "package.json"]) cpSync(join(__dirname, "..", file), join(copy, file), { recursive: true });
const withoutEsbuild = join(copy, "lib/register.js");

const declaration = "{ using x = { [Symbol.dispose]: () => console.log(11) }; }";
const files = {
  "using.js": declaration,
  "using.mjs": `export {};\n${declaration}`,
  "types/color.ts": "export enum Color { Red = 5 }\nexport interface Shape { size: number }",
  "types/box/index.ts": "export class Box { constructor(readonly size: number) {} }",
  "import.ts": `
import { Color, Shape } from "./types/color.js";
import { Box } from "./types/box";
const shape: Shape = await Promise.resolve(new Box(6));
console.log(Color.Red + shape.size);`,
  "require.ts": `
import type { Shape } from "./types/color";
const shape: Shape = { size: require("./types/color.js").Color.Red };
console.log(shape.size + new (require("./types/box").Box)(6).size);`,
  "stale/package.json": '{ "imports": { "#price": "./price.js" } }',
  "stale/price.js": "exports.price = 100;",
  "stale/price.ts": "export const price: number = 11;",
  "stale/index.js": "exports.price = 100;",
  "stale/index.ts": 'export { price } from "./price";',
  "stale/import.ts": 'import { price } from "./price.js";\nconsole.log(price);',
  "stale/imports.ts": 'import { price } from "#price";\nconsole.log(price);',
  "stale/require.ts": 'console.log(Math.max(...["./price.js", "./price", "../stale", "#price"].map((name) => require(name).price)));',
  "stale/handler.mts": 'import { price } from "./cost.mjs";\nconsole.log(price);\nexport const f = () => {};',
  "stale/handler.mjs": "export const f = () => {};",
  "stale/cost.mjs": "export const price = 100;",
  "stale/cost.mts": "export const price: number = 11;",
  "stale/pid.cts": 'require("p2p_pid.js").openPid(1, "./handler.mjs", "f");',
  "native.mjs": 'import { P2PNat } from "native/js_p2p.js";\nif (P2PNat.startP2P) console.log(11);',
  "hook.mjs": "export const load = (url, context, next) => next(url, context);",
  "tracing.mjs": 'import module from "node:module";\nmodule.register("./hook.mjs", import.meta.url);',
  "throws.ts": "interface A {\n  a: 1;\n}\nenum B {}\nthrow new Error();",
};
for (const [name, source] of Object.entries(files)) {
  mkdirSync(dirname(join(directory, name)), { recursive: true });
  writeFileSync(join(directory, name), source);
}

async function run(t, command, ...args) {
  const { output, exited } = start(t, command, args);
  await exited;
  return output;
}

const stale = ["stale/import.ts", "stale/imports.ts", "stale/require.ts", "stale/pid.cts"];
const compiled = ["import.ts", "require.ts", ...stale];

test("kith run accepts the programs", async (t) => {
  for (const file of ["using.js", "using.mjs", ...compiled])
    assert.deepEqual(await run(t, binaryPath(), "run", file), { out: "11\n", err: "", code: 0 }, file);
});

for (const [register, list] of [
  [withoutEsbuild, ["using.js", "using.mjs", "native.mjs"]],
  [withEsbuild, compiled],
]) {
  for (const file of list) {
    test(`Node.js runs ${file}`, async (t) => {
      assert.deepEqual(await run(t, node, "--require", register, file), { out: "11\n", err: "", code: 0 });
    });
  }
}

test("Node.js runs a program that has a hook of its own, as tracing libraries do", async (t) => {
  const flags = ["--no-deprecation", "--require", withEsbuild, "--import", "./tracing.mjs"];
  assert.deepEqual(await run(t, node, ...flags, "native.mjs"), { out: "11\n", err: "", code: 0 });
});

test("Node.js prefers TypeScript to an earlier build in a handler without register", async (t) => {
  const script = "require(process.argv[1]).importHandler(process.argv[2])";
  const files = [join(dirname(withEsbuild), "p2pnat/import.js"), join(directory, "stale/handler.mts")];
  assert.equal((await run(t, node, "-e", script, ...files)).out, "11\n");
});

test("Node.js shows the line of an error in TypeScript", async (t) => {
  const { err, code } = await run(t, node, "--require", withEsbuild, "throws.ts");
  assert.equal(code, 1);
  assert.match(err, /throws\.ts:5:/);
});

test("register.d.ts has the modules and the names of `kith types`", () => {
  const [ours, theirs] = ["../register.d.ts", "../../script/kith.d.ts"].map((file) => readFileSync(join(__dirname, file), "utf8"));
  const modules = theirs.match(/^declare module "[^"]*p2p.*?^\}/gms).join("\n");
  const declared = new Set(ours.match(/"[^"]+"|\w+/g));
  const names = [...modules.matchAll(/^(?:declare| {2}export) \w+ ("[^"]+"|\w+)/gm)].map((match) => match[1]);
  assert.ok(names.includes("Reply"));
  assert.deepEqual(
    names.filter((name) => !declared.has(name)),
    [],
  );
});
