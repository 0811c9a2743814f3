// Buffer, from the npm package "buffer". The host encodes and decodes text, which is faster.
// Unlike in Node.js, buffers that from, alloc and concat create never share an ArrayBuffer.
const base = require("buffer/");
const { Buffer } = base;
const { byteLength, from, isEncoding } = core.named({ Buffer }).Buffer;
const { copy, equals, includes, indexOf, lastIndexOf, toString, write } = Buffer.prototype;

const put = (target, methods) => {
  for (const name of Reflect.ownKeys(methods)) Object.defineProperty(target, name, { value: methods[name], writable: true, configurable: true });
};

const own = (bytes) => Object.setPrototypeOf(bytes, Buffer.prototype);
const asBuffer = (v) => (v instanceof Uint8Array && !Buffer.isBuffer(v) ? Buffer.from(v.buffer, v.byteOffset, v.byteLength) : v);

function kind(encoding) {
  if (encoding === undefined || encoding === null || encoding === "") return "utf8";
  const name = String(encoding).toLowerCase();
  return name === "utf-8" ? "utf8" : name;
}

// Like Node.js, accepts both base64 alphabets and ignores all other characters.
function fromBase64(text) {
  text = text.replace(/-/g, "+").replace(/_/g, "/").replace(/[^A-Za-z0-9+/]/g, "");
  if (text.length % 4 === 1) text = text.slice(0, -1);
  return own(Uint8Array.fromBase64(text));
}

// Like Node.js, stops at the first invalid pair of digits.
function fromHex(text) {
  return own(Uint8Array.fromHex(/^(?:[0-9a-f]{2})*/i.exec(text)[0]));
}

function fromText(text, encoding) {
  switch (kind(encoding)) {
    case "utf8": return own(host.utf8Encode(text));
    case "hex": return fromHex(text);
    case "base64": case "base64url": return fromBase64(text);
  }
  return from(text, encoding);
}

put(Buffer, {
  poolSize: 0,
  from: host.bufferFrom(Buffer.prototype, (value, encodingOrOffset, length) => {
    if (typeof value === "string") return fromText(value, encodingOrOffset);
    return ArrayBuffer.isView(value) ? own(new Uint8Array(value)) : from(value, encodingOrOffset, length);
  }),
  isEncoding: (encoding) => typeof encoding === "string" && (encoding.toLowerCase() === "base64url" || isEncoding(encoding)),
  byteLength(value, encoding) {
    if (typeof value !== "string") return byteLength(value, encoding);
    if (kind(encoding) === "utf8") return host.utf8Encode(value).length;
    if (kind(encoding) === "base64url") return byteLength(value, "base64");
    return byteLength(value, encoding);
  },
  copyBytesFrom(view, offset = 0, length = view.length - offset) {
    const part = view.slice(offset, offset + length);
    return Buffer.from(part.buffer, part.byteOffset, part.byteLength);
  },
});

// The npm package accepts only Buffers where Node.js accepts every Uint8Array.
put(Buffer.prototype, {
  copy(target, ...rest) { return copy.call(this, asBuffer(target), ...rest); },
  equals(other) { return equals.call(this, asBuffer(other)); },
  includes(value, ...rest) { return includes.call(this, asBuffer(value), ...rest); },
  indexOf(value, from, encoding) {
    // An empty string is found at the start position.
    if (value === "") return from === undefined ? 0 : Math.min(from < 0 ? Math.max(this.length + from, 0) : from, this.length);
    return indexOf.call(this, asBuffer(value), from, encoding);
  },
  lastIndexOf(value, ...rest) { return lastIndexOf.call(this, asBuffer(value), ...rest); },
  toString(encoding, start = 0, end = this.length) {
    const name = kind(encoding);
    const part = start === 0 && end >= this.length ? this : this.subarray(Math.max(0, start | 0), Math.max(0, end));
    switch (name) {
      case "utf8": return host.utf8Decode(part, false, true);
      case "hex": return part.toHex();
      case "base64": return part.toBase64();
      case "base64url": return part.toBase64({ alphabet: "base64url", omitPadding: true });
    }
    return toString.call(this, encoding, start, end);
  },
  write(text, offset, length, encoding) {
    const name = [offset, length, encoding].find((v) => typeof v === "string");
    if (kind(name) !== "base64url") return write.call(this, text, offset, length, encoding);
    const numbers = [offset, length].filter((v) => typeof v === "number");
    return write.call(this, fromBase64(text).toString("latin1"), numbers[0] ?? 0, numbers[1] ?? this.length - (numbers[0] ?? 0), "latin1");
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
  isAscii: (bytes) => new Uint8Array(bytes.buffer ?? bytes, bytes.byteOffset, bytes.byteLength).every((byte) => byte < 0x80),
  isUtf8(bytes) {
    try {
      host.utf8Decode(bytes, true, true);
      return true;
    } catch {
      return false;
    }
  },
};
for (const name of ["atob", "btoa"]) core.lazy(module.exports, name, () => core.part("encoding")[name]);
