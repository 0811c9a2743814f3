// Programs that use one node, and share its ports.
const assert = require("node:assert/strict");
const { writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { text } = require("node:stream/consumers");
const { after, before, test } = require("node:test");
const { Node } = require("kith-p2p");
const { config, directory, start } = require("./cluster.js");

let node;
before(async () => {
  node = await Node.start(config("a"));
});
after(() => node?.close());

/** Starts an application with two workers. Each line of its input replaces the oldest one. */
function application(t, name, options = {}) {
  const file = join(directory, name);
  writeFileSync(
    file,
    `const cluster = require("node:cluster");
    const { once } = require("node:events");
    const { Node } = require(${JSON.stringify(require.resolve("kith-p2p"))});
    const fork = async () => (await once(cluster.fork(), "message"))[0];
    async function primary() {
      console.log(String([await fork(), await fork()]));
      for await (const line of require("node:readline").createInterface({ input: process.stdin })) {
        await fork();
        await once(Object.values(cluster.workers)[0].disconnect(), "exit");
        console.log("replaced", line);
      }
    }
    async function worker() {
      const node = await Node.attach(${JSON.stringify(node.path)});
      process.on("disconnect", () => node.close());
      const id = String(cluster.worker.id);
      const options = ${JSON.stringify(options)};
      await node.serve(1, { name: "work", ...options }, () => new Promise((resolve) => setTimeout(resolve, 20, id)));
      await node.serve(2, { name: "talk", mode: "stream", ...options }, async (connection) => connection.write(id));
    }
    if (cluster.isPrimary) primary();
    else worker().then(() => process.send("serves"), (e) => process.send(e.code));`,
  );
  const app = start(t, process.execPath, [file]);
  t.after(() => app.exited); // of the workers too, which have the same output
  return app;
}

/** Resolves when the node has noticed the end of the applications. */
async function portsClosed() {
  for await (const members of node.watch()) if (members[0].ports.length === 0) return;
}

test("the workers of node:cluster share a port, and are replaced without a failed call", async (t) => {
  const app = application(t, "app.js");
  await app.until(/^serves,serves$/m);
  const request = async () => String(await node.service("work").request(""));
  const dial = async () => text((await node.dial("self", 2)).end());
  for (const call of [request, dial]) assert.deepEqual([await call(), await call()].sort(), ["1", "2"]);

  await application(t, "other.js").until(/^EADDRINUSE,EADDRINUSE$/m);
  await assert.rejects(
    node.serve(1, { name: "work" }, () => ""),
    { code: "EADDRINUSE" },
  );

  const callers = Array.from({ length: 8 }, async () => {
    while (!app.output.out.includes("replaced last")) await request();
  });
  app.child.stdin.write("first\nlast\n");
  await Promise.all(callers);
  assert.deepEqual([await request(), await request()].sort(), ["3", "4"]);
});

test("workers can decline to share a port", async (t) => {
  await portsClosed();
  await application(t, "app.js", { share: false }).until(/^serves,EADDRINUSE$/m);
});

test("no message is lost when a program leaves a shared port", async (t) => {
  const count = 2000;
  const received = new Set();
  const [stays, leaves] = [await Node.attach(node.path), await Node.attach(node.path)];
  t.after(() => Promise.all([stays.close(), leaves.close()]));
  const options = { name: "log", mode: "send", share: "logs" };
  let closing;
  await leaves.serve(3, options, (message) => {
    received.add(String(message.data));
    closing ??= leaves.close();
  });
  await stays.serve(3, options, (message) => void received.add(String(message.data)));
  await Promise.all(Array.from({ length: count }, (_, i) => node.send("self", 3, String(i))));
  while (received.size < count) await new Promise((resolve) => setTimeout(resolve, 10));
  await closing;
  await assert.rejects(
    node.serve(4, { name: "x", share: true }, () => ""),
    { code: "EINVAL" },
  );
});
