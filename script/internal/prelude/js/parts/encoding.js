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

  encode(text = "") { return host.utf8Encode(String(text)); }

  encodeInto(text, dest) {
    if (!(dest instanceof Uint8Array)) throw core.fail(TypeError, "ERR_INVALID_ARG_TYPE", 'The "dest" argument must be an instance of Uint8Array.');
    let read = 0;
    let written = 0;
    for (const char of String(text)) {
      const code = char.codePointAt(0);
      const size = code < 0x80 ? 1 : code < 0x800 ? 2 : code < 0x10000 ? 3 : 4;
      if (written + size > dest.length) break;
      read += char.length;
      written += size;
    }
    dest.set(host.utf8Encode(String(text).slice(0, read)));
    return { read, written };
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
  try {
    return host.utf8Decode(bytes, fatal, ignoreBOM);
  } catch (err) {
    throw err.code === "EILSEQ" ? invalid("utf-8") : err;
  }
}

function decode16(bytes, little, fatal) {
  const units = [];
  for (let i = 0; i + 1 < bytes.length; i += 2) {
    units.push(little ? bytes[i] | (bytes[i + 1] << 8) : (bytes[i] << 8) | bytes[i + 1]);
  }
  const text = characters(units) + (bytes.length % 2 ? "\ufffd" : "");
  if (fatal && (bytes.length % 2 || !text.isWellFormed())) throw invalid(little ? "utf-16le" : "utf-16be");
  return text.toWellFormed();
}

function characters(units) {
  let text = "";
  for (let i = 0; i < units.length; i += 4096) text += String.fromCharCode.apply(null, units.slice(i, i + 4096));
  return text;
}

// The characters 0x80 to 0x9f of windows-1252.
const quotes = "€\x81‚ƒ„…†‡ˆ‰Š‹Œ\x8dŽ\x8f\x90‘’“”•–—˜™š›œ\x9džŸ";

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
      this.#rest = bytes.slice(bytes.length - keep);
      bytes = bytes.subarray(0, bytes.length - keep);
    }
    const first = !this.#begun;
    this.#begun = stream && (this.#begun || bytes.length > 0);
    return this.#text(bytes, this.#ignoreBOM || !first);
  }

  #text(bytes, ignoreBOM) {
    if (this.#encoding === "utf-8") return decode8(bytes, this.#fatal, ignoreBOM);
    if (this.#encoding === "windows-1252") {
      return characters(bytes).replace(/[\x80-\x9f]/g, (char) => quotes[char.charCodeAt(0) - 0x80]);
    }
    const text = decode16(bytes, this.#encoding === "utf-16le", this.#fatal);
    return !ignoreBOM && text[0] === "\ufeff" ? text.slice(1) : text;
  }
}

const wrongCharacter = (message) => new (core.part("dom").DOMException)(message, "InvalidCharacterError");

function btoa(text) {
  text = String(text);
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (code > 0xff) throw wrongCharacter("Invalid character");
    bytes[i] = code;
  }
  return bytes.toBase64();
}

function atob(text) {
  text = String(text).replace(/[\t\n\f\r ]/g, "");
  if (text.length % 4 === 0) text = text.replace(/={1,2}$/, "");
  if (text.length % 4 === 1 || /[^A-Za-z0-9+/]/.test(text)) throw wrongCharacter("The string to be decoded is not correctly encoded.");
  return characters(Uint8Array.fromBase64(text));
}

for (const Class of [TextEncoder, TextDecoder]) {
  Object.defineProperty(Class.prototype, Symbol.toStringTag, { value: Class.name, configurable: true });
}
module.exports = core.named({ TextEncoder, TextDecoder, atob, btoa });
