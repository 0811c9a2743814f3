const assert = require("node:assert/strict");
const { test } = require("node:test");
const { Node, P2PNat } = require("kith-p2p");
const { config } = require("./cluster.js");

test("metrics need no address, and end with their node", async (t) => {
  const p2p = await P2PNat.startP2P(config("a"));
  t.after(() => p2p.close());
  await p2p.start_port(7, "echo", 2, (data) => data);
  const node = await Node.attach("a");
  await node.request("self", 7, "", { timeout: 600_000 });
  for (const program of [p2p, node]) assert.match(await program.metrics(), /^kith_port_calls_total\{.*port="7".*\} 1$/m);
  await node.close();
  await assert.rejects(node.metrics(), { code: "ECLOSED" });
  await p2p.close();
  await assert.rejects(p2p.metrics(), { code: "ERR_CLOSED" });
});

test("metrics count the failed handlers of one-way messages, but no expected errors", async (t) => {
  const node = await Node.start(config("a"));
  t.after(() => node.close());
  await node.serve(7, { name: "audit", mode: "send" }, async ({ data }) => {
    throw Object.assign(new Error("this failure is part of the test"), String(data) === "expected" && { appCode: 404 });
  });
  for (const data of ["failure", "failure", "expected"]) await node.send("self", 7, data, { timeout: 600_000 });
  let text = "";
  while (!/^kith_port_call_duration_seconds_count\{.*port="7".*\} 3$/m.test(text)) text = await node.metrics();
  assert.match(await node.metrics(), /^kith_port_errors_total\{.*port="7".*\} 2$/m);
});

test("a node without a cluster says that it has no metrics", async (t) => {
  const node = await Node.start({ open: { listen: "127.0.0.1:0" } });
  t.after(() => node.close());
  await assert.rejects(node.metrics(), { code: "EINVAL", message: /in no cluster/ });
});
