// How a node starts, under `kith run` and in Node.js.
const assert = require("node:assert/strict");
const { cpSync, mkdtempSync, writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { test } = require("node:test");
const { Node } = require("kith-p2p");
const { config, directory, kith, runtimes, start } = require("./cluster.js");

const program = join(directory, "start.js");
writeFileSync(
  program,
  `require("native/js_p2p.js").P2PNat.startP2P(process.argv[2]).then(
    async (p2p) => {
      const address = () => p2p.members().find((m) => m.self).address;
      // A node that listens on all addresses learns its own from its sessions, so it may still be unknown.
      while (JSON.parse(process.argv[2]).invitation && address() === "") await new Promise((r) => setTimeout(r, 10));
      console.log("started", address());
      await p2p.close();
    },
    (e) => console.log(e.code, e.message),
  );`,
);

// A node that knows of its own revocation would not ask the seed, so the list is in another directory.
kith("certs", "ca", "--dir", "other");
kith("certs", "node", "stranger", "--dir", "other");
cpSync(join(directory, "pki"), join(directory, "informed"), { recursive: true });
kith("certs", "revoke", "bob", "--dir", "informed");

const filesIn = (dir, name) => ({
  ca_cert_file: join(directory, dir, "ca.pem"),
  cert_file: join(directory, dir, `${name}.crt`),
  key_file: join(directory, dir, `${name}.key`),
});

const noState = () => ({ state_file: join(mkdtempSync(join(directory, "state")), "state") });

async function startSeed(t, keys) {
  const seed = await Node.start({ ...config("a"), ...noState(), ...keys });
  t.after(() => seed.close());
  return seed;
}

for (const [runtime, [command, ...args]] of Object.entries(runtimes)) {
  /** Resolves to the program's output. It exits only if no node is left running. */
  const run = async (t, keys, cwd = directory) => {
    const { output, exited } = start(t, command, [...args, program, JSON.stringify({ ...noState(), ...keys })], { cwd });
    assert.equal(await exited, 0, output.err);
    return output.out;
  };

  for (const [name, keys, cause] of [
    ["a revoked certificate", filesIn("pki", "bob"), "revoked"],
    ["another CA", filesIn("other", "stranger"), "unknown authority"],
    ["another version", { version: [9, 0, 0] }, "version 9"],
  ]) {
    test(`${runtime}: the start fails with ${name}`, async (t) => {
      const seed = await startSeed(t, filesIn("informed", "a"));
      assert.match(await run(t, { ...config("b", seed), ...keys }), new RegExp(`^ERR_REFUSED .*refused this node.*${cause}`));
    });
  }

  test(`${runtime}: a revoked seed is no error`, async (t) => {
    const seed = await startSeed(t, filesIn("pki", "bob"));
    assert.match(await run(t, { ...config("b", seed), ...filesIn("informed", "b") }), /^started/);
  });

  test(`${runtime}: with an invitation, the node listens on a free port`, async (t) => {
    await startSeed(t, { ca_key_file: join(directory, "pki/ca.key") });
    const invitation = kith("invite", runtime === "Node.js" ? "in-node" : "in-kith");
    const out = await run(t, { invitation }, mkdtempSync(join(directory, "machine")));
    assert.match(out, /^started \S+:\d+\n$/);
    assert.doesNotMatch(out, /:24080\n/);
  });
}

test("Node.start fails with ECONNREFUSED", async (t) => {
  const seed = await startSeed(t);
  await assert.rejects(Node.start({ ...config("b", seed), version: [9, 0, 0] }), { code: "ECONNREFUSED" });
});
