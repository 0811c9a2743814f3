// This test has its own file, because openPid blocks the process for its whole time limit.
const assert = require("node:assert/strict");
const { writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { test } = require("node:test");
const { P2PNat, openPid } = require("kith-p2p");
const { config, directory } = require("./cluster.js");

test("openPid gives up on a file that loads too slowly, and later pids keep their functions", async (t) => {
  const [slow, quick, release] = ["slow.js", "quick.js", "release"].map((name) => join(directory, name));
  writeFileSync(quick, `exports.handle = () => "quick";`);
  writeFileSync(
    slow,
    `const pause = new Int32Array(new SharedArrayBuffer(4));
    while (!require("node:fs").existsSync(${JSON.stringify(release)})) Atomics.wait(pause, 0, 0, 50);
    exports.handle = () => "slow";`,
  );
  assert.throws(() => openPid(1, slow, "handle"), /slow\.js has not loaded within 10000 ms/);
  writeFileSync(release, ""); // the thread now completes the abandoned load

  const p2p = await P2PNat.startP2P(config("a"));
  t.after(() => p2p.close());
  await p2p.start_port(1, "", 2, openPid(1, quick, "handle"));
  await p2p.start_port(2, "", 2, openPid(1, slow, "handle"));
  /** @param {number} port */
  const call = async (port) => String(Buffer.from(await (await p2p.connect("self", port, 600000)).request(0, "", 600000)));
  assert.deepEqual([await call(1), await call(2)], ["quick", "slow"]);
});
