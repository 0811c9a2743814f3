// Reads the arguments and options of crypto, fs and fetch. Each function passes to `read` a table of
// all options that Node.js defines for it, so that an option is implemented, marked as a `hint`, or
// rejected as `unsupported`. Names that Node.js does not define are skipped, as they are there:
// packages pass their own settings in the same object.

/**
 * A Reader checks a value and returns what the function uses. The label begins its error messages.
 * @typedef {(value: any, label: string) => any} Reader
 */

/**
 * read returns the options that have a Reader. It reads each once, so the caller may change its object
 * afterwards. null counts as a missing option.
 * @param {string} operation
 * @param {object | null | undefined} given
 * @param {Record<string, Reader>} readers
 * @returns {Record<string, any>}
 */
function read(operation, given, readers) {
  if (given === undefined || given === null || typeof given === "number") given = {}; // paths.map(fs.statSync) passes an index
  if (typeof given !== "object") throw wrongType(labelOf(operation, "options"), "an object", given);
  const options = {};
  for (const name in readers) {
    const value = given[name] ?? undefined;
    if (value !== undefined || readers[name].required) options[name] = readers[name](value, labelOf(operation, name));
  }
  return options;
}

/**
 * ifObject is for the functions that Node.js also allows to be called with other values as options.
 * @type {(given: any) => object | undefined}
 */
const ifObject = (given) => (typeof given === "object" ? given : undefined);

const labelOf = (operation, name) => `${operation}: "${name}"`;
const show = (value) => core.part("inspect").inspect(value, { depth: 0 });

// The message has only the type of the value, which may be a secret.
const wrongType = (label, wanted, value) =>
  core.fail(TypeError, "ERR_INVALID_ARG_TYPE", `${label} must be ${wanted}. Received ${value === null ? "null" : `type ${typeof value}`}`);
const wrongValue = (label, wanted, value) => core.fail(TypeError, "ERR_INVALID_ARG_VALUE", `${label} must be ${wanted}. Received ${show(value)}`);
const unavailable = (label, advice) =>
  core.fail(Error, "ERR_FEATURE_UNAVAILABLE", `${label} is not supported in scripts${advice === undefined ? "" : `; ${advice}`}`);

/**
 * hint accepts an option that can change the speed of an operation, but not its result.
 * @type {Reader}
 */
const hint = () => undefined;

/** @type {Reader} */
function unsupported(_, label) {
  throw unavailable(label);
}

/** @type {(reader: Reader) => Reader} */
const required = (reader) => Object.assign((value, label) => reader(value, label), { required: true });

/** @type {(type: string) => Reader} */
const typed = (type) => (value, label) => {
  if (typeof value !== type) throw wrongType(label, `of type ${type}`, value);
  return value;
};
const string = typed("string");
const callback = typed("function");

/** @type {(...values: any[]) => Reader} */
const oneOf = (...values) => (value, label) => {
  if (!values.includes(value)) throw wrongValue(label, `one of ${values.map(show).join(", ")}`, value);
  return value;
};

/** @type {(min: number, max?: number) => Reader} */
const integer = (min, max = Number.MAX_SAFE_INTEGER) => (value, label) => {
  if (typeof value !== "number") throw wrongType(label, "of type number", value);
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw core.fail(RangeError, "ERR_OUT_OF_RANGE", `${label} must be an integer from ${min} to ${max}. Received ${value}`);
};

/** @type {Reader} */
function encoding(value, label) {
  if (value === "") return undefined;
  if (value !== "buffer" && !core.part("buffer").Buffer.isEncoding(value)) throw wrongValue(label, "an encoding", value);
  return value;
}

/** @type {Reader} */
function signal(value, label) {
  if (typeof value !== "object" || !("aborted" in value)) throw wrongType(label, "an AbortSignal", value);
  return value;
}

/** @type {(value: any) => boolean} */
const isBytes = (value) => ArrayBuffer.isView(value) || value instanceof ArrayBuffer || value instanceof SharedArrayBuffer;

/**
 * view returns a Uint8Array that shares the memory of a buffer or view.
 * @type {Reader}
 */
function view(value, label) {
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  if (isBytes(value)) return new Uint8Array(value);
  throw wrongType(label, "a Buffer, TypedArray, DataView or ArrayBuffer", value);
}

/**
 * bytes is like view, but also encodes a string.
 * @type {(value: any, label: string, encoding?: string) => Uint8Array}
 */
function bytes(value, label, encoding) {
  if (isBytes(value)) return view(value, label);
  if (typeof value !== "string") throw wrongType(label, "a string, Buffer, TypedArray, DataView or ArrayBuffer", value);
  return encoding === undefined || encoding === "buffer" ? host.encode(value, "utf8") : view(core.part("buffer").Buffer.from(value, encoding), label);
}

/**
 * encode returns bytes that own their ArrayBuffer as text or, without an encoding, as a Buffer.
 * @type {(data: Uint8Array, encoding?: string | null) => string | Uint8Array}
 */
function encode(data, encoding) {
  const buffer = core.part("buffer").Buffer.from(data.buffer);
  return !encoding || encoding === "buffer" ? buffer : buffer.toString(encoding);
}

/**
 * promisedAs makes util.promisify resolve to an object with these names for the results of a callback.
 * @type {(call: Function, ...names: string[]) => void}
 */
function promisedAs(call, ...names) {
  const value = (...args) => new Promise((resolve, reject) => {
    call(...args, (err, ...results) => (err ? reject(err) : resolve(Object.fromEntries(names.map((name, i) => [name, results[i]])))));
  });
  Object.defineProperty(call, Symbol.for("nodejs.util.promisify.custom"), { value });
}

module.exports = {
  read, ifObject, labelOf, wrongType, wrongValue, unavailable,
  hint, unsupported, required, string, callback, oneOf, integer, encoding, signal, view, bytes,
  isBytes, encode, promisedAs,
};
