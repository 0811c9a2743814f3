// Prints the time of each built-in function that loops over bytes, for 64 KiB. It runs in kith run and in Node.js.
const { isAscii } = require("node:buffer");
const { randomBytes, timingSafeEqual } = require("node:crypto");
const { isDeepStrictEqual } = require("node:util");

const size = 65536;
const bytes = Buffer.alloc(size, "abcdefg ");
const [same, target, random] = [Buffer.from(bytes), Buffer.alloc(size), randomBytes(size)];
const accented = Buffer.alloc(size, "größe ");
const [text, accentedText, randomText, numbers] = [String(bytes), String(accented), random.toString("latin1"), [...bytes]];
const base64 = bytes.toString("base64");

/** @type {Record<string, () => unknown>} */
const common = {
  write: () => target.write(text),
  "write, truncated": () => target.write(text, 1),
  byteLength: () => Buffer.byteLength(text),
  equals: () => bytes.equals(same),
  compare: () => bytes.compare(same),
  indexOf: () => bytes.indexOf("\r\n"),
  lastIndexOf: () => bytes.lastIndexOf("\r\n"),
  fill: () => target.fill("ab"),
  copy: () => bytes.copy(target),
  concat: () => Buffer.concat([bytes, same]),
};
for (const encoding of ["utf8", "latin1", "ascii", "utf16le", "hex", "base64", "base64url"]) {
  const encoded = bytes.toString(encoding);
  common[`from ${encoding}`] = () => Buffer.from(encoded, encoding);
  common[`toString ${encoding}`] = () => bytes.toString(encoding);
}

/** @type {typeof common} */
const others = {
  "from utf8, accents": () => Buffer.from(accentedText),
  "toString utf8, accents": () => accented.toString(),
  "from latin1, random": () => Buffer.from(randomText, "latin1"),
  "toString latin1, random": () => random.toString("latin1"),
  "from array": () => Buffer.from(numbers),
  toJSON: () => bytes.toJSON(),
  swap16: () => target.swap16(),
  isAscii: () => isAscii(bytes),
  atob: () => atob(base64),
  btoa: () => btoa(text),
  encodeInto: () => new TextEncoder().encodeInto(text, target),
  "TextDecoder utf-16be": () => new TextDecoder("utf-16be").decode(bytes),
  timingSafeEqual: () => timingSafeEqual(bytes, same),
  isDeepStrictEqual: () => isDeepStrictEqual(bytes, same),
  URLSearchParams: () => String(new URLSearchParams(text)),
};

/** @type {(operation: () => unknown) => Promise<number>} The shortest time in µs, on which other processes have the least effect. */
async function measure(operation) {
  let best = Infinity;
  for (let round = 0; round < 25; round++) {
    await new Promise(setImmediate); // a turn has a time limit
    const began = performance.now();
    operation();
    best = Math.min(best, 1000 * (performance.now() - began));
  }
  return best;
}

async function main() {
  const times = {};
  for (const [name, operation] of Object.entries({ ...common, ...others })) {
    times[name] = await measure(operation);
    console.log(`${name.padEnd(24)} ${times[name].toFixed(0).padStart(7)} µs`);
  }
  const [slowest] = Object.keys(common).sort((a, b) => times[b] - times[a]);
  console.log(`slowest common method (${slowest}) ÷ toString base64: ${(times[slowest] / times["toString base64"]).toFixed(1)}`);
}

main();
