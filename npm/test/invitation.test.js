const assert = require("node:assert/strict");
const { mkdtempSync } = require("node:fs");
const { join } = require("node:path");
const { test } = require("node:test");
const { Node } = require("kith-p2p");
const { config, directory, kith } = require("./cluster.js");

test("a node joins with an invitation, which works once", async (t) => {
  const signer = await Node.start({ ...config("a"), ca_key_file: join(directory, "pki/ca.key") });
  t.after(() => signer.close());
  await signer.serve(1, { name: "caller" }, (message) => message.caller);
  const invitation = kith("invite", "laptop");
  const enterNewMachine = () => process.chdir(mkdtempSync(join(directory, "machine")));

  enterNewMachine();
  for (let start = 0; start < 2; start++) {
    const node = await Node.start({ invitation, local_host: "127.0.0.1:0" });
    try {
      assert.equal(String(await node.request("a", 1, "", { timeout: 600_000 })), "laptop");
    } finally {
      await node.close();
    }
  }
  await assert.rejects(Node.start({ invitation: kith("invite", "other") }), { code: "EINVITATION", message: /identity of laptop/ });
  enterNewMachine();
  await assert.rejects(Node.start({ invitation }), { code: "EINVITATION", message: /was used/ });
  await assert.rejects(Node.start({ invitation: invitation.slice(0, 60) }), { code: "EINVITATION", message: /incomplete/ });
});

test("a second node in a directory is another member, unless it requests the name of the first", async (t) => {
  const start = async (keys) => {
    const node = await Node.start({ local_host: "127.0.0.1:0", ...keys });
    t.after(() => node.close());
    return node;
  };
  await start({ ...config("a"), ca_key_file: join(directory, "pki/ca.key") });
  const invitation = kith("invite", "app-*", "--choose-names");
  process.chdir(mkdtempSync(join(directory, "machine")));

  const [first, second] = await Promise.all([start({ invitation }), start({ invitation })]);
  assert.notEqual(first.name, second.name);
  await second.serve(1, { name: "caller" }, (message) => message.caller);
  const newer = await start({ invitation, invitation_name: first.name });
  assert.equal(String(await newer.request(second.name, 1, "", { timeout: 600_000 })), first.name);
});
