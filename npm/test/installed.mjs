// Run by npm/check in a directory in which only the standalone tarball is installed. It runs the examples of the README.
import assert from "node:assert/strict";
import { execFile, execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { Node } from "kith-p2p";

const [examples, command] = process.argv.slice(2);

const { P2PNat, P2PClientNat, p2pConfigDefault, openPid } = createRequire(import.meta.url)("kith-p2p");
for (const f of [P2PNat.startP2P, P2PClientNat, openPid, Node.start]) assert.equal(typeof f, "function");
assert.equal(p2pConfigDefault.phi_threshold, 8);

const readme = readFileSync("readme.mjs", "utf8").replace('seed_host: "127.0.0.1:24080"', "seed_host: a.address").replace(":24080", ":0");
writeFileSync("readme.mjs", readme);
assert.equal(execFileSync(process.execPath, ["readme.mjs"], { encoding: "utf8" }), "HELLO\n");

writeFileSync("workers.mjs", readFileSync("workers.mjs", "utf8").replace(":24080", ":0"));
const primary = spawn(process.execPath, ["workers.mjs"], { stdio: ["ignore", "inherit", "inherit"] });
const replies = new Set();
while (replies.size < 2) {
  assert.equal(primary.exitCode, null);
  const call = promisify(execFile)("node_modules/.bin/kith", ["call", "self", "8080", "x"]);
  await call.then(
    ({ stdout }) => replies.add(stdout.trim()),
    () => {},
  ); // it fails until a worker serves the port
}
assert.deepEqual([...replies].sort(), ["worker 1", "worker 2"]);
primary.kill();
while (spawnSync("node_modules/.bin/kith", ["status"]).status === 0); // its node has left

mkdirSync("tests/ca", { recursive: true });
mkdirSync("tests/A");
copyFileSync("pki/ca.pem", "tests/ca/ca_cert.pem");
copyFileSync("pki/a.crt", "tests/A/a.crt");
copyFileSync("pki/a.key", "tests/A/a.key");
copyFileSync(`${examples}/p2p_serv_handle.js`, "p2p_serv_handle.js");
writeFileSync("p2p.js", readFileSync(`${examples}/p2p.js`, "utf8").replace("0.0.0.0:38080", "127.0.0.1:0"));

const example = spawn("sh", ["-c", `exec ${command}`], { stdio: ["ignore", "pipe", "inherit"] });
const lines = createInterface({ input: example.stdout })[Symbol.asyncIterator]();
assert.equal((await lines.next()).value, "!!!!!!!!!!p2p: undefined");

const a = await Node.attach("a");
const pki = { ca_cert_file: "pki/ca.pem", cert_file: "pki/b.crt", key_file: "pki/b.key" };
const b = await Node.start({ ...pki, local_host: "127.0.0.1:0", seed_host: a.address });
await b.send("a", 8080, "hello");
assert.equal((await lines.next()).value, "test!!!!!!!!!!!!!!!!!!!!!!!!msg: Uint8Array(5) [ 104, 101, 108, 108, 111 ]");
await Promise.all([a.close(), b.close()]);
example.kill("SIGINT");
assert.deepEqual(await once(example, "exit"), [0, null]);
console.log("the packages work in an empty directory");
