// Buffer, from the npm package "buffer". Its methods that loop over bytes are replaced by calls of the host.
// They accept some arguments that Node.js rejects, such as fractions, because the package does.
// Unlike in Node.js, buffers that from, alloc and concat create never share an ArrayBuffer.
const base = require("buffer/");
const { Buffer } = base;
const { byteLength, from } = core.named({ Buffer }).Buffer;
const { copy } = Buffer.prototype;

const put = (target, methods) => {
  for (const name of Reflect.ownKeys(methods)) Object.defineProperty(target, name, { value: methods[name], writable: true, configurable: true });
};

const own = (bytes) => Object.setPrototypeOf(bytes, Buffer.prototype);
const asBuffer = (v) => (v instanceof Uint8Array && !Buffer.isBuffer(v) ? Buffer.from(v.buffer, v.byteOffset, v.byteLength) : v);

const encodings = new Map([
  ...["utf8", "utf16le", "latin1", "ascii", "hex", "base64", "base64url"].map((name) => [name, name]),
  ["utf-8", "utf8"], ["utf-16le", "utf16le"], ["ucs2", "utf16le"], ["ucs-2", "utf16le"], ["binary", "latin1"],
]);

/** @type {(encoding: unknown) => string | undefined} The host's name for an encoding. */
const nameOf = (encoding) => (encoding ? (encodings.get(encoding) ?? encodings.get(String(encoding).toLowerCase())) : "utf8");

/** @param {unknown} encoding */
function known(encoding) {
  const name = nameOf(encoding);
  if (name === undefined) throw core.fail(TypeError, "ERR_UNKNOWN_ENCODING", `Unknown encoding: ${encoding}`);
  return name;
}

/** @type {(name: string, want: string) => TypeError} */
const wrongType = (name, want) => core.fail(TypeError, "ERR_INVALID_ARG_TYPE", `The "${name}" argument must be ${want}`);

/** @type {(value: unknown, name: string) => Uint8Array} */
function checkBytes(value, name) {
  if (value instanceof Uint8Array) return value;
  throw wrongType(name, "a Buffer or a Uint8Array");
}

/** @param {unknown} value */
function checkBinary(value) {
  if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer || value instanceof SharedArrayBuffer) return value;
  throw wrongType("input", "an ArrayBuffer or a view of one");
}

/** @type {(bytes: Uint8Array, at: number) => number} */
const clamp = (bytes, at) => (at > bytes.length ? bytes.length : at > 0 ? at | 0 : 0);

/** @type {(bytes: Uint8Array, start?: number, end?: number) => Uint8Array} A view; negative positions mean 0. */
function range(bytes, start = 0, end = bytes.length) {
  if (start === 0 && end === bytes.length) return bytes;
  start = clamp(bytes, start);
  return new Uint8Array(bytes.buffer, bytes.byteOffset + start, Math.max(clamp(bytes, end) - start, 0));
}

/** @type {(bytes: Uint8Array) => RangeError} */
const outside = (bytes) => core.fail(RangeError, "ERR_OUT_OF_RANGE", `The position is outside of the ${bytes.length} bytes of the buffer`);

/** @type {typeof range} */
function checkedRange(bytes, start, end) {
  if (start < 0 || end > bytes.length) throw outside(bytes);
  return range(bytes, start, end);
}

/** @type {(text: string, encoding: unknown) => number} Like Node.js, it assumes that hex and base64 are valid. */
function textLength(text, encoding) {
  switch (nameOf(encoding)) {
    case "latin1": case "ascii": return text.length;
    case "utf16le": return 2 * text.length;
    case "hex": return text.length >>> 1;
    case "base64": case "base64url": return Math.floor((text.length - text.endsWith("=") - text.endsWith("==")) * 0.75);
  }
  return host.encode(text, "utf8").length;
}

/** @type {(bytes: Uint8Array, value: unknown, start: any, encoding: unknown, forward: boolean) => number} */
function search(bytes, value, start, encoding, forward) {
  if (typeof start === "string") return search(bytes, value, undefined, start, forward);
  start = Math.trunc(start);
  if (Number.isNaN(start)) start = forward ? 0 : bytes.length;
  if (start < 0) start += bytes.length;
  if (typeof value === "number") return find(bytes, value & 0xff, start, forward);
  if (typeof value === "string") value = host.encode(value, known(encoding));
  if (!(value instanceof Uint8Array)) throw wrongType("value", "a number, a string, a Buffer or a Uint8Array");
  if (value.length === 0) return clamp(bytes, start);
  return (nameOf(encoding) === "utf16le" ? findUnits : find)(bytes, value, start, forward);
}

/** @type {(bytes: Uint8Array, part: Uint8Array | number, start: number, forward: boolean) => number} */
function find(bytes, part, start, forward) {
  if (forward) return host.indexOf(bytes, part, clamp(bytes, start));
  return host.lastIndexOf(bytes, part, clamp(bytes, start + (part.length ?? 1)));
}

/** @type {typeof find} It finds whole code units of UTF-16, at even positions. */
function findUnits(bytes, part, start, forward) {
  if (part.length < 2 || (forward && start + part.length > bytes.length)) return -1;
  part = range(part, 0, part.length & ~1);
  let at = find(bytes, part, start, forward);
  while (at % 2 === 1) at = find(bytes, part, forward ? at + 1 : at - 1, forward);
  return at;
}

/** @type {(target: Uint8Array, pattern: Uint8Array) => void} */
function repeat(target, pattern) {
  if (target.length === 0) return;
  if (pattern.length === 0) throw core.fail(TypeError, "ERR_INVALID_ARG_VALUE", 'The "value" argument has no bytes');
  target.set(range(pattern, 0, target.length));
  for (let filled = pattern.length; filled < target.length; filled *= 2) target.copyWithin(filled, 0, filled);
}

/** @type {(bytes: Uint8Array, size: number) => Uint8Array} */
function swap(bytes, size) {
  if (bytes.length % size !== 0) throw core.fail(RangeError, "ERR_INVALID_BUFFER_SIZE", `Buffer size must be a multiple of ${8 * size}-bits`);
  host.swap(bytes, size);
  return bytes;
}

put(Buffer, {
  poolSize: 0,
  from: host.bufferFrom(Buffer.prototype, (value, encodingOrOffset, length) => {
    if (typeof value === "string") return own(host.encode(value, typeof encodingOrOffset === "string" ? known(encodingOrOffset) : "utf8"));
    return ArrayBuffer.isView(value) ? own(new Uint8Array(value)) : from(value, encodingOrOffset, length);
  }),
  isEncoding: (encoding) => typeof encoding === "string" && encodings.has(encoding.toLowerCase()),
  byteLength: (value, encoding) => (typeof value === "string" ? textLength(value, encoding) : byteLength(value)),
  compare: (a, b) => host.compare(checkBytes(a, "buf1"), checkBytes(b, "buf2")),
  copyBytesFrom(view, offset = 0, length = view.length - offset) {
    const part = view.slice(offset, offset + length);
    return Buffer.from(part.buffer, part.byteOffset, part.byteLength);
  },
});

put(Buffer.prototype, {
  // The npm package accepts only Buffers where Node.js accepts every Uint8Array.
  copy(target, ...rest) { return copy.call(this, asBuffer(target), ...rest); },
  equals(other) { return host.compare(this, checkBytes(other, "otherBuffer")) === 0; },
  compare(target, targetStart, targetEnd, start, end) {
    const other = checkedRange(checkBytes(target, "target"), targetStart, targetEnd);
    return host.compare(checkedRange(this, start, end), other);
  },
  includes(value, start, encoding) { return search(this, value, start, encoding, true) >= 0; },
  indexOf(value, start, encoding) { return search(this, value, start, encoding, true); },
  lastIndexOf(value, start, encoding) { return search(this, value, start, encoding, false); },
  swap16() { return swap(this, 2); },
  swap32() { return swap(this, 4); },
  swap64() { return swap(this, 8); },
  fill(value, start, end, encoding) {
    if (typeof value === "string") {
      if (typeof start === "string") [start, end, encoding] = [0, undefined, start];
      if (typeof end === "string") [end, encoding] = [undefined, end];
    }
    const isPattern = value && (typeof value === "string" || typeof value === "object");
    const target = checkedRange(this, start, end);
    if (isPattern) repeat(target, Buffer.from(value, encoding));
    else Uint8Array.prototype.fill.call(target, value);
    return this;
  },
  toString(encoding, start, end) {
    const part = range(this, start, end);
    if (part.length === 0) return "";
    const name = known(encoding);
    switch (name) {
      case "hex": return part.toHex();
      case "base64": return part.toBase64();
      case "base64url": return part.toBase64({ alphabet: "base64url", omitPadding: true });
    }
    return host.decode(part, name);
  },
  write(text, offset, length, encoding) {
    if (typeof text !== "string") throw wrongType("string", "a string");
    if (offset === undefined || (typeof offset === "string" && length === undefined)) return host.write(this, text, known(offset));
    if (typeof length === "string" && !isFinite(length)) [length, encoding] = [undefined, length];
    if (!isFinite(offset)) throw wrongType("offset", "a finite number");
    offset = Math.trunc(offset);
    if (offset < 0 || offset > this.length) throw outside(this);
    return host.write(range(this, offset, isFinite(length) ? offset + (length >>> 0) : this.length), text, known(encoding));
  },
});
put(Buffer.prototype, { toLocaleString: Buffer.prototype.toString, inspect: show, [Symbol.for("nodejs.util.inspect.custom")]: show });

function show() {
  const most = module.exports.INSPECT_MAX_BYTES;
  const more = this.length - most;
  const hex = this.subarray(0, most).toHex().replace(/(..)(?!$)/g, "$1 ");
  return `<${this.constructor.name} ${hex}${more > 0 ? ` ... ${more} more byte${more > 1 ? "s" : ""}` : ""}>`;
}

module.exports = {
  ...base,
  constants: { MAX_LENGTH: base.kMaxLength, MAX_STRING_LENGTH: 2 ** 30 - 1 },
  isAscii: (bytes) => host.isAscii(checkBinary(bytes)),
  isUtf8: (bytes) => host.isUtf8(checkBinary(bytes)),
};
for (const name of ["atob", "btoa"]) core.lazy(module.exports, name, () => core.part("encoding")[name]);
