// Starts clusters of real nodes and a browser, for the tests in this directory and picture.js.
//
// The command kith is taken from the PATH, and playwright-core from NODE_PATH.
"use strict";

const {execFileSync, spawn} = require("node:child_process");
const fs = require("node:fs");
const os = require("node:os");
const path = require("node:path");
const {chromium} = require("playwright-core");

// These keep Chromium from contacting anything but the page.
const BROWSER_FLAGS = [
  "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync",
];

// A Cluster has a directory with certificates, and its nodes on loopback addresses.
class Cluster {
  constructor(...names) {
    this.dir = fs.mkdtempSync(path.join(os.tmpdir(), "kith-page-"));
    this.nodes = {};
    this.options = {cwd: this.dir, env: {...process.env, XDG_RUNTIME_DIR: this.dir}}; // commands find only these nodes
    this.run("certs", "ca", "--dir", ".");
    if (names.length) this.run("certs", "node", ...names, "--dir", ".");
  }

  // run runs a command of kith in the directory, and returns its output.
  run(...args) {
    return execFileSync("kith", args, {...this.options, encoding: "utf8", stdio: ["ignore", "pipe", "pipe"]});
  }

  // issue creates NAME.crt for a common name that kith itself rejects.
  issue(name, commonName) {
    const openssl = (...args) => execFileSync("openssl", args, {cwd: this.dir, stdio: "pipe"});
    openssl("req", "-newkey", "ed25519", "-nodes", "-keyout", name + ".key", "-out", name + ".csr", "-subj", "/CN=" + commonName);
    fs.writeFileSync(path.join(this.dir, "extensions"), "extendedKeyUsage=serverAuth,clientAuth\nkeyUsage=digitalSignature\n");
    openssl("x509", "-req", "-in", name + ".csr", "-CA", "ca.pem", "-CAkey", "ca.key", "-days", "30", "-extfile", "extensions", "-out", name + ".crt");
  }

  // start starts a node. With traffic, it serves ports and calls those of all members; with the traffic "fails",
  // its ports fail. Commands find it with --node NAME.sock, or if it is findable with --node NAME.
  async start(name, {seed, traffic, findable, ...keys} = {}) {
    const config = {
      ca_cert_file: "ca.pem", cert_file: name + ".crt", key_file: name + ".key",
      local_host: "127.0.0.1:0", seed_host: seed?.address ?? seed ?? "", dash: "127.0.0.1:0", ...keys,
    };
    fs.writeFileSync(path.join(this.dir, name + ".json"), JSON.stringify(config));
    const socket = findable ? name : name + ".sock", admin = findable ? [] : ["--admin", socket];
    const args = traffic ? ["run", ...admin, path.join(__dirname, "member.js"), JSON.stringify(config), String(traffic)] : ["up", "-c", name + ".json", ...admin];
    const log = fs.openSync(path.join(this.dir, name + ".log"), "a");
    const node = this.nodes[name] = {name, process: spawn("kith", args, {...this.options, stdio: ["ignore", log, log]})};
    fs.closeSync(log);
    const status = await eventually(`${name} starts`, () => {
      if (node.process.exitCode !== null) console.error(fs.readFileSync(path.join(this.dir, name + ".log"), "utf8"));
      return JSON.parse(this.run("--node", socket, "status", "-o", "json"));
    });
    node.address = status.listening;
    if (config.dash) node.page = this.run("--node", socket, "dash").trim();
    return node;
  }

  // startMany starts nodes without traffic in one process.
  startMany(names, seed) {
    const configs = names.map(name => ({
      ca_cert_file: "ca.pem", cert_file: name + ".crt", key_file: name + ".key", local_host: "127.0.0.1:0", seed_host: seed.address,
    }));
    const args = ["run", "--admin", "many.sock", path.join(__dirname, "many.js"), JSON.stringify(configs)];
    this.nodes.many = {process: spawn("kith", args, {...this.options, stdio: "ignore"})};
  }

  // forward starts kith dash for a node without a page, and returns the address.
  forward(name, ...flags) {
    return this.background(name, "dash", ...flags);
  }

  // background starts a command for a node, under the name "COMMAND NODE", and returns its first output.
  async background(name, ...args) {
    const command = this.nodes[`${args[0]} ${name}`] = {process: spawn("kith", ["--node", name + ".sock", ...args], this.options)};
    return new Promise(resolve => command.process.stdout.once("data", data => resolve(String(data).trim())));
  }

  // launch starts any command of kith under a name.
  launch(name, ...args) {
    this.nodes[name] = {process: spawn("kith", args, {...this.options, stdio: "ignore"})};
  }

  signal(signal, ...names) {
    for (const name of names) this.nodes[name].process.kill(signal);
  }

  // end signals a process and waits until it has exited.
  async end(name, signal = "SIGKILL") {
    const {process} = this.nodes[name];
    if (process.exitCode !== null || process.signalCode !== null) return;
    const ended = new Promise(resolve => process.once("exit", resolve));
    process.kill(signal);
    await ended;
  }

  // close ends the processes that this Cluster has started.
  async close() {
    for (const name in this.nodes) await this.end(name);
    fs.rmSync(this.dir, {recursive: true, force: true, maxRetries: 20}); // the browser may still be ending
  }
}

// eventually repeats a function until it no longer fails. The limit is long, because the tests must also pass
// on a busy machine.
async function eventually(what, attempt, limit = 60_000) {
  for (const end = Date.now() + limit; ;) {
    try {
      return await attempt();
    } catch (error) {
      if (Date.now() > end) throw new Error(`${what}: not within ${limit / 1000} s`, {cause: error});
    }
    await new Promise(resolve => setTimeout(resolve, 100));
  }
}

// openBrowser returns a browser with a new profile in the directory of the cluster.
function openBrowser(cluster, options = {}) {
  return chromium.launchPersistentContext(fs.mkdtempSync(path.join(cluster.dir, "profile-")), {
    executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium", args: BROWSER_FLAGS,
    chromiumSandbox: process.getuid() !== 0, // root cannot have one
    ...options,
  });
}

module.exports = {Cluster, openBrowser, eventually};
