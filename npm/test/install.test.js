// The packages of npm/dist and npm/standalone, installed by each package manager and bundled by each bundler.
const assert = require("node:assert/strict");
const { execFile } = require("node:child_process");
const { copyFileSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } = require("node:fs");
const { dirname, join } = require("node:path");
const { after, before, test } = require("node:test");
const { promisify } = require("node:util");
const esbuild = require("esbuild");
const webpack = promisify(require("webpack"));
const { binaryPath } = require("kith-p2p");
const { config, directory } = require("./cluster.js");
const { startRegistry, tarballs } = require("./registry.js");

const tool = (path) => join(__dirname, "../node_modules", path);

let registry;
before(async () => {
  registry = await startRegistry();
});
after(() => {
  registry.stop();
  assert.ok(!registry.missing.includes("/kith"), "a package manager has asked for the package kith, which is not ours");
});

/** Returns the output of a command. Its environment has no KITH_BINARY, no settings of the user and no other registry. */
async function run(cwd, [command, ...args], more = {}) {
  const env = {
    PATH: process.env.PATH,
    HOME: directory,
    XDG_RUNTIME_DIR: directory,
    npm_config_registry: registry.url,
    npm_config_audit: "false",
    npm_config_update_notifier: "false",
    pnpm_config_registry: registry.url,
    ...more,
  };
  const failed = (e) => Promise.reject(new Error(`${e.message}${e.stdout}(${e.signal ?? e.code})`));
  return (await promisify(execFile)(command, args, { cwd, env }).catch(failed)).stdout;
}

/** Creates a directory with these files. */
function project(name, files) {
  const path = join(directory, name);
  mkdirSync(path, { recursive: true });
  for (const [file, text] of Object.entries(files)) writeFileSync(join(path, file), text);
  return path;
}

const answer = `
  Node.start(${JSON.stringify(config("a"))}).then(async (node) => {
    await node.serve(1, { name: "upper" }, (message) => String(message.data).toUpperCase());
    console.log(String(await node.request("self", 1, "hello")));
    await node.close();
  }).catch((e) => console.log(e.code, e.message));`;

const inThread = `
  P2PNat.startP2P(${JSON.stringify(config("a"))}).then(async (p2p) => {
    await p2p.start_port(1, "thread", 2, openPid(1, "./handler.cjs", "handle"));
    console.log(Buffer.from(await (await p2p.connect("self", 1)).request(0, "")).toString());
    await p2p.close();
  });`;

const programs = {
  "package.json": '{ "private": true, "dependencies": { "kith-p2p": "*" } }',
  "app.cjs": `const { Node } = require("kith-p2p");${answer}`,
  "app.mjs": `import { Node } from "kith-p2p";${answer}`,
  "thread.mjs": `import { openPid, P2PNat } from "kith-p2p";${inThread}`,
  "script.mjs": `import { P2PNat } from "native/js_p2p.js"; import { openPid } from "p2p_pid.js";${inThread}`,
  "handler.cjs": 'exports.handle = () => "THREAD";',
};

const pnpm = tool("pnpm/pnpm");
const yarn1 = [process.execPath, tool("yarn-classic/bin/yarn.js"), "--silent"];
const yarn4 = [process.execPath, tool("@yarnpkg/cli-dist/bin/yarn.js")];

/** Returns the arguments of a command of the README, after the path of its program. */
const quoted = (command, program) => [...program, ...command.split(" ").slice(1)];

/** For each package manager: its files, and the commands that install, run kith and run Node.js. */
const managers = {
  pnpm: () => [{ ".npmrc": `registry=${registry.url}` }, [pnpm, "install"], quoted("pnpm exec kith", [pnpm]), ["node"]],
  "Yarn 1": () => [{ ".yarnrc": `registry "${registry.url}"` }, [...yarn1, "install"], quoted("yarn kith", yarn1), ["node"]],
  "Yarn 4 with Plug'n'Play": () => {
    const settings = { npmRegistryServer: registry.url, unsafeHttpWhitelist: ["127.0.0.1"], enableTelemetry: false, nodeLinker: "pnp" };
    const files = { ".yarnrc.yml": JSON.stringify(settings), "yarn.lock": "" };
    return [files, [...yarn4, "install"], quoted("yarn kith", yarn4), [...yarn4, "node"]];
  },
};

for (const [name, describe] of Object.entries(managers)) {
  test(`${name} installs the command and the library`, async () => {
    const [files, install, kith, node] = describe();
    const path = project(name, { ...programs, ...files });
    await run(path, install);
    assert.match(await run(path, [...kith, "version"]), /^kith /);
    assert.equal(await run(path, [...node, "app.cjs"]), "HELLO\n");
    assert.equal(await run(path, [...node, "--require", "kith-p2p/register", "script.mjs"]), "THREAD\n");
  });
}

const [standalone] = readdirSync(join(__dirname, "../standalone"));

/** For each package manager: its files, and the commands that install without a network, run kith and run Node.js. */
const offline = {
  npm: [{}, ["npm", "install", "--offline", "--omit=optional", "--ignore-scripts"], ["npx", "--offline", "kith"], ["node"]],
  pnpm: [{}, [pnpm, "install", "--offline"], [pnpm, "exec", "kith"], ["node"]],
  "Yarn 1": [{}, [...yarn1, "install", "--offline"], [...yarn1, "kith"], ["node"]],
  "Yarn 4 with Plug'n'Play": [
    { ".yarnrc.yml": JSON.stringify({ enableNetwork: false, enableTelemetry: false, nodeLinker: "pnp" }), "yarn.lock": "" },
    [...yarn4, "install"],
    [...yarn4, "kith"],
    [...yarn4, "node"],
  ],
};

/** Creates a project whose only dependency is the standalone tarball. */
function vendoring(name, files) {
  const manifest = JSON.stringify({ private: true, dependencies: { "kith-p2p": `file:./${standalone}` } });
  const path = project(name, { ...programs, ...files, "package.json": manifest });
  copyFileSync(join(__dirname, "../standalone", standalone), join(path, standalone));
  return path;
}

for (const [name, [files, install, kith, node]] of Object.entries(offline)) {
  test(`${name} installs the standalone tarball without a network`, async () => {
    const path = vendoring(`standalone with ${name}`, files);
    await run(path, install);
    assert.match(await run(path, [...kith, "version"]), /^kith /);
    assert.equal(await run(path, [...node, "app.cjs"]), "HELLO\n");
    assert.equal(await run(path, [...node, "--require", "kith-p2p/register", "script.mjs"]), "THREAD\n");
  });
}

test("the error names the systems of a standalone tarball that lacks this one", async () => {
  const path = vendoring("another system", {});
  await run(path, offline.npm[1]);
  const system = `${process.platform}-${process.arch}`;
  renameSync(join(path, "node_modules/kith-p2p/bin", system), join(path, "node_modules/kith-p2p/bin/win32-arm64"));
  assert.match(await run(path, ["node", "app.mjs"]), new RegExp(`^ENONODE .* has the command for win32-arm64; .* built for ${system},`));
});

const globalInstallations = { "a registry": quoted("npm install -g kith-p2p", ["npm"]), files: ["npm", "install", "-g", ...tarballs] };
for (const [name, install] of Object.entries(globalInstallations)) {
  test(`npm install -g installs the command from ${name}`, async () => {
    const prefix = project(`global from ${name}`, {});
    await run(prefix, [...install, "--prefix", prefix]);
    assert.match(await run(prefix, ["bin/kith", "version"]), /^kith /);
  });
}

test("npx runs the command outside of a project", async () => {
  assert.match(await run(project("npx", {}), [...quoted("npx kith-p2p", ["npx"]), "version"]), /^kith /);
});

/** Each function writes one file for Node.js. It needs no settings for this package. */
const bundlers = {
  async esbuild(entry, outfile, format) {
    const { warnings } = await esbuild.build({ entryPoints: [entry], outfile, format, bundle: true, platform: "node", minify: true });
    assert.deepEqual(warnings, []);
  },
  async webpack(entry, outfile, format) {
    const module = format === "esm";
    const output = { path: dirname(outfile), filename: outfile.slice(dirname(outfile).length + 1), module };
    const stats = await webpack({
      entry,
      output,
      mode: "production",
      optimization: { minimize: false },
      target: "node26",
      experiments: { outputModule: module },
    });
    assert.ok(!stats.hasErrors() && !stats.hasWarnings(), String(stats));
  },
};

// They use the installation of pnpm, in which a bundle cannot resolve the package with the command.
for (const [name, bundle] of Object.entries(bundlers)) {
  for (const [format, extension, entry] of [
    ["cjs", "cjs", "app.mjs"],
    ["esm", "mjs", "app.cjs"],
  ]) {
    test(`a bundle of ${name} in the format ${format} starts a node`, async () => {
      const [source, file] = [join(directory, "pnpm"), `${name}.${extension}`];
      await bundle(join(source, entry), join(source, "out", file), format);
      assert.equal(await run("/", ["node", join(source, "out", file)]), "HELLO\n");

      const alone = project("alone", { [file]: readFileSync(join(source, "out", file)) });
      assert.match(
        await run(alone, ["node", file]),
        /^ENONODE kith-p2p is in a bundle.* copy kith .* to .*alone\/kith, or set KITH_BINARY/,
      );
      assert.equal(await run(alone, ["node", file], { KITH_BINARY: binaryPath() }), "HELLO\n");
      copyFileSync(binaryPath(), join(alone, "kith"));
      assert.equal(await run(alone, ["node", file]), "HELLO\n");
      rmSync(alone, { recursive: true });
    });
  }

  test(`a bundle of ${name} runs a function in a thread`, async () => {
    const source = join(directory, "pnpm");
    await bundle(join(source, "thread.mjs"), join(source, `${name}-thread.mjs`), "esm");
    assert.equal(await run("/", ["node", join(source, `${name}-thread.mjs`)]), "THREAD\n");
  });
}

test("the error names the package that npm has omitted", async () => {
  const path = project("omitted", programs);
  await run(path, ["npm", "install", "--omit=optional"]);
  assert.match(await run(path, ["node", "app.mjs"]), /^ENONODE the package @kith-p2p\/\S+ is not installed; .* optional dependencies/);
  await assert.rejects(run(path, ["node_modules/.bin/kith"]), /kith: error: the package @kith-p2p\/\S+ is not installed/);
});
