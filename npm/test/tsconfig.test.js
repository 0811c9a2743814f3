// `kith run` and Node.js obey the same settings of tsconfig.json.
const assert = require("node:assert/strict");
const { cpSync, mkdirSync, writeFileSync } = require("node:fs");
const { dirname, join } = require("node:path");
const { test } = require("node:test");
const { binaryPath } = require("kith-p2p");
const { directory, node, start } = require("./cluster.js");

const register = require.resolve("kith-p2p/register");
const copy = join(directory, "node_modules/kith-p2p");
for (const file of ["lib", "package.json"]) cpSync(join(__dirname, "..", file), join(copy, file), { recursive: true });

const fields = `
class Row { constructor(data: object) { Object.assign(this, data); } }
class Order extends Row { item!: string; } // @decorator
console.log(new Order({ item: "pizza" }).item);`;
const decorator = `
const route = (_: unknown, name: unknown) => console.log(typeof name);
class Shop { @route orders() {} }`;
const options = (compilerOptions) => JSON.stringify({ compilerOptions });
const old = options({ target: "ES2020", experimentalDecorators: true });
const metadata = options({ experimentalDecorators: true, emitDecoratorMetadata: true });

const paths = (paths, baseUrl) => options({ paths, baseUrl });
const importing = (name) => `import value from "${name}"; console.log(value);`;
const refused = /Kith does not apply "paths" of .*tsconfig\.json; import "\.\/config\.ts" instead, or use a name that "imports"/;

const typeImport = 'import { type Order } from "./orders.ts"; console.log("main");';
const mode = "console.log((function (this: unknown) { return this === undefined; })());";

const projects = {
  verbatim: [options({ verbatimModuleSyntax: true }), typeImport, /^orders\nmain\n$/],
  elided: ["", typeImport, /^main\n$/],
  strict: [options({ strict: true }), mode, /^true\n$/],
  sloppy: [options({ strict: true, alwaysStrict: false }), mode, /^false\n$/],
  target: ['\ufeff{ "include": ["**/*"], /* " */ "compilerOptions": { "target": "es6", // old\r\n }, }', fields, /^pizza\n$/],
  define: [options({ target: "ES2020", useDefineForClassFields: true }), fields, /^undefined\n$/],
  standard: ["", decorator, /^object\n$/],
  list: ['{ "extends": ["../base", "exported/new"] }', fields + decorator, /^undefined\nstring\n$/],
  package: ['{ "extends": "@org/base" }', fields, /^pizza\n$/],
  missing: ['{ "extends": "exported/gone" }', fields, /extends "exported\/gone", which is missing; install or copy it/],
  cycle: ['{ "extends": "./tsconfig.json" }', fields, /extends itself/],
  metadata: [metadata, decorator, /cannot apply emitDecoratorMetadata; compile the project with tsc/],
  undecorated: [metadata, fields, /^undefined\n$/],
  shadow: [paths({ config: ["./gone.ts", "./config.ts"] }, "src"), importing("config"), refused],
  required: [paths({ "*": ["./src/*"] }), 'require("config");', refused],
  pattern: [paths({ "*": ["./*"], "@/*": ["./src/*"] }), importing("@/config.js"), refused],
  inherited: ['{ "extends": "../paths" }', importing("config"), refused],
  baseUrl: [paths(undefined, "src"), importing("config"), /Kith does not apply "baseUrl"/],
  relative: [paths({ "*": ["./src/*"] }), importing("./config.ts"), /^own\n$/],
  imports: [paths({ "#config": ["./src/config.ts"] }), importing("#config"), /^own\n$/],
  catchAll: [paths({ "*": ["types/*", "../node_modules/*"] }, "."), importing("config"), /^package\n$/],
  declared: [paths({ config: ["../config.d.ts"] }), importing("config"), /^package\n$/],
  namesake: [paths(undefined, "src"), importing("main"), /^package\n$/],
};
const files = {
  "base.json": old,
  "paths.json": paths({ config: ["./inherited/src/config"] }),
  "config.d.ts": "",
  "imports/package.json": '{ "imports": { "#config": "./src/config.ts" } }',
  "node_modules/config/index.js": 'module.exports = "package";',
  "node_modules/main/index.js": 'module.exports = "package";',
  "node_modules/@org/base/tsconfig.json": old,
  "node_modules/exported/package.json": '{ "exports": { "./new": "./configs/new.json" } }',
  "node_modules/exported/configs/new.json": options({ target: "ESNext" }),
};
for (const [name, [config, source]] of Object.entries(projects)) {
  files[`${name}/tsconfig.json`] = config;
  files[`${name}/src/main.ts`] = source;
  files[`${name}/src/config.ts`] = 'export default "own";';
  files[`${name}/src/orders.ts`] = 'export interface Order {} console.log("orders");';
}
for (const [name, text] of Object.entries(files)) {
  mkdirSync(dirname(join(directory, name)), { recursive: true });
  writeFileSync(join(directory, name), text);
}

async function run(t, command, ...args) {
  const { output, exited } = start(t, command, args);
  await exited;
  return output.out + output.err;
}

for (const [name, [, , want]] of Object.entries(projects)) {
  const file = `${name}/src/main.ts`;
  test(`kith run with the project ${name}`, async (t) => assert.match(await run(t, binaryPath(), "run", file), want));
  test(`Node.js with the project ${name}`, async (t) => assert.match(await run(t, node, "--require", register, file), want));
}

test("Node.js asks for esbuild instead of ignoring tsconfig.json", async (t) => {
  const printed = await run(t, node, "--require", join(copy, "lib/register.js"), "target/src/main.ts");
  assert.match(printed, /depends on tsconfig\.json.*npm install esbuild/);
});

test("Node.js obeys tsconfig.json for a handler without register", async (t) => {
  const [loader, handler] = [join(dirname(register), "p2pnat/import.js"), join(directory, "target/src/main.ts")];
  const script = "require(process.argv[1]).importHandler(process.argv[2])";
  assert.match(await run(t, node, "-e", script, loader, handler), /^pizza\n/);
});
