// The global process. The module events is loaded with the first listener.
const given = (v) => (typeof v === "function" ? v() : v);

// A WriteStream is process.stdout or process.stderr. It buffers nothing, so its only events are
// finish and error. Packages compare its methods with those of the prototype.
class WriteStream {
  #emitter;

  constructor(fd) {
    Object.assign(this, { fd, writable: true, isTTY: host.tty(fd) || undefined });
  }

  write(chunk, encoding, done = encoding) {
    if (typeof chunk !== "string" && !(chunk instanceof Uint8Array)) {
      throw core.fail(TypeError, "ERR_INVALID_ARG_TYPE", 'The "chunk" argument must be of type string or an instance of Buffer or Uint8Array.');
    }
    if (typeof chunk === "string" && typeof encoding === "string" && encoding !== "") chunk = core.part("options").bytes(chunk, "", encoding);
    try {
      // Without a callback or a listener, the host reports an error, even if the script exits first.
      host.print(this.fd, chunk, typeof done === "function" || this.listenerCount("error") > 0);
    } catch (err) {
      core.timers.setImmediate(() => {
        if (typeof done === "function") done(err);
        if (!this.emit("error", err)) throw err;
      });
      return false;
    }
    if (typeof done === "function") queueMicrotask(done);
    return true;
  }

  end(...args) {
    if (args.length > 0 && typeof args[0] !== "function") this.write(...args);
    queueMicrotask(() => {
      this.emit("finish");
      if (typeof args.at(-1) === "function") args.at(-1)();
    });
    return this;
  }

  emit(...args) { return this.#emitter !== undefined && this.#emitter.emit(...args); }
  listenerCount(event) { return this.#emitter?.listenerCount(event) ?? 0; }
  listen(method, event, listener) {
    this.#emitter ??= new (require("events"))();
    this.#emitter[method](event, listener);
    return this;
  }
  hasColors() { return Boolean(host.tty(this.fd)); }
  getColorDepth() { return host.tty(this.fd) ? 4 : 1; }
  get columns() { return host.columns(this.fd) || undefined; }
}
for (const name of ["on", "once", "off", "addListener", "removeListener", "prependListener"]) {
  const value = function (event, listener) { return this.listen(name, event, listener); };
  Object.defineProperty(WriteStream.prototype, name, { value, writable: true, configurable: true });
}

// status returns an exit code that a script has set, or throws. Unlike in Node.js, true means 1.
function status(code) {
  const convert = typeof code === "boolean" || typeof code === "string" && code !== "";
  const n = convert ? Number(code) : code ?? 0;
  if (typeof n !== "number" || Number.isNaN(n)) {
    throw core.fail(TypeError, "ERR_INVALID_ARG_TYPE", `The "code" argument must be of type number. Received ${inspect(code)}`);
  }
  if (!Number.isInteger(n)) {
    throw core.fail(RangeError, "ERR_OUT_OF_RANGE", `The value of "code" is out of range. It must be an integer. Received ${inspect(code)}`);
  }
  return n;
}

const inspect = (value) => require("inspect").inspect(value);

const process = {
  argv: given(host.argv),
  env: given(host.env),
  title: "kith",
  execArgv: [],
  pid: host.pid,
  platform: host.platform,
  arch: host.arch,
  versions: host.versions,
  version: `v${host.versions.node}`,
  release: { name: "kith" },
  features: {},
  cwd: () => host.cwd(),
  chdir() {
    throw core.fail(Error, "ERR_FEATURE_UNAVAILABLE", "process.chdir() is not available to scripts");
  },
  exit(code) {
    if (code !== undefined) process.exitCode = code;
    const last = () => status(process.exitCode);
    if (exiting) host.exit(last());
    exiting = true;
    host.exit(last(), () => {
      process.emit("exit", last());
      return last();
    });
  },
  abort: () => host.exit(134),
  // Unlike in Node.js, the callbacks have no queue of their own: they are microtasks.
  nextTick(call, ...args) {
    queueMicrotask(args.length === 0 ? call : () => call(...args));
  },
  uptime: () => host.now() / 1000,
  hrtime(since) {
    const now = host.hrtime();
    const then = since === undefined ? 0n : BigInt(since[0]) * 1000000000n + BigInt(since[1]);
    return [Number((now - then) / 1000000000n), Number((now - then) % 1000000000n)];
  },
  memoryUsage() {
    const used = host.memory();
    return { rss: used, heapTotal: used, heapUsed: used, external: 0, arrayBuffers: 0 };
  },
  emitWarning(warning, options) {
    const name = warning?.name ?? options?.type ?? (typeof options === "string" ? options : "Warning");
    console.error(`(kith:${host.pid}) ${name}: ${warning?.message ?? warning}`);
  },
};
let exitCode;
Object.defineProperty(process, "exitCode", {
  get: () => exitCode,
  set(code) {
    status(code);
    exitCode = code;
  },
  enumerable: true,
  configurable: true,
});
process.argv0 = process.execPath = process.argv[0];
process.hrtime.bigint = () => host.hrtime();
process.memoryUsage.rss = () => host.memory();
let exiting = false;

core.lazy(process, "stdout", () => new WriteStream(1));
core.lazy(process, "stderr", () => new WriteStream(2));

// process becomes an EventEmitter with the first listener.
const quiet = {
  constructor: core.named({ process: function () {} }).process,
  emit: () => false,
};
const methods = ["on", "once", "off", "addListener", "removeListener", "removeAllListeners", "prependListener",
  "prependOnceListener", "listeners", "listenerCount", "eventNames", "setMaxListeners"];
for (const name of methods) quiet[name] = (...args) => emitter()[name](...args);
become(quiet);

// become replaces the prototype of process. The name of its constructor remains the same.
function become(prototype) {
  quiet.constructor.prototype = prototype;
  Object.setPrototypeOf(process, prototype);
}

function emitter() {
  const { EventEmitter } = require("events");
  become(Object.create(EventEmitter.prototype, { constructor: { value: quiet.constructor } }));
  EventEmitter.call(process);
  for (const name of ["_events", "_eventsCount", "_maxListeners"]) Object.defineProperty(process, name, { enumerable: false });
  const listen = (on) => (event) => {
    if (/^SIG[A-Z0-9]+$/.test(event) && process.listenerCount(event) === 0) host.signal(event, on);
  };
  process.on("newListener", listen(true));
  process.on("removeListener", listen(false));
  return process;
}

Object.defineProperty(process, Symbol.toStringTag, { value: "process", configurable: true });
module.exports = { process };
