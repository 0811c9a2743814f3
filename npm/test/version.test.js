const assert = require("node:assert/strict");
const { once } = require("node:events");
const { mkdtempSync, rmSync } = require("node:fs");
const { createServer } = require("node:http");
const { tmpdir } = require("node:os");
const { join } = require("node:path");
const { test } = require("node:test");
const { Node } = require("kith-p2p");

test("a node of 0.8.0 is refused", async (t) => {
  const dir = mkdtempSync(join(tmpdir(), "kith-"));
  t.after(() => rmSync(dir, { recursive: true }));
  const path = join(dir, "old.sock");
  const server = createServer().listen(path);
  t.after(() => server.close());
  await once(server, "listening");
  const answered = once(server, "upgrade").then(async ([, socket]) => {
    socket.write("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: kith-messages/1\r\n\r\n");
    await once(socket, "readable"); // the first frame, or the end
    const frames = socket.read();
    socket.destroy();
    return frames;
  });
  await assert.rejects(Node.attach(path), { code: "EFAILED", notRun: true, message: /old\.sock runs Kith 0\.8\.0 or earlier; upgrade it/ });
  assert.equal(await answered, null);
});
