// The functions of util that do not need files or streams.
const { inspect, format, formatWithOptions, colours } = require("inspect");

const custom = Symbol.for("nodejs.util.promisify.custom");

function wants(kind, name, value) {
  if (typeof value !== kind) throw core.fail(TypeError, "ERR_INVALID_ARG_TYPE", `The "${name}" argument must be of type ${kind}. Received ${inspect(value)}`);
}

function promisify(call) {
  wants("function", "original", call);
  if (call[custom]) return call[custom];
  const promised = function (...args) {
    return new Promise((resolve, reject) => {
      call.call(this, ...args, (err, ...values) => (err ? reject(err) : resolve(values[0])));
    });
  };
  return Object.defineProperty(Object.setPrototypeOf(promised, Object.getPrototypeOf(call)), custom, { value: promised });
}
promisify.custom = custom;

function callbackify(call) {
  wants("function", "original", call);
  return function (...args) {
    const done = args.pop();
    wants("function", "last argument", done);
    call.apply(this, args).then(
      (value) => queueMicrotask(() => done.call(this, null, value)),
      (err) => queueMicrotask(() => done.call(this, err || Object.assign(new Error("Promise was rejected with a falsy value"), { reason: err }))),
    );
  };
}

function inherits(Class, Super) {
  Object.defineProperty(Class, "super_", { value: Super, writable: true, configurable: true });
  Object.setPrototypeOf(Class.prototype, Super.prototype);
}

const warned = new Set();
function deprecate(call, message, code) {
  let said = false;
  return function (...args) {
    if (!said && !(code && warned.has(code))) process.emitWarning(code ? `[${code}] ${message}` : message, "DeprecationWarning");
    said = true;
    warned.add(code);
    return new.target ? Reflect.construct(call, args, new.target) : call.apply(this, args);
  };
}

// NODE_DEBUG is a list of sections, in which * matches any text.
function debuglog(section) {
  const asked = (process.env.NODE_DEBUG ?? "").split(",").filter(Boolean)
    .some((name) => new RegExp(`^${name.trim().replaceAll("*", ".*")}$`, "i").test(section));
  const log = (...args) => asked && console.error(`${section.toUpperCase()} ${process.pid}: ${format(...args)}`);
  return Object.assign(log, { enabled: asked });
}

// Escape sequences of terminals.
const escapes = /[\u001b\u009b][[()#;?]*(?:(?:(?:;[-a-z\d/#&.:=?%@~_]+)*|[a-z\d]+(?:;[-a-z\d/#&.:=?%@~_]*)*)?\u0007|(?:\d{1,4}(?:;\d{0,4})*)?[\dA-PR-TZcf-nq-uy=><~])/gi;

// Streams without colours get plain text, unless validateStream is false.
function styleText(formats, text, { validateStream = true, stream = process.stdout } = {}) {
  if (validateStream && !colours(stream.fd)) return text;
  return [formats].flat().reverse().reduce((inner, name) => {
    const code = inspect.colors[name];
    if (!code) throw core.fail(TypeError, "ERR_INVALID_ARG_VALUE", `The argument 'format' must be one of the colors of util.inspect. Received ${inspect(name)}`);
    return `\x1b[${code[0]}m${inner}\x1b[${code[1]}m`;
  }, text);
}

module.exports = {
  inspect, format, formatWithOptions, promisify, callbackify, inherits, deprecate, debuglog, debug: debuglog, styleText,
  types: require("types"),
  isArray: Array.isArray,
  isDeepStrictEqual(a, b, skipPrototype) {
    core.part("assert");
    return core.deepEqual(a, b, skipPrototype);
  },
  stripVTControlCharacters: (text) => String(text).replace(escapes, ""),
  toUSVString: (text) => String(text).toWellFormed(),
};
for (const name of ["TextEncoder", "TextDecoder"]) core.lazy(module.exports, name, () => core.part("encoding")[name]);
for (const name of ["setTimeout", "setImmediate"]) {
  Object.defineProperty(core.timers[name], custom, { get: () => core.part("timers").promises[name], configurable: true });
}
