const assert = require("node:assert/strict");
const { once } = require("node:events");
const { mkdtempSync, rmSync } = require("node:fs");
const { createServer } = require("node:http");
const { tmpdir } = require("node:os");
const { join } = require("node:path");
const { test } = require("node:test");
const { Encoder, Type } = require("../lib/frames.js");
const { eventsOf, Members } = require("../lib/members.js");
const { Session } = require("../lib/session.js");

const member = (state, generation = 1, address = "x:1") => ({
  id: `m/${generation}`,
  state,
  generation,
  addresses: [address],
  ports: [],
  meta: {},
});

const cases = [
  [undefined, member("alive"), ["member", "joined"]],
  [undefined, member("dead"), []],
  [member("alive"), member("alive"), []],
  [member("alive"), member("alive", 1, "y:1"), ["changed"]],
  [member("alive"), member("suspect"), ["suspect"]],
  [member("suspect"), member("alive"), ["cleared"]],
  [member("suspect"), member("dead"), ["leave", "dead"]],
  [member("alive"), member("left"), ["leave", "left"]],
  [member("dead"), member("alive"), ["member", "returned"]],
  [member("left"), member("alive", 2), ["member", "joined"]],
  [member("alive"), member("alive", 2), ["leave 1", "left 1", "member", "joined"]],
];

for (const [old, now, want] of cases) {
  test(`a member was ${old ? `${old.state} in run ${old.generation}` : "unknown"} and is ${now.state} in run ${now.generation}`, () => {
    const got = eventsOf(old, now).map(([event, m]) => (m.generation === now.generation ? event : `${event} ${m.generation}`));
    assert.deepEqual(got, want);
  });
}

test("the newer of two lists that arrive together stays", async (t) => {
  const dir = mkdtempSync(join(tmpdir(), "kith-"));
  t.after(() => rmSync(dir, { recursive: true }));
  const server = createServer().listen(join(dir, "s"));
  t.after(() => server.close());
  server.on("upgrade", async (request, socket) => {
    socket.write(`HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${request.headers.upgrade}\r\nKith-Raw: 1\r\n\r\n`);
    await once(socket, "data");
    const out = new Encoder();
    out.add(Type.result, 1, JSON.stringify({ members: [{ name: "self" }] }));
    out.add(Type.event, 1, JSON.stringify({ members: [{ name: "self" }, { name: "other" }] }));
    socket.end(Buffer.concat(out.take()));
  });
  await once(server, "listening");
  const members = new Members();
  await members.watch(await Session.open(join(dir, "s")));
  assert.equal(members.all.length, 2);
});
