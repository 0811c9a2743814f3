// Certificates and nodes for tests, in a directory of their own.
const { execFileSync, spawn } = require("node:child_process");
const { mkdtempSync, rmSync } = require("node:fs");
const { tmpdir } = require("node:os");
const { join } = require("node:path");
const { binaryPath } = require("kith-p2p");

const directory = mkdtempSync(join(tmpdir(), "kith-"));
process.on("exit", removeDirectory);
// Some tests cause a line `Not sent:`, for which the package sets the exit code in an earlier listener.
process.on("exit", (code) => (process.exitCode = code));

/** The node of a killed program still saves its state. The option maxRetries would not remove a file that is new. */
function removeDirectory() {
  try {
    rmSync(directory, { recursive: true, force: true });
  } catch (error) {
    if (error.code !== "ENOTEMPTY") throw error;
    removeDirectory();
  }
}

// The commands and nodes of these tests find only each other.
process.env.XDG_RUNTIME_DIR = directory;

const kith = (...args) => execFileSync(binaryPath(), args, { cwd: directory, encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] });

kith("certs", "ca", "--dir", "pki");
kith("certs", "node", "a", "b", "ann", "bob", "--dir", "pki");

/** Returns the configuration of a node that joins through the others. */
function config(name, ...seeds) {
  const file = (extension) => join(directory, "pki", name + extension);
  const [seed_host = ""] = seeds.map((node) => node.address);
  return {
    ca_cert_file: join(directory, "pki/ca.pem"),
    cert_file: file(".crt"),
    key_file: file(".key"),
    local_host: "127.0.0.1:0",
    seed_host,
    ...(process.env.KITH_TEST_PROCESS_KEYS && { process_keys: "use" }),
  };
}

/** Starts a program that ends with the test, and returns it with the lines that it prints. */
function start(test, command, args, options = {}) {
  const child = spawn(command, args, { cwd: directory, ...options });
  test.after(() => child.kill("SIGKILL"));
  const output = { out: "", err: "" };
  let changed = () => {};
  for (const [stream, name] of [
    [child.stdout, "out"],
    [child.stderr, "err"],
  ]) {
    stream.setEncoding("utf8");
    stream.on("data", (text) => {
      output[name] += text;
      changed();
    });
  }
  const exited = new Promise((resolve) =>
    child.on("close", (code) => {
      output.code = code;
      changed();
      resolve(code);
    }),
  );
  /** Resolves when one of the outputs matches. */
  const until = async (pattern) => {
    while (!pattern.test(output.out) && !pattern.test(output.err)) {
      if (output.code !== undefined) throw new Error(`ended with ${output.code} before ${pattern}:\n${output.out}${output.err}`);
      await new Promise((resolve) => {
        changed = resolve;
      });
    }
  };
  return { child, output, exited, until };
}

/** Runs `kith up` until the test ends, by default with the default socket. The result is that of start, with the node's status. */
async function up(test, settings, socket) {
  const running = start(test, binaryPath(), ["up", "-c", "-", "-o", "json", ...(socket ? ["--admin", socket] : [])]);
  test.after(() => running.exited); // the next test may need its socket
  running.child.stdin.end(JSON.stringify(settings));
  await running.until(/^\{.*\}$/m);
  return { ...running, status: JSON.parse(running.output.out.split("\n")[0]) };
}

const node = process.execPath;

/** The commands that run a program for P2PNat. */
const runtimes = {
  "kith run": [binaryPath(), "run", "--turn", "10m"],
  "Node.js": [node, "--require", require.resolve("kith-p2p/register")],
};

module.exports = { config, directory, kith, node, runtimes, start, up };
