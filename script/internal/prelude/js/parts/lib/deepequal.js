// The deep equality of Node.js 26, for assert and util. That of the package assert is from Node.js 12, and takes all
// URLs, keys and causes of errors as equal.
const types = require("types");

const isObject = (value) => typeof value === "object" && value !== null;
const tagOf = (value) => Object.prototype.toString.call(value);
const isEnumerable = (object, key) => Object.prototype.propertyIsEnumerable.call(object, key);
const bytesOf = (data) => (ArrayBuffer.isView(data) ? new Uint8Array(data.buffer, data.byteOffset, data.byteLength) : new Uint8Array(data));
const isError = (value) => Error.isError(value) || value instanceof Error;

class Comparison {
  #strict;
  #prototypes;
  #open = []; // the pairs that are being compared, which a cycle leads back to

  /** @param {boolean} strict @param {boolean} prototypes */
  constructor(strict, prototypes) {
    this.#strict = strict;
    this.#prototypes = prototypes;
  }

  /** @param {any} a @param {any} b @returns {boolean} */
  equal(a, b) {
    if (Object.is(a, b)) return true;
    if (!isObject(a) || !isObject(b)) return !this.#strict && !isObject(a) && !isObject(b) && a == b;
    if (tagOf(a) !== tagOf(b) || (this.#prototypes && Object.getPrototypeOf(a) !== Object.getPrototypeOf(b))) return false;
    if (this.#open.some(([x, y]) => x === a && y === b)) return true;
    this.#open.push([a, b]);
    const result = this.#sameContent(a, b) && this.#sameProperties(a, b);
    this.#open.pop();
    return result;
  }

  // #sameContent compares what no enumerable property shows.
  #sameContent(a, b) {
    const both = (is) => is(a) && is(b);
    if (Array.isArray(a) || Array.isArray(b)) return both(Array.isArray) && a.length === b.length;
    if (isError(a) || isError(b)) return both(isError) && this.#sameErrors(a, b);
    if (both(ArrayBuffer.isView) || both(types.isAnyArrayBuffer)) return this.#sameBytes(a, b);
    if (both(types.isDate)) return Object.is(a.getTime(), b.getTime());
    if (both(types.isRegExp)) return a.source === b.source && a.flags === b.flags && a.lastIndex === b.lastIndex;
    if (both(types.isSet) || both(types.isMap)) return this.#sameEntries(a, b);
    if (both(types.isBoxedPrimitive)) return Object.is(a.valueOf(), b.valueOf());
    switch (tagOf(a).slice(8, -1)) {
      case "URL":
        return a.href === b.href;
      case "KeyObject":
        return a.equals(b);
      case "CryptoKey":
        return this.#sameKeys(a, b);
      case "Promise":
      case "WeakMap":
      case "WeakSet":
        return false; // their content is unknown
    }
    return true;
  }

  #sameErrors(a, b) {
    if (Object.hasOwn(a, "cause") !== Object.hasOwn(b, "cause")) return false;
    return ["name", "message", "cause", "errors"].every((key) => this.equal(a[key], b[key]));
  }

  #sameBytes(a, b) {
    if (a.byteLength !== b.byteLength) return false;
    if (!this.#strict && tagOf(a).includes("Float")) return a.every((number, i) => number === b[i]);
    return host.compare(bytesOf(a), bytesOf(b)) === 0;
  }

  #sameKeys(a, b) {
    const { KeyObject } = require("crypto");
    return ["extractable", "algorithm", "usages"].every((key) => this.equal(a[key], b[key])) && KeyObject.from(a).equals(KeyObject.from(b));
  }

  // #sameEntries finds for each entry of a another one of b, in any order.
  #sameEntries(a, b) {
    if (a.size !== b.size) return false;
    const isShared = (key) => a.has(key) && b.has(key) && (types.isSet(a) || this.equal(a.get(key), b.get(key)));
    const unmatched = new Map(b.entries());
    const rest = [...a.entries()].filter(([key]) => !(isShared(key) && unmatched.delete(key)));
    return rest.every(([key, value]) => {
      for (const [otherKey, otherValue] of unmatched) {
        if (this.equal(key, otherKey) && (types.isSet(a) || this.equal(value, otherValue))) return unmatched.delete(otherKey);
      }
      return false;
    });
  }

  #sameProperties(a, b) {
    const keys = this.#keysOf(a);
    return keys.length === this.#keysOf(b).length && keys.every((key) => isEnumerable(b, key) && this.equal(a[key], b[key]));
  }

  #keysOf(object) {
    const names = Object.keys(object).slice(types.isTypedArray(object) ? object.length : 0);
    return this.#strict ? names.concat(Object.getOwnPropertySymbols(object).filter((key) => isEnumerable(object, key))) : names;
  }
}

/** @type {(a: unknown, b: unknown) => boolean} */
exports.isDeepEqual = (a, b) => new Comparison(false, false).equal(a, b);

/** @type {(a: unknown, b: unknown, skipPrototype?: boolean) => boolean} */
exports.isDeepStrictEqual = (a, b, skipPrototype) => new Comparison(true, !skipPrototype).equal(a, b);
