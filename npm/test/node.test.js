const assert = require("node:assert/strict");
const { once } = require("node:events");
const { after, before, test } = require("node:test");
const { KithError, Node } = require("kith-p2p");
const { config } = require("./cluster.js");

let a;
let b;
before(async () => {
  a = await Node.start(config("a"));
  b = await Node.start(config("b", a));
});
after(() => Promise.all([a?.close(), b?.close()]));

/** Serves a port of a until the end of a test. */
async function serve(t, ...args) {
  const port = await a.serve(...args);
  t.after(() => port.close());
  return port;
}

/** Resolves when b has learned of a port of a. */
async function announced(name) {
  for await (const members of b.watch()) {
    const member = members.find((m) => m.name === "a");
    if (member?.ports.some((p) => p.name === name)) return member;
  }
}

test("a request reaches the handler, and its reply the caller", async (t) => {
  const port = await serve(
    t,
    1,
    { name: "upper" },
    async (m) => `${m.data.toString().toUpperCase()} ${m.caller} ${m.from === b.id} ${m.index}`,
  );
  assert.equal((await b.request("a", 1, "hello", { index: 7 })).toString(), "HELLO b true 7");
  assert.equal((await b.request(a.id, 1, Buffer.from("hello"))).toString(), "HELLO b true 0");
  await announced("upper");
  assert.equal((await b.service("upper").request(new TextEncoder().encode("é").buffer)).toString(), "É b true 0");
  await port.close();
  await assert.rejects(b.request("a", 1, ""), { code: "ENOPORT", notRun: true });
});

test("replies of any size arrive, and those of many requests in any order", async (t) => {
  await serve(t, 1, { name: "echo" }, (m) => m.data);
  const payloads = Array.from({ length: 300 }, (_, i) => Buffer.alloc((i % 7) ** 6, i));
  const replies = await Promise.all(payloads.map((data) => b.request("a", 1, data)));
  for (const [i, reply] of replies.entries()) assert.ok(reply.equals(payloads[i]), `reply ${i}`);
});

test("the memory of a reply of any size can be neither sent nor transferred", async (t) => {
  await serve(t, 1, { name: "echo" }, (m) => m.data);
  for (const size of [1, 100, 1 << 20]) {
    const reply = await b.request("a", 1, Buffer.alloc(size));
    await assert.rejects(b.request("a", 1, Buffer.from(reply.buffer)), { code: "EINVAL", message: /instead of its \.buffer/ });
    assert.throws(() => structuredClone(reply, { transfer: [reply.buffer] }), { name: "DataCloneError" });
    assert.equal((await b.request("a", 1, reply)).length, size);
  }
});

test("errors have a code", async (t) => {
  const hanging = new Set();
  await serve(t, 1, { name: "fails" }, async (m) => {
    if (m.index === 1) throw Object.assign(new Error("come back later"), { code: "EBUSY" });
    if (m.index === 2) return { not: "bytes" };
    if (m.index >= 100) return new Promise(() => hanging.add(m.index));
    throw new Error("no such order");
  });
  const request = (index, options) => b.request("a", 1, "", { index, ...options });
  await assert.rejects(request(0), { name: "KithError", code: "EHANDLER", notRun: false, message: /no such order/ });
  await assert.rejects(request(1), { code: "EBUSY", notRun: true });
  await assert.rejects(request(2), { code: "EHANDLER", message: /an object: want an ArrayBuffer/ });
  for (let timeout = 100; ; timeout *= 2) {
    // On a busy machine, the time may be up before the request has reached the handler.
    const error = await request(timeout, { timeout }).catch((e) => e);
    assert.equal(error.code, "ETIMEDOUT");
    if (!hanging.has(timeout)) continue;
    assert.equal(error.notRun, false);
    break;
  }
  await assert.rejects(b.request("nobody", 1, "", { timeout: 50 }), { code: "ENOMEMBER" });
  await assert.rejects(
    a.serve(1, { name: "again" }, () => ""),
    { code: "EADDRINUSE" },
  );
  for (const call of [
    () => b.request("a", 0, ""),
    () => b.request("a", 1, {}),
    () => b.request("", 1, ""),
    () => b.request("a", 1, "", { timeout: -1 }),
    () => a.serve(70_000, { name: "x" }, () => ""),
    () => a.serve(2, { name: "x", mode: "x" }, () => ""),
    () => a.serve(2, {}, () => ""),
    () => a.serve(2, { name: "x" }),
    () => Node.start(5),
  ]) {
    await assert.rejects(call(), { code: "EINVAL" }, String(call));
  }
});

test("the error EBUSY of a system call is a failure of the handler, not a refusal", async (t) => {
  await serve(t, 3, { name: "file" }, () => Promise.reject(Object.assign(new Error("locked"), { code: "EBUSY", syscall: "rename" })));
  await assert.rejects(b.request("a", 3, ""), { code: "EHANDLER", notRun: false });
});

test("a call that waits for the lookup of another one has its own timeout", async () => {
  const abort = new AbortController();
  const patient = b.request("absent", 1, "", { timeout: 600_000, signal: abort.signal });
  await assert.rejects(b.request("absent", 1, "", { timeout: 50 }), { code: "ETIMEDOUT", notRun: true });
  abort.abort();
  await assert.rejects(patient, { name: "AbortError" });
});

test("send gives up after its timeout", async (t) => {
  const attached = await Node.attach(a.path);
  let release;
  const blocked = new Promise((resolve) => {
    release = resolve;
  });
  await attached.serve(20, { name: "stuck", mode: "send" }, () => blocked);
  t.after(() => attached.close());
  await b.send("a", 20, "");
  const data = Buffer.alloc(16 << 10);
  await assert
    .rejects(
      async () => {
        for (;;) await b.send("a", 20, data, { timeout: 200 });
      },
      { code: "ETIMEDOUT" },
    )
    .finally(release);
});

test("a port can admit some members only", async () => {
  const c = await Node.start({ ...config("ann", a), allow: { 1: ["a"] } });
  await c.serve(1, { name: "private" }, () => "secret");
  assert.equal(String(await a.request("ann", 1, "")), "secret");
  await assert.rejects(b.request("ann", 1, ""), { code: "ENOTALLOWED", notRun: true });
  await c.close();
});

test("calls beyond the limit fail at once", async (t) => {
  await serve(t, 1, { name: "size" }, (m) => String(m.data.length));
  const data = Buffer.alloc(15 << 20);
  const results = await Promise.allSettled(Array.from({ length: 8 }, () => b.request("a", 1, data, { timeout: 60_000 })));
  assert.equal(String(results[0].value), String(data.length));
  assert.equal(results[7].reason.code, "EBUSY");
  assert.equal(results[7].reason.notRun, true);
  await assert.rejects(b.request("a", 1, Buffer.alloc(17 << 20)), { code: "EMSGSIZE", notRun: true });
});

test("the stack of an error shows the caller", async () => {
  for (const call of [() => b.request("a", 9, ""), () => b.send("a", 9, ""), () => b.publish("a*", "")]) {
    await assert.rejects(
      async function theCaller() {
        await call();
      },
      (e) => e instanceof KithError && /theCaller/.test(e.stack),
    );
  }
});

test("an aborted call ends, and the handler learns of it", async (t) => {
  let called;
  const message = new Promise((resolve) => {
    called = resolve;
  });
  await serve(t, 1, { name: "slow" }, (m) => {
    called(m);
    return once(m.signal, "abort").then(() => "");
  });
  const abort = new AbortController();
  const request = b.request("a", 1, "", { signal: abort.signal });
  const { signal } = await message;
  assert.equal(signal.aborted, false);
  abort.abort(new Error("enough"));
  await assert.rejects(request, /enough/);
  if (!signal.aborted) await once(signal, "abort");
  await assert.rejects(b.request("a", 1, "", { signal: AbortSignal.abort() }), { name: "AbortError" });
});

test("members are listed with their ports and metadata", async (t) => {
  await a.set("zone", "north");
  await serve(t, 1, { name: "listed" }, () => "");
  const { ports, meta, id } = await announced("listed");
  assert.deepEqual(ports, [{ port: 1, name: "listed", mode: "request" }]);
  assert.equal(meta.zone.toString(), "north");
  assert.equal(id, a.id);
  const abort = new AbortController();
  await assert.rejects(
    async () => {
      for await (const _ of b.watch({ signal: abort.signal })) abort.abort();
    },
    { name: "AbortError" },
  );
});

test("members that join and leave are events", async () => {
  const joined = once(b, "member");
  assert.equal((await joined)[0].name, "a"); // which was there before the listener
  const ann = once(b, "joined");
  const c = await Node.start(config("ann", a));
  assert.equal((await ann)[0].id, c.id);
  const left = once(b, "leave");
  const closed = once(c, "close");
  await c.close();
  assert.equal((await left)[0].state, "left");
  assert.equal((await closed)[0].code, "ECLOSED");
  await assert.rejects(c.request("a", 1, ""), { code: "ECLOSED", notRun: true });
});

test("a member that has restarted is called again", async (t) => {
  for (const run of ["first", "second"]) {
    const c = await Node.start(config("ann", a));
    t.after(() => c.close());
    await c.serve(1, { name: "run" }, () => run);
    for await (const members of b.watch()) {
      if (members.some((m) => m.id === c.id)) break; // until then, b dials the address of the first run
    }
    assert.equal(String(await b.request("ann", 1, "")), run);
    await c.close();
  }
});

test("a running node can be attached", async (t) => {
  await assert.rejects(Node.attach(), { code: "ENONODE", message: /several nodes are running/ });
  await assert.rejects(Node.attach("nobody"), { code: "ENONODE", message: /no running node "nobody"/ });
  await serve(t, 1, { name: "upper" }, (m) => m.data.toString().toUpperCase());
  const attached = await Node.attach("a");
  assert.equal(attached.id, a.id);
  assert.equal((await attached.request("self", 1, "hello")).toString(), "HELLO");
  await attached.close();
  assert.equal((await b.request("a", 1, "hello")).toString(), "HELLO"); // it still runs
});
