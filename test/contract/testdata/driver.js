// What the drivers of both JavaScript APIs have in common. orders_test.go describes the orders and the acts.

/** @typedef {{ Do: string, How: string, Peer: string, Port: number, Key: string, Data: string, Size: number, Count: number, Timeout: number, Header?: Record<string, string> }} Order */
/** @typedef {{ Do: string, Text?: string, Size?: number }} Act */
/** @typedef {{ data: Uint8Array, caller?: string, header?: Record<string, string>, deadline?: number, signal?: AbortSignal }} Message */
/** @typedef {Record<string, (order: Order, data: string, signal: AbortSignal) => unknown>} Calls */

const [name, config] = process.argv.slice(2);
const note = console.log;

/** @param {Uint8Array} bytes */
const text = (bytes) => Buffer.from(bytes).toString();

/** `kith run` has no such module. */
const context = process.env.HAS_CONTEXT ? new (require("node:async_hooks").AsyncLocalStorage)() : undefined;

/** @type {Calls} */
let calls;
let cancellation = new AbortController();
let release = () => {};
let subscription;
/** @type {string[]} */
const prepared = [];

/** @param {Act} act */
function misbehave({ Do, Text = "", Size = 0 }) {
  throw Object.assign(new Error(Text.padEnd(Size)), Do === "cancelled" ? { name: "AbortError", code: "ABORT_ERR" } : {});
}

/** @param {Act} act */
const expected = ({ Text }) => Promise.reject(Object.assign(new Error(Text), { appCode: 404 }));

/** @type {Record<string, (act: Act, message: Message) => unknown>} */
const acts = {
  reply: ({ Text = "", Size = 0 }) => Text.padEnd(Size),
  note: ({ Text }) => noted(Text),
  nothing: () => {},
  zero: () => 0,
  one: () => 1,
  bug: misbehave,
  cancelled: async (act) => misbehave(await act),
  unusual: () => Promise.reject(undefined),
  expected,
  group: (act) => Promise.all([expected(act)]),
  refuse: () => Promise.reject(Object.assign(new Error("later"), { code: "EBUSY" })),
  nested: () => calls.request({ Peer: "peer", Port: 2, Timeout: 60_000 }, '{"Do":"refuse"}'),
  describe: (_, { caller, header, deadline }) => noted(`${caller} [${header?.tenant ?? ""}] ${deadline > 0}`),
  context() {
    note(context.getStore() ?? "empty");
    context.enterWith("another call");
    return "";
  },
  memory({ Text }, { data }) {
    note(Text);
    return Text % 2 ? data.buffer : new Uint8Array(data.buffer);
  },
  destroy({ Text }, { data }) {
    note(Text);
    transfer(data);
    return "";
  },
  sleep: ({ Size }) => new Promise((resolve) => setTimeout(resolve, Size, noted("sleeping"))),
  wait(_, { signal }) {
    note("waiting");
    return new Promise((resolve) => {
      release = () => resolve("released");
      signal?.addEventListener("abort", () => resolve("cancelled"));
    }).then(noted);
  },
};

/** @param {Uint8Array} data */
function transfer(data) {
  try {
    structuredClone(data, { transfer: [data.buffer] });
  } catch {} // a refusal destroys nothing
}

/** @param {string} line */
function noted(line) {
  note(line);
  return "";
}

/** @param {Message} message */
function perform(message) {
  const act = JSON.parse(text(message.data));
  return acts[act.Do](act, message);
}

/** @param {{ write(data: string): unknown }} connection @param {AsyncIterator<Uint8Array>} chunks */
async function converse(connection, chunks) {
  const { value: data } = await chunks.next();
  await connection.write("?");
  const { Do, Text } = JSON.parse(text(data));
  if (Do !== "read") return await perform({ data });
  let all = "";
  try {
    for await (const chunk of chunks) {
      all += text(chunk);
      if (Text === "destroy") transfer(chunk);
    }
    note(`${all} complete`);
  } catch (e) {
    note(e.code === "ECONNRESET" ? "reset" : String(e));
  }
}

/** Obeys the order flood. @param {Order} order @param {(data: string) => Promise<void>} write @param {AsyncIterable<Uint8Array>} chunks */
async function flood({ How, Data }, write, chunks) {
  const writing = outcome(async () => {
    for (await write(Data); ;) await write(" ".repeat(100_000));
  });
  if (How === "read afterwards") await writing;
  let reply = "";
  try {
    for await (const chunk of chunks) reply += text(chunk);
  } catch (e) {
    if (e.code !== "ECONNRESET") throw e;
  }
  await writing;
  return reply;
}

/** @type {Calls} */
const common = {
  request(order, data) {
    cancellation = new AbortController();
    return calls.request(order, data, cancellation.signal).then(text);
  },
  async send(order) {
    const send = await calls.sender(order);
    await Promise.all(Array.from({ length: order.Count }, (_, n) => send(order.Data.replaceAll("#", n).padEnd(order.Size))));
  },
  async "send each"(order) {
    const send = await calls.sender(order);
    for (let n = 0; n < order.Count; n++) {
      await send(order.Data.replaceAll("#", n).padEnd(order.Size));
      note(String(n));
    }
  },
  async subscribe({ Key }) {
    subscription = await calls.subscription(Key, { onGap: () => note("gap") });
    void (async () => {
      for await (const { topic, publisher, data } of subscription) note(`${topic} ${publisher} ${text(data)}`);
      note("ended");
    })();
  },
  unsubscribe: () => void subscription.close(),
  watch: () => void calls.once("changed", acts.context),
  cancel: () => cancellation.abort(),
  prepare(_, data) {
    prepared.push(data);
    if (process.listenerCount("SIGUSR2") === 0) process.on("SIGUSR2", beginPrepared);
  },
  release: () => release(),
  close: () => void setTimeout(() => outcome(calls.close).then(({ Code = "" }) => note(`closed ${Code}`.trim()))),
  exit: () => process.exit(0),
  crash: () => void setTimeout(misbehave, 0, { Text: "planned" }),
};

/** @param {() => unknown} call */
async function outcome(call) {
  try {
    return { Data: (await call()) ?? "" };
  } catch (e) {
    const Code = e.name === "AbortError" ? "cancelled" : (e.code ?? "none");
    return { Code, Message: e.message, NotRun: e.notRun, AppCode: e.appCode, HandlerMessage: e.handlerMessage, Unconfirmed: e.unconfirmed };
  }
}

/** @param {Uint8Array} bytes */
async function obey(bytes) {
  const order = JSON.parse(text(bytes));
  return JSON.stringify(await outcome(() => (common[order.Do] ?? calls[order.Do])(order, order.Data.padEnd(order.Size))));
}

function beginPrepared() {
  obey(Buffer.from(prepared.shift())).then(note);
  note("begun");
}

/** Opens the node as a program does on first use, while it works for a user. @param {(config: string) => Promise<Calls>} open */
async function drive(open) {
  calls = await (context ? context.run("the opener", open, config) : open(config));
  note("ready");
}

module.exports = { converse, drive, flood, name, obey, perform };
