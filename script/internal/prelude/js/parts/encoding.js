// TextEncoder and TextDecoder, as specified by the Encoding Standard, for UTF-8, UTF-16 and
// windows-1252, and atob and btoa.
function bytesOf(input) {
  if (input instanceof Uint8Array) return input;
  if (input === undefined) return new Uint8Array();
  if (ArrayBuffer.isView(input)) return new Uint8Array(input.buffer, input.byteOffset, input.byteLength);
  if (input instanceof ArrayBuffer || input instanceof SharedArrayBuffer) return new Uint8Array(input);
  throw core.fail(TypeError, "ERR_INVALID_ARG_TYPE", 'The "input" argument must be an instance of ArrayBuffer or ArrayBufferView.');
}

class TextEncoder {
  get encoding() { return "utf-8"; }

  encode(text = "") { return host.encode(String(text), "utf8"); }

  encodeInto(text, dest) {
    if (!(dest instanceof Uint8Array)) throw core.fail(TypeError, "ERR_INVALID_ARG_TYPE", 'The "dest" argument must be an instance of Uint8Array.');
    const written = host.write(dest, String(text).slice(0, dest.length), "utf8");
    return { read: host.decode(dest.subarray(0, written), "utf8").length, written };
  }
}

const labels = {
  "utf-8": ["utf-8", "utf8", "unicode-1-1-utf-8", "unicode11utf8", "unicode20utf8", "x-unicode20utf8"],
  "utf-16le": ["utf-16le", "utf-16", "ucs-2", "csunicode", "iso-10646-ucs-2", "unicode", "unicodefeff"],
  "utf-16be": ["utf-16be", "unicodefffe"],
  "windows-1252": ["latin1", "ascii", "us-ascii", "iso-8859-1", "iso8859-1", "iso_8859-1", "l1", "windows-1252", "cp1252", "x-cp1252"],
};
const encodings = new Map(Object.entries(labels).flatMap(([name, all]) => all.map((label) => [label, name])));

// The number of bytes at the end that belong to an incomplete character.
const unfinished = {
  "utf-8"(bytes) {
    for (let back = 1; back <= Math.min(3, bytes.length); back++) {
      const byte = bytes[bytes.length - back];
      if (byte < 0x80) return 0;
      if (byte >= 0xc0) return back < (byte < 0xe0 ? 2 : byte < 0xf0 ? 3 : byte < 0xf5 ? 4 : 0) ? back : 0;
    }
    return 0;
  },
  "utf-16le": (bytes) => unfinished16(bytes, 1),
  "utf-16be": (bytes) => unfinished16(bytes, 0),
  "windows-1252": () => 0,
};

function unfinished16(bytes, high) {
  const odd = bytes.length % 2;
  const last = bytes.length - odd - 2;
  return last >= 0 && (bytes[last + high] & 0xfc) === 0xd8 ? odd + 2 : odd;
}

const invalid = (encoding) =>
  core.fail(TypeError, "ERR_ENCODING_INVALID_ENCODED_DATA", `The encoded data was not valid for encoding ${encoding}`);

function decode8(bytes, fatal, ignoreBOM) {
  if (fatal && !host.isUtf8(bytes)) throw invalid("utf-8");
  const hasMark = !ignoreBOM && bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf;
  return host.decode(hasMark ? bytes.subarray(3) : bytes, "utf8");
}

function decode16(bytes, little, fatal) {
  if (!little) {
    bytes = new Uint8Array(bytes);
    host.swap(bytes, 2);
  }
  const rest = unfinished16(bytes, 1);
  const text = host.decode(bytes.subarray(0, bytes.length - rest), "utf16le");
  if (fatal && (rest > 0 || !text.isWellFormed())) throw invalid(little ? "utf-16le" : "utf-16be");
  return text.toWellFormed() + (rest > 0 ? "\ufffd" : "");
}

class TextDecoder {
  #encoding;
  #fatal;
  #ignoreBOM;
  #rest = new Uint8Array(); // an incomplete character of the stream
  #begun = false;

  constructor(label = "utf-8", options = {}) {
    this.#encoding = encodings.get(String(label).trim().toLowerCase());
    if (this.#encoding === undefined) {
      throw core.fail(RangeError, "ERR_ENCODING_NOT_SUPPORTED", `The "${label}" encoding is not supported`);
    }
    this.#fatal = Boolean(options?.fatal);
    this.#ignoreBOM = Boolean(options?.ignoreBOM);
  }

  get encoding() { return this.#encoding; }
  get fatal() { return this.#fatal; }
  get ignoreBOM() { return this.#ignoreBOM; }

  decode(input, options) {
    if (options === undefined && !this.#begun && this.#rest.length === 0) return this.#text(bytesOf(input), this.#ignoreBOM);
    let bytes = bytesOf(input);
    if (this.#rest.length > 0) {
      const both = new Uint8Array(this.#rest.length + bytes.length);
      both.set(this.#rest);
      both.set(bytes, this.#rest.length);
      bytes = both;
      this.#rest = new Uint8Array();
    }
    const stream = Boolean(options?.stream);
    const keep = stream ? unfinished[this.#encoding](bytes) : 0;
    if (keep > 0) {
      this.#rest = new Uint8Array(bytes.subarray(bytes.length - keep)); // slice of a Buffer would not copy
      bytes = bytes.subarray(0, bytes.length - keep);
    }
    const first = !this.#begun;
    this.#begun = stream && (this.#begun || bytes.length > 0);
    return this.#text(bytes, this.#ignoreBOM || !first);
  }

  #text(bytes, ignoreBOM) {
    if (this.#encoding === "utf-8") return decode8(bytes, this.#fatal, ignoreBOM);
    if (this.#encoding === "windows-1252") return host.decode(bytes, "windows-1252");
    const text = decode16(bytes, this.#encoding === "utf-16le", this.#fatal);
    return !ignoreBOM && text[0] === "\ufeff" ? text.slice(1) : text;
  }
}

const wrongCharacter = (message) => new (core.part("dom").DOMException)(message, "InvalidCharacterError");

function btoa(text) {
  text = String(text);
  const bytes = host.encode(text, "latin1");
  if (host.decode(bytes, "latin1") !== text) throw wrongCharacter("Invalid character");
  return bytes.toBase64();
}

function atob(text) {
  text = String(text);
  try {
    return host.decode(Uint8Array.fromBase64(text), "latin1");
  } catch (err) {
    throw err instanceof SyntaxError ? wrongCharacter("The string to be decoded is not correctly encoded.") : err;
  }
}

for (const Class of [TextEncoder, TextDecoder]) {
  Object.defineProperty(Class.prototype, Symbol.toStringTag, { value: Class.name, configurable: true });
}
module.exports = core.named({ TextEncoder, TextDecoder, atob, btoa });
