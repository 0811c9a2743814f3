// Prints for each value which others are deeply equal to it, strictly, without prototypes, and loosely.
const assert = require("assert");
const crypto = require("crypto");
const path = require("path");
const { isDeepStrictEqual } = require("util");

class Point {
  x = 1;
}
const symbol = Symbol("s");
const cycle = (object) => Object.assign(object, { self: object });
const hmac = (text, extractable) => crypto.subtle.importKey("raw", Buffer.from(text), { name: "HMAC", hash: "SHA-256" }, extractable, ["sign"]);

const values = async () => [
  0, -0, "0", 1, "1", 1n, true, NaN, null, undefined, "", symbol, Point, Object(1), Object(2), Object("1"), Object(NaN),
  {}, { x: 1 }, { x: "1" }, { x: undefined }, { y: undefined }, new Point(), Object.create(null), { [symbol]: 1 }, { [symbol]: 2 },
  cycle({ x: 1 }), cycle({ x: 2 }), [], [1], ["1"], [1, 2], [2, 1], [undefined], new Array(1), Object.assign([1], { x: 1 }), { 0: 1, length: 1 },
  new Date(1), new Date(2), new Date(NaN), /a/, /a/g, /b/, Object.assign(/a/g, { lastIndex: 1 }),
  new Error("a"), new Error("b"), new TypeError("a"), new Error("a", { cause: 1 }), new Error("a", { cause: 2 }), new Error("a", { cause: undefined }),
  new Error("a", { cause: { x: 1 } }), new AggregateError([1]), new AggregateError([2]), Object.assign(new Error("a"), { code: 1 }),
  new Set(), new Set([1]), new Set(["1"]), new Set([1, 2]), new Set([2, 1]), new Set([{ x: 1 }, { x: 1 }]), new Set([{ x: 1 }, { x: 2 }]),
  new Map([[1, 1]]), new Map([[1, "1"]]), new Map([[2, 1]]), new Map([[{}, 1], [{}, 2]]), new Map([[{}, 2], [{}, 1]]), new Map([[{}, 1], [{}, 1]]),
  new WeakMap(), new WeakSet(), Promise.resolve(1),
  Buffer.of(1), Uint8Array.of(1), Uint8Array.of(2), Uint8Array.of(0, 1).subarray(1), Int8Array.of(1), Uint8Array.of(1).buffer, Uint8Array.of(2).buffer,
  Float64Array.of(0), Float64Array.of(-0), Float64Array.of(NaN),
  new URL("https://a.example/"), new URL("https://b.example/"), { url: new URL("https://a.example/") }, { url: new URL("https://b.example/") },
  crypto.createSecretKey(Buffer.from("ann")), crypto.createSecretKey(Buffer.from("bob")), await hmac("ann", true), await hmac("ann", false), await hmac("bob", false),
];

const passes = (check) => (a, b) => {
  try {
    check(a, b, "differs"); // the usual message takes long
    return true;
  } catch {
    return false;
  }
};

(async () => {
  const [first, second] = [await values(), await values()];
  const checks = [isDeepStrictEqual, (a, b) => isDeepStrictEqual(a, b, true), passes(assert.deepEqual)];
  for (const [i, a] of first.entries()) console.log(i, ...checks.map((same) => `[${[...second.keys()].filter((j) => same(a, second[j]))}]`));
  console.log(passes(assert.deepStrictEqual)(new URL("https://a.example/"), new URL("https://b.example/")));
  console.log(...["txt", ".txt", "", undefined].map((ext) => path.format({ dir: "d", name: "a", ext })), path.format({ base: "b", ext: "txt" }));
})();
