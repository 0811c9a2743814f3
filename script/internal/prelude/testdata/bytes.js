// Same output in Node.js, which TestScripts_NodeJS checks. Each line is a checksum of calls with generated arguments.
// The variable CALLS sets their number, and prints every call instead.
const { isAscii, isUtf8 } = require("node:buffer");
const { inspect, isDeepStrictEqual } = require("node:util");
const verbose = process.env.CALLS !== undefined;
let state = Number(process.env.SEED ?? 1);

/** @type {(n: number) => number} */
function below(n) {
  state = (state * 48271) % 0x7fffffff;
  return state % n;
}

/** @type {<T>(...all: T[]) => T} */
const pick = (...all) => all[below(all.length)];
/** @type {<T>(most: number, ...all: T[]) => T[]} */
const some = (most, ...all) => Array.from({ length: below(most + 1) }, () => all[below(all.length)]);
/** @type {(numbers: number[]) => Buffer} A view in the middle of its memory. */
const inner = (numbers) => Buffer.from([7, 7, ...numbers, 7]).subarray(2, -1);

const text = () => some(9, ..."aF09aF09+/-_= \n%\0é€Ł😀\ufeff\ud7ff", "\ud800", "\udc00").join("");
const bytes = () => inner(some(17, 0, 0x61, 0x61, 0x7f, 0x80, 0xa9, 0xbf, 0xc3, 0xd8, 0xdc, 0xe2, 0xed, 0xf0, 0xfe, 0xff));
const similar = (most = 9) => inner(some(most, 0, 0x61, 0x62));
const units = (most = 5) => inner(some(most, [0x61, 0], [0, 0x61], [0x62, 0]).flat());
const encoding = () => pick(undefined, "utf8", "UTF-8", "utf16le", "ucs-2", "latin1", "binary", "ascii", "hex", "base64", "base64url");
const position = () => pick(below(8), below(8), below(30) - 15, pick(undefined, null, NaN, 1.5, -0.5, Infinity, -Infinity, 2 ** 32));
const eight = () => inner([1, 2, 3, 4, 5, 6, 7, 8]);
const part = () => pick(similar(2), new Uint8Array(similar(2)), String(similar(2)), pick(0x61, 0x161, -159, NaN, 98.5, null));
const span = () => [below(11) - 1, below(10)].slice(0, below(3));

/** @type {(name: string) => (target: any, ...args: unknown[]) => unknown} It also returns the memory around the target. */
const method =
  (name) =>
  (target, ...args) => [target[name](...args), Buffer.from(target.buffer, target.byteOffset - 1, target.length + 2)];

/** @type {(data: Buffer, label: string, fatal: boolean, cut: number) => string} */
function decodeInTwo(data, label, fatal, cut) {
  const decoder = new TextDecoder(label, { fatal });
  const first = decoder.decode(data.subarray(0, cut), { stream: true });
  data.subarray(0, cut).fill(0);
  return first + decoder.decode(data.subarray(cut));
}

/** @type {Record<string, [Function, () => unknown[]]>} A function, and the generator of its arguments. */
const cases = {
  from: [Buffer.from, () => [text(), pick(encoding(), encoding(), encoding(), pick(1, "none"))]],
  "from array": [Buffer.from, () => [some(4, 1, 300, -1, 1.5, "7", "x", null)]],
  "new Buffer": [(...args) => new Buffer(...args), () => [text(), encoding()]],
  byteLength: [Buffer.byteLength, () => [text(), encoding()]],
  toString: [method("toString"), () => [bytes(), encoding(), ...pick([], [position(), position()])]],
  write: [method("write"), () => [eight(), text(), ...[below(11) - 1, below(9)].slice(0, below(3)), encoding()]],
  fill: [method("fill"), () => [eight(), pick(bytes(), 257, -1, true, null), ...span()]],
  "fill with text": [method("fill"), () => [eight(), text(), ...span(), encoding()]],
  equals: [method("equals"), () => [similar(2), part()]],
  compare: [method("compare"), () => [similar(), similar(), ...span(), ...[below(4), below(6)].slice(0, below(3))]],
  "Buffer.compare": [Buffer.compare, () => [bytes(), pick(bytes(), part())]],
  swap: [(data, bits) => data[`swap${bits}`](), () => [bytes(), pick(16, 32, 64)]],
  "isAscii, isUtf8": [(data) => [isAscii(data), isUtf8(data)], () => [pick(bytes(), similar(), Buffer.from(text()), "a")]],
  encodeInto: [(s, to) => [new TextEncoder().encodeInto(s, to), to], () => [text(), bytes()]],
  TextDecoder: [decodeInTwo, () => [bytes(), pick("utf-8", "utf-16le", "utf-16be"), below(4) === 0, below(9)]],
  atob: [atob, () => [some(9, ..."aF0+/aF0+/== \n\f", pick("-", "\v", "é", "a")).join("")]],
  btoa: [btoa, () => [pick(text(), bytes().toString("latin1"))]],
  isDeepStrictEqual: [isDeepStrictEqual, () => [similar(1), Object.assign(similar(1), pick({}, { more: 1 }))]],
  inspect: [inspect, () => [Object.assign(new Uint8Array(similar(2)), pick({}, { more: 1 }))]],
  unescape: [require("node:querystring").unescape, () => [some(8, ..."%%4c+z", "%C3", "%a9").join("")]],
  "parse form": [(s) => [...new URLSearchParams(s)], () => [some(9, ..."%4c+z&=", "%C3", "%a9", "%EF%BB%BF").join("")]],
  "write form": [(...pair) => String(new URLSearchParams([pair, pair])), () => [text(), String.fromCharCode(below(128), below(128))]],
};
for (const name of ["indexOf", "lastIndexOf", "includes"]) {
  cases[name] = [method(name), () => [similar(), part(), pick(position(), position(), pick("latin1", "hex"))]];
  // From an odd position, Node.js finds a Buffer even one byte earlier, but not a string.
  const search = () => pick([units(2), 2 * below(9) - 6], [units(2).toString("utf16le"), position()]);
  cases[`${name} in UTF-16`] = [method(name), () => [units(), ...search(), "utf16le"]];
}

/** @type {(f: Function, args: unknown[]) => string} */
function outcome(f, args) {
  try {
    return JSON.stringify(f(...args));
  } catch (err) {
    return `${err.name} ${err.code}`;
  }
}

for (const [name, [f, generate]] of Object.entries(cases)) {
  let sum = 0;
  for (let i = 0; i < Number(process.env.CALLS ?? 40); i++) {
    const args = generate();
    if (verbose) console.log(name, JSON.stringify(args.map((v) => (typeof v === "object" ? v : String(v)))), outcome(f, args));
    else for (const char of outcome(f, args)) sum = (31 * sum + char.codePointAt(0)) >>> 0;
  }
  if (!verbose) console.log(name, sum);
}
