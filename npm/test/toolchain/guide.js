// The project of docs/JAVASCRIPT.md. It runs in a directory with the guide's files, and its commands are in ../commands.
const assert = require("node:assert/strict");
const { X509Certificate } = require("node:crypto");
const { readFileSync, renameSync, writeFileSync } = require("node:fs");
const { test } = require("node:test");
const { providers, sh, start, startCaller, underTraffic, until, untilReplaced } = require("./project.js");

const commands = (name) => readFileSync(`../commands/${name}`, "utf8");
const upper = async (ann) => String(await ann.service("upper").request("hi", { timeout: 60_000 }));

test("its test passes", async () => assert.match(await sh(commands("test")), /Tests +1 passed/));

test("with the aliases, it passes with the modules of kith run", async (t) => {
  const service = readFileSync("service.ts", "utf8");
  t.after(() => writeFileSync("service.ts", service));
  const imports = 'import { openPid } from "p2p_pid.js"; import { P2PNat } from "native/js_p2p.js"; P2PNat.name;';
  writeFileSync("service.ts", service.replace(/^import .*/m, imports));
  renameSync("../commands/vitest.config.js", "vitest.config.js");
  assert.match(await sh(commands("test")), /Tests +1 passed/);
});

test("it runs in watch mode", async (t) => {
  const program = start(t, "sh ../commands/watch");
  const ann = await startCaller(t);
  await until(
    async () => (await upper(ann)) === "HI",
    () => program.output,
  );
});

test("under pm2, a broken release, a reload and a renewal fail no request", async (t) => {
  t.after(() => sh("npx pm2 kill"));
  assert.match(await sh(commands("deploy")), /^HELLO/m);
  const ann = await startCaller(t);
  await untilReplaced(ann, "upper", [], 2);
  const earlier = providers(ann, "upper");
  const call = async () => assert.equal(await upper(ann), "HI");
  await underTraffic(t, call, async () => {
    renameSync("upper.ts", "upper.moved");
    await assert.rejects(sh(commands("release")), /cannot find/).finally(() => renameSync("upper.moved", "upper.ts"));
    await sh(commands("release"));
    await untilReplaced(ann, "upper", earlier, 2);
    const scrape = async (port) => /^kith_port_calls_total/m.test(await (await fetch(`http://127.0.0.1:${port}/metrics`)).text());
    for (const port of [24090, 24091]) await until(() => scrape(port));
    await sh(commands("renew"));
    const renewed = Date.parse(new X509Certificate(readFileSync("pki/app.crt")).validTo);
    const expiryOf = async (id) => JSON.parse(await sh(`npx kith --node ${id.split("/")[0]} status -o json`)).certificate_expires;
    for (const id of providers(ann, "upper")) await until(async () => Date.parse(await expiryOf(id)) === renewed);
  });
});

test("under pm2, a failed start leaves its stack in the application's log", async (t) => {
  t.after(() => sh("npx pm2 kill"));
  renameSync("upper.ts", "upper.moved");
  t.after(() => renameSync("upper.moved", "upper.ts"));
  start(t, "npx pm2 start ecosystem.config.cjs");
  const log = () => sh('cat "$PM2_HOME"/logs/app-error*');
  await until(async () => /cannot find "\.\/upper\.js".*\n +at /.test(await log()), log);
});
