// lib/bin.js, the command kith of the package.
const assert = require("node:assert/strict");
const { writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { test } = require("node:test");
const { Node } = require("kith-p2p");
const { config, directory, node, start } = require("./cluster.js");

const bin = join(__dirname, "../lib/bin.js");
writeFileSync(join(directory, "a.json"), JSON.stringify(config("a")));

test("Node.js passes on the input, the output and the exit code", async (t) => {
  const { child, output, exited } = start(t, node, [bin, "config", "check", "-"]);
  child.stdin.end('{"nonsense": 1}');
  assert.equal(await exited, 3);
  assert.match(output.err, /nonsense/);
});

for (const [name, interrupt] of Object.entries({
  SIGTERM: (pid) => process.kill(pid, "SIGTERM"),
  "Ctrl-C, which both processes receive": (pid) => process.kill(-pid, "SIGINT"),
})) {
  test(`Node.js lets a node complete its calls after ${name}`, async (t) => {
    const up = start(t, process.execPath, [bin, "up", "-c", "a.json", "--while-stdin"], { detached: true });
    await up.until(/^ready$/m);
    const node = await Node.attach("a");
    t.after(() => node.close());
    node.on("close", () => {}); // otherwise the loss of the port would fail this process
    await node.serve(1, { name: "slow" }, async () => {
      interrupt(up.child.pid);
      await up.until(/leaving/);
      return "done";
    });
    assert.equal(String(await node.request("self", 1, "")), "done");
    assert.equal(await up.exited, 0);
  });
}

test("Node.js rejects an argument that Node.js has changed", async (t) => {
  const { output, exited } = start(t, "sh", ["-c", `"$0" "$1" certs ca --dir "$(printf 'gr\\374n')"`, node, bin]);
  assert.equal(await exited, 1);
  assert.match(output.err, /^kith: error: .* may not be UTF-8; run \S+ directly/);
});
