// Headers, and the tracer that adds to them.
const assert = require("node:assert/strict");
const { readFileSync, writeFileSync } = require("node:fs");
const { join } = require("node:path");
const { test } = require("node:test");
const { setTimeout } = require("node:timers/promises");
const otel = require("@opentelemetry/api");
const { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } = require("@opentelemetry/sdk-trace-node");
const { Node, otelTracer, setTracer } = require("kith-p2p");
const { config, directory, runtimes, start } = require("./cluster.js");

const timeout = 600_000;

async function until(/** @type {() => unknown} */ done) {
  while (!(await done())) await setTimeout(5);
}

/** Starts ann, whose ports 1 to 3 record the headers of their messages, and bob, who calls them. */
async function pair(/** @type {import("node:test").TestContext} */ t) {
  const ann = await Node.start(config("ann"));
  const bob = await Node.start(config("bob", ann));
  t.after(async () => {
    setTracer(undefined);
    await Promise.all([bob.close(), ann.close()]);
  });
  /** @type {import("kith-p2p").Header[]} */
  const headers = [];
  const record = (/** @type {import("kith-p2p").Message} */ { header, data }) => headers.push(header) && String(data.length);
  await ann.serve(1, { name: "ask", mode: "request" }, record);
  await ann.serve(2, { name: "tell", mode: "send" }, record);
  await ann.serve(3, { name: "lossy", mode: "unreliable" }, record);
  const [ask, tell] = [bob.service("ask"), bob.service("tell")];
  await until(async () => (await ask.owners("")).length + (await tell.owners("")).length === 2);
  /** @type {((options: import("kith-p2p").MessageOptions) => Promise<unknown>)[]} */
  const calls = [
    (o) => bob.request("ann", 1, "", o),
    (o) => bob.send("ann", 2, "", o),
    (o) => ask.request("", o),
    (o) => tell.send("", o),
    (o) => ask.requestKey("k", "", o),
    (o) => ask.requestTo("ann", "", o),
    async (o) => ask.requestAll("", o).next(),
    (o) => tell.sendAll("", o),
  ];
  /** Resolves to the header that a call brings to its handler. */
  const headerOf = async (/** @type {() => Promise<unknown>} */ call) => {
    await call();
    await until(() => headers.length > 0);
    return headers.shift();
  };
  return { ann, bob, calls, headers, headerOf };
}

test("each kind of call has its own header", async (t) => {
  const { calls, headerOf } = await pair(t);
  const full = { k: '"'.repeat(8192 - 3) };
  for (const call of calls) {
    for (const header of [{ tenant: "t1", "a-z_0.9": ' ~"\\:', empty: "" }, undefined, full, {}, JSON.parse('{"__proto__": "x"}')]) {
      assert.deepEqual(await headerOf(() => call({ header, timeout })), header ?? {}, String(call));
    }
  }
});

test("a header is copied at once, also if its message has to wait", async (t) => {
  const { bob, headers } = await pair(t);
  const header = { n: "" };
  const numbers = Array.from({ length: 3000 }, (_, i) => String(i));
  await Promise.all(numbers.map((n) => bob.send("ann", 2, "", { header: Object.assign(header, { n }) })));
  await until(() => headers.length === numbers.length);
  assert.deepEqual(
    headers.map(({ n }) => n),
    numbers,
  );
});

test("a bad header fails its own call, and the error shows no value", async (t) => {
  const { bob, calls, headerOf } = await pair(t);
  const bad = [{ Up: "secret" }, { "": "secret" }, { "k: secret": "" }, { k: "secret\n" }, { k: "secreté" }, { k: 1 }, { k: undefined }];
  const refused = { code: "EINVAL", notRun: true, message: /^(?!.*secret).*header/ };
  for (const call of calls) {
    await headerOf(() => call({ timeout })); // later messages get no answer from the node
    for (const header of [...bad, { k: "secret".padEnd(8192 - 2) }, "secret", null, [], new Map([["k", "secret"]])]) {
      await assert.rejects(call({ header }), refused, String(call));
    }
  }
  for (let i = 0; i < 2; i++) {
    await assert.rejects(bob.send("ann", 3, "", { header: { k: "secret" } }), refused);
    await bob.send("ann", 3, "");
  }
  await assert.rejects(bob.request("ann", 1, Buffer.alloc(16 << 20), { header: { k: "v" }, timeout }), { code: "EMSGSIZE" });
  await assert.rejects(bob.request("ann", 1, Buffer.alloc(17 << 20), { header: { k: "v" }, timeout }), { code: "EMSGSIZE" });
  await bob.flush({ timeout });
});

test("a tracer's entries are lower-cased, or left out if they break the rules or do not fit", async (t) => {
  const { bob, calls, headerOf } = await pair(t);
  const printed = t.mock.method(console, "error", () => {});
  setTracer((_, next) => next({ Trace: "1", "b d": "x", text: "é", number: 1, huge: "x".repeat(20 << 20) }));
  for (const call of calls) assert.deepEqual(await headerOf(() => call({ header: { own: "o" }, timeout })), { own: "o", trace: "1" });
  const full = { k: "x".repeat(8192 - 3) };
  assert.deepEqual(await headerOf(() => bob.send("ann", 2, "", { header: full })), full);
  assert.deepEqual(await headerOf(() => bob.request("ann", 1, Buffer.alloc(16 << 20), { timeout })), {});
  for (let i = 0; i < 2; i++) assert.deepEqual(await headerOf(() => bob.send("ann", 3, "")), {});
  assert.equal(printed.mock.callCount(), 1);
});

for (const [name, tracer, warnings] of [
  ["throws at once", () => assert.fail("broken"), 1],
  ["throws afterwards", (_, next) => next() && assert.fail("broken"), 1],
  ["rejects", (_, next) => next().finally(() => assert.fail("broken")), 1],
  ["omits next", () => "other", 1],
  ["calls next late", (_, next) => setTimeout(1).then(() => next()), 1],
  ["calls next twice", (_, next) => Promise.all([next(), next()]), 0],
  ["hides errors", (_, next) => next().catch(() => "other"), 0],
]) {
  test(`a tracer that ${name} changes no result`, async (t) => {
    const { ann, bob, calls, headers, headerOf } = await pair(t);
    await ann.serve(4, { name: "" }, () => Promise.reject({ message: "no such user", appCode: 404 }));
    const printed = t.mock.method(console, "error", () => {});
    setTracer(tracer);
    for (const call of calls) await headerOf(() => call({ timeout }));
    assert.equal(String(await bob.request("ann", 1, "four", { timeout })), "4");
    await assert.rejects(bob.request("ann", 4, "", { timeout }), { appCode: 404 });
    assert.equal(headers.length, 1);
    assert.equal(printed.mock.callCount(), warnings);
  });
}

test("a tracer sees that a reply has the wrong type", async (t) => {
  const { ann, bob } = await pair(t);
  t.mock.method(console, "error", () => {});
  const failed = [];
  setTracer(({ incoming, port }, next) => next().catch(() => incoming && failed.push(port)));
  await ann.serve(8, { name: "" }, () => 0);
  await ann.serve(9, { name: "" }, async () => 0);
  for (const port of [8, 9]) await assert.rejects(bob.request("ann", port, "", { timeout }), { code: "EHANDLER" });
  assert.deepEqual(failed, [8, 9]);
});

test("with a tracer, a failure that the program ignores is still unhandled", async (t) => {
  const source = `const { Node, setTracer } = require(${JSON.stringify(require.resolve("kith-p2p"))});
    setTracer((_, next) => next());
    Node.start(${JSON.stringify(config("a"))}).then((node) => {
      node.service("absent").sendAll("");
      node.service("absent").owners("").then(() => node.close());
    })`;
  const { exited, output } = start(t, process.execPath, ["-e", source]);
  assert.equal(await exited, 1);
  assert.match(output.err, /ENOPORT/);
});

test("OpenTelemetry gets a chain of spans, and baggage but no header is passed on", async (t) => {
  const exporter = new InMemorySpanExporter();
  new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();
  const { ann, bob, headerOf } = await pair(t);
  await ann.serve(4, { name: "front" }, async ({ data }) => {
    if (data.length > 0) throw Object.assign(new Error("full"), JSON.parse(String(data)));
    await setTimeout(1);
    await ann.service("tell").sendAll("");
  });
  t.mock.method(console, "error", () => {});
  setTracer(otelTracer(otel));
  const context = otel.propagation.setBaggage(otel.ROOT_CONTEXT, otel.propagation.createBaggage({ user: { value: "u" } }));
  const header = await headerOf(() => otel.context.with(context, () => bob.request("ann", 4, "", { header: { token: "t" }, timeout })));
  assert.deepEqual(Object.keys(header).sort(), ["baggage", "traceparent"]);
  await until(() => exporter.getFinishedSpans().length === 4);
  const childOf = (id) => exporter.getFinishedSpans().find((span) => span.parentSpanContext?.spanId === id);
  const chain = [];
  for (let span = childOf(undefined); span; span = childOf(span.spanContext().spanId)) {
    chain.push(`${otel.SpanKind[span.kind]} ${span.name} ${span.attributes["kith.peer"] ?? "-"}`);
  }
  assert.deepEqual(chain, ["CLIENT front ann", "SERVER front bob", "PRODUCER tell -", "CONSUMER tell ann"]);
  const attributes = Object.fromEntries(exporter.getFinishedSpans().map((span) => [otel.SpanKind[span.kind], span.attributes]));
  const messaging = (/** @type {string} */ operation) => ({
    "messaging.system.name": "kith",
    "messaging.destination.name": "tell",
    "messaging.operation.name": operation,
    "messaging.operation.type": operation,
  });
  assert.deepEqual(attributes, {
    CLIENT: {
      "rpc.system.name": "kith",
      "rpc.method": "front",
      "kith.peer": "ann",
      "kith.port": 4,
      "server.address": "ann",
      "server.port": 4,
    },
    SERVER: { "rpc.system.name": "kith", "rpc.method": "front", "kith.peer": "bob", "kith.port": 4 },
    PRODUCER: messaging("send"),
    CONSUMER: { ...messaging("process"), "kith.peer": "ann", "kith.port": 2 },
  });

  for (const [fields, status, type] of [
    ['{"code": "ENOENT"}', otel.SpanStatusCode.ERROR, "EHANDLER"],
    ['{"appCode": 404}', otel.SpanStatusCode.UNSET],
  ]) {
    exporter.reset();
    await assert.rejects(bob.request("ann", 4, fields, { timeout }), { code: "EHANDLER" });
    await until(() => exporter.getFinishedSpans().length === 2);
    for (const span of exporter.getFinishedSpans()) assert.deepEqual([span.status.code, span.attributes["error.type"]], [status, type]);
  }

  await ann.serve(5, { name: "never" }, ({ signal }) => setTimeout(timeout, "", { signal }));
  for (const [port, signal, type] of [
    [9, undefined, "ENOPORT"],
    [5, AbortSignal.abort(), "ECANCELED"],
    [5, AbortSignal.abort("enough"), "ECANCELED"],
    [5, AbortSignal.timeout(1), "ETIMEDOUT"],
  ]) {
    await assert.rejects(bob.request("ann", port, "", { signal, timeout }));
    const span = exporter.getFinishedSpans().findLast(({ kind }) => kind === otel.SpanKind.CLIENT);
    assert.deepEqual([span.status.code, span.attributes["error.type"]], [otel.SpanStatusCode.ERROR, type]);
  }
});

/** Records the spans of otelTracer. It needs no global provider, which can be registered only once. */
function recordSpans() {
  const exporter = new InMemorySpanExporter();
  const provider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] });
  setTracer(otelTracer({ ...otel, trace: { getTracer: (name) => provider.getTracer(name), setSpan: otel.trace.setSpan } }));
  return async (/** @type {keyof typeof otel.SpanKind} */ kind) => {
    const find = () => exporter.getFinishedSpans().find((span) => span.kind === otel.SpanKind[kind]);
    await until(find);
    const { name, status, attributes } = find();
    exporter.reset();
    return [name, otel.SpanStatusCode[status.code], attributes["error.type"]];
  };
}

test("the span of requestAll fails with any member, but not by leaving the loop", async (t) => {
  const { ann, bob } = await pair(t);
  t.mock.method(console, "error", () => {});
  await ann.serve(4, { name: "all" }, () => "");
  await bob.serve(4, { name: "all" }, ({ data, signal }) => {
    if (data.length === 0) return setTimeout(timeout, "", { signal });
    throw Object.assign(new Error("full"), JSON.parse(String(data)));
  });
  const all = bob.service("all");
  await until(async () => (await all.owners("")).length === 2);
  const takeSpan = recordSpans();
  await Array.fromAsync(all.requestAll("{}", { timeout }));
  assert.deepEqual(await takeSpan("CLIENT"), ["all", "ERROR", "EHANDLER"]);
  await Array.fromAsync(all.requestAll('{"appCode": 404}', { timeout }));
  assert.deepEqual(await takeSpan("CLIENT"), ["all", "UNSET", undefined]);
  for await (const _ of all.requestAll("", { timeout })) break;
  assert.deepEqual(await takeSpan("CLIENT"), ["all", "UNSET", undefined]);
});

test("a reply that is too large fails the span of its handler", async (t) => {
  const { ann, bob } = await pair(t);
  t.mock.method(console, "error", () => {});
  const replies = [Buffer.alloc((16 << 20) + 1), Promise.resolve("€".repeat(6 << 20))];
  await ann.serve(4, { name: "large" }, () => replies.pop());
  const takeSpan = recordSpans();
  while (replies.length > 0) {
    await assert.rejects(bob.request("ann", 4, "", { timeout }), { notRun: false });
    assert.deepEqual(await takeSpan("SERVER"), ["large", "ERROR", "EHANDLER"]);
  }
});

test("the first and later calls to a port have the name of its service", async (t) => {
  const { bob } = await pair(t);
  const takeSpan = recordSpans();
  for (let i = 0; i < 2; i++) {
    await bob.request("ann", 1, "", { timeout });
    assert.deepEqual(await takeSpan("CLIENT"), ["ask", "UNSET", undefined]);
    await bob.send("ann", 2, "", { timeout });
    assert.deepEqual(await takeSpan("PRODUCER"), ["tell", "UNSET", undefined]);
  }
  await bob.flush({ timeout }); // otherwise the last message can find ann closed, and wait for her return
});

test("a propagator finds its keys in any letter case", async (t) => {
  const { bob, headerOf } = await pair(t);
  const found = [];
  const propagation = {
    inject: (_, header) => Object.assign(header, { "X-Trace": "t1" }),
    extract: (context, header, getter) => found.push(getter.get(header, "X-Trace")) && context,
  };
  setTracer(otelTracer({ ...otel, propagation }));
  await headerOf(() => bob.request("ann", 1, "", { timeout }));
  assert.deepEqual(found, ["t1"]);
});

test("the tracer of docs/TRACING.md#nodejs follows an unchanged P2PNat program through its threads", async (t) => {
  const module = (/** @type {string} */ name) => `require(${JSON.stringify(require.resolve(name))})`;
  const [, example] = /### Node\.js\n.*?```js\n(.*?)```/s.exec(readFileSync(join(__dirname, "../../docs/TRACING.md"), "utf8"));
  const files = {
    "tracing.js": `const { NodeTracerProvider } = ${module("@opentelemetry/sdk-trace-node")};
      const onEnd = (s) => require("node:fs").writeSync(1, [s.parentSpanContext?.spanId, s.spanContext().spanId, s.name] + "\\n");
      new NodeTracerProvider({ spanProcessors: [{ onStart() {}, onEnd }] }).register();
      ${example.replace(/require\("(.*?)"\)/g, (_, name) => module(name))}`,
    "front.js": `exports.handle = async (reply) => {
      await (await reply.p2p.connect("self", 2, ${timeout})).send("");
      reply.reply("");
    };`,
    "main.js": `require("native/js_p2p.js").P2PNat.startP2P(${JSON.stringify(config("a"))}).then(async (p2p) => {
      await p2p.start_port(1, "front", 2, require("p2p_pid.js").openPid(1, "./front.js", "handle"));
      await p2p.start_port(2, "log", 1, () => {});
      await (await p2p.connect("self", 1, ${timeout})).request(0, "", ${timeout});
      await p2p.close();
    });`,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  const [command, ...flags] = runtimes["Node.js"];
  const { exited, output } = start(t, command, [...flags, "--require", "./tracing.js", "main.js"]);
  assert.equal(await exited, 0, output.err);
  const spans = output.out.split("\n").map((line) => line.split(","));
  const childOf = (/** @type {string} */ id) => spans.find(([parent]) => parent === id);
  const chain = [];
  for (let span = childOf(""); span; span = childOf(span[1])) chain.push(span[2]);
  assert.deepEqual(chain, ["front", "front", "log", "log"]);
});
