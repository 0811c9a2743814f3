// The handlers of program.js. Each VM that loads this file has its own counters.

/** @type {(bytes: Uint8Array) => string} */
const text = (bytes) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString();

/** Counts the bytes that have arrived. */
class Counter {
  bytes = 0;
  wanted = Infinity;
  reached = () => {};

  /** @param {number} bytes */
  add(bytes) {
    this.bytes += bytes;
    if (this.bytes >= this.wanted) this.reached();
  }

  /** @type {(wanted: number, ms: number) => Promise<number>} */
  async take(wanted, ms) {
    let timer;
    await new Promise((resolve) => {
      timer = setTimeout(resolve, ms);
      this.wanted = wanted;
      this.reached = resolve;
      this.add(0);
    });
    clearTimeout(timer);
    this.wanted = Infinity;
    const taken = Math.min(wanted, this.bytes);
    this.bytes -= taken;
    return taken;
  }
}

const counters = { sink: new Counter(), lossy: new Counter(), topic: new Counter(), stream: new Counter() };

/** @type {Record<string, (message: any) => unknown>} */
const handlers = {
  echo: (data) => data,
  text,
  sink: (data) => counters.sink.add(data.length),
  lossy: (data) => counters.lossy.add(data.length),
  // A message whose header is missing counts as lost.
  echoFor: ({ header, data }) => (header.tenant ? data : ""),
  sinkFor: ({ header, data }) => header.tenant && handlers.sink(data),
  async take(data) {
    const [name, bytes, ms] = text(data).split(" ");
    return String(await counters[name].take(Number(bytes), Number(ms)));
  },
};

module.exports = {
  counters,
  handlers,
  // These are for openPid, in the form of the document of P2PNat.
  echo: async (reply, msg) => void reply.reply(msg.buffer),
  text: async (reply, msg) => void reply.reply(text(msg)),
  sink: async (_, msg) => void handlers.sink(msg),
  lossy: async (_, msg) => void handlers.lossy(msg),
  header: async (reply, msg) => void reply.reply(handlers.echoFor({ header: reply.header, data: msg })),
  sendheader: async (reply, msg) => void handlers.sinkFor({ header: reply.header, data: msg }),
  take: async (reply, msg) => void reply.reply(await handlers.take(msg)),
};
