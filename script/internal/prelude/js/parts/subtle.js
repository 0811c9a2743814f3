// crypto.subtle and CryptoKey, as specified by the Web Cryptography API. The host does the work; see
// package webcrypto.
const { DOMException } = core.part("dom");
const { read, labelOf, wrongType, required, integer, view } = core.part("options");
const fail = (name, message) => { throw new DOMException(message, name); };
const bytes = (data, name = "data") => view(data, labelOf("crypto.subtle", name));

const run = (operation, params, ...inputs) => host.crypto(operation, JSON.stringify(params), undefined, ...inputs);

// Operations that take long run in the background, two at a time. They have copies of their inputs,
// because callers wipe passwords after the call.
const queue = [];
let running = 0;

function later(operation, params, ...inputs) {
  const copies = inputs.map((input) => new Uint8Array(input));
  return new Promise((resolve, reject) => {
    queue.push(() => host.crypto(operation, JSON.stringify(params), (failed, result) => {
      running--;
      next();
      if (failed === undefined) resolve(result);
      else reject(new Error(failed));
    }, ...copies));
    next();
  });
}

function next() {
  if (running === 2 || queue.length === 0) return;
  running++;
  queue.shift()();
}

let dataOf;

class CryptoKey {
  #data; // the bytes of a secret key, or what the host has described
  #public;

  constructor(by, data, type, algorithm, extractable, usages) {
    if (by !== fail) throw core.fail(TypeError, "ERR_ILLEGAL_CONSTRUCTOR", "Illegal constructor");
    this.#data = data;
    this.#public = { type, extractable: Boolean(extractable), algorithm, usages: [...new Set(usages)] };
  }

  static { dataOf = (key) => (key instanceof CryptoKey ? key.#data : fail("InvalidAccessError", "The key must be a CryptoKey")); }
  get type() { return this.#public.type; }
  get extractable() { return this.#public.extractable; }
  get algorithm() { return this.#public.algorithm; }
  get usages() { return this.#public.usages; }
  get [Symbol.toStringTag]() { return "CryptoKey"; }
  [Symbol.for("nodejs.util.inspect.custom")](depth, options, inspect) {
    return `CryptoKey ${inspect(this.#public, { ...options, depth: depth === null ? null : depth - 1 })}`;
  }
}

const hashes = { "SHA-1": 64, "SHA-256": 64, "SHA-384": 128, "SHA-512": 128 }; // sizes of their blocks

// nameIn returns the usual spelling of the name of an algorithm, which may also be an object.
function nameIn(table, algorithm, label) {
  const name = typeof algorithm === "string" ? algorithm : algorithm?.name;
  if (name === undefined) throw wrongType(label, "a name or an object with a name", algorithm);
  return Object.keys(table).find((known) => known.toLowerCase() === String(name).toLowerCase()) ?? fail("NotSupportedError", `Unrecognized algorithm name ${name}`);
}

// Readers for the parameters of algorithms. Numbers are converted as Web IDL defines.
const hash = required((value, label) => ({ name: nameIn(hashes, value, label) }));
const data = required(view);
const number = (value, label) => integer(0, 2 ** 32 - 1)(value === undefined ? value : Math.trunc(value), label);
const count = required(number);
const namedCurve = required((value, label) => (["P-256", "P-384", "P-521"].includes(value) ? value : fail("NotSupportedError", `${label} must be P-256, P-384 or P-521`)));
const tagLength = (value, label) =>
  ([32, 64, 96, 104, 112, 120, 128].includes(number(value, label)) ? number(value, label) : fail("OperationError", `${label} must be 32, 64, 96, 104, 112, 120 or 128`));
const publicKey = required((value, label) => {
  if (!(value instanceof CryptoKey)) throw wrongType(label, "a CryptoKey", value);
  return value.type === "public" ? value : fail("InvalidAccessError", `${label} must be a public key`);
});

// An entry of algorithms has these properties:
//   key                      the type of an asymmetric key in the host
//   pub, priv                what its public keys, and its private or secret keys, can be used for
//   alg                      returns the values of "alg" in a JSON Web Key; the first one is exported
//   generate, import, use    the parameters of generateKey, of importKey, and of operations with a key
const size = (a) => a.hash.name.slice(4);
const signs = { pub: ["verify"], priv: ["sign"] };
const derives = { pub: [], priv: ["deriveKey", "deriveBits"] };
const rsa = { key: "rsa", generate: { modulusLength: count, publicExponent: data, hash }, import: { hash } };
const ec = { key: "ec", generate: { namedCurve }, import: { namedCurve } };
const aes = (cipher, use) => ({
  cipher, use, priv: ["wrapKey", "unwrapKey", ...(cipher === "kw" ? [] : ["encrypt", "decrypt"])], generate: { length: count },
  alg: (a) => [`A${a.length}${cipher.toUpperCase()}`],
});
const algorithms = {
  HMAC: { priv: ["sign", "verify"], alg: (a) => [`HS${size(a)}`], generate: { hash, length: number }, import: { hash, length: number } },
  "AES-GCM": aes("gcm", { iv: data, additionalData: view, tagLength }),
  "AES-CBC": aes("cbc", { iv: data }),
  "AES-CTR": aes("ctr", { counter: data, length: count }),
  "AES-KW": aes("kw"),
  "RSASSA-PKCS1-v1_5": { ...rsa, ...signs, alg: (a) => [`RS${size(a)}`] },
  "RSA-PSS": { ...rsa, ...signs, alg: (a) => [`PS${size(a)}`], use: { saltLength: number } },
  "RSA-OAEP": {
    ...rsa, pub: ["encrypt", "wrapKey"], priv: ["decrypt", "unwrapKey"], use: { label: view },
    alg: (a) => [size(a) === "1" ? "RSA-OAEP" : `RSA-OAEP-${size(a)}`],
  },
  ECDSA: { ...ec, ...signs, use: { hash }, alg: (a) => [undefined, `ES${a.namedCurve.slice(2).replace("521", "512")}`] },
  ECDH: { ...ec, ...derives, use: { public: publicKey } },
  Ed25519: { key: "ed25519", ...signs, generate: {}, alg: () => ["Ed25519", "EdDSA"] },
  X25519: { key: "x25519", ...derives, generate: {}, use: { public: publicKey } },
  PBKDF2: { ...derives, use: { hash, salt: data, iterations: count } },
  HKDF: { ...derives, use: { hash, salt: data, info: data } },
};

// normal returns the name of an algorithm and its parameters for a purpose: "generate", "import" or "use".
function normal(algorithm, purpose) {
  const name = nameIn(algorithms, algorithm, labelOf("crypto.subtle", "algorithm"));
  return { ...read(name, typeof algorithm === "string" ? {} : algorithm, algorithms[name][purpose]), name };
}

function usageList(usages) {
  if (typeof usages !== "object" || !usages?.[Symbol.iterator]) throw wrongType(labelOf("crypto.subtle", "keyUsages"), "an array", usages);
  return [...usages];
}

function checkUsages(usages, allowed, needed) {
  if (usages.some((u) => !allowed.includes(u))) fail("SyntaxError", "Unsupported key usage");
  if (needed && usages.length === 0) fail("SyntaxError", "Usages cannot be empty when importing a private or secret key.");
}

// use returns the data of a key and its algorithm after checking what it is for.
function use(algorithm, key, usage, types) {
  const a = normal(algorithm, "use");
  const data = dataOf(key);
  if (a.name !== key.algorithm.name) fail("InvalidAccessError", "Key algorithm mismatch");
  if (!key.usages.includes(usage)) fail("InvalidAccessError", `Unable to use this key to ${usage}`);
  if (types && !types.includes(key.type)) fail("InvalidAccessError", `Unable to use a ${key.type} key to ${usage}`);
  return [a, data, algorithms[a.name]];
}

// attempt turns an error of the host into an OperationError or the given one.
function attempt(work, name = "OperationError") {
  try {
    return work();
  } catch (e) {
    if (e instanceof DOMException || e instanceof TypeError) throw e;
    throw new DOMException(name === "DataError" ? `Invalid keyData: ${e.message}` : e.message, { name, cause: e });
  }
}

const der = (key) => Uint8Array.fromBase64(key.der);

// toJWK returns an asymmetric key as JSON Web Key, whose properties have the same order as in Node.js.
function toJWK(key) {
  const out = run("export", { format: "jwk" }, der(key));
  if (out.kty !== "OKP") return out;
  const { crv, d, x, kty } = out;
  return d === undefined ? { kty, crv, x } : { kty, crv, x, d };
}

function secretKey(data, a, extractable, usages) {
  const about = { name: a.name };
  const kind = algorithms[a.name];
  if (kind.cipher) {
    if (![16, 24, 32].includes(data.length)) fail("DataError", "Invalid key length");
    about.length = data.length * 8;
  } else if (a.name === "HMAC") {
    if (data.length === 0) fail("DataError", "Zero-length key is not supported");
    if (a.length !== undefined && a.length !== data.length * 8) fail("DataError", `HMAC: "length" is ${a.length}, but the key has ${data.length * 8} bits`);
    about.length = data.length * 8;
    about.hash = a.hash;
  }
  checkUsages(usages, kind.priv, true);
  return new CryptoKey(fail, data, "secret", about, extractable, usages);
}

function asymmetricKey(found, a, extractable, usages) {
  const kind = algorithms[a.name];
  if (found.type !== kind.key) fail("DataError", "Invalid key type");
  if (kind.key === "ec" && a.namedCurve !== found.curve) fail("DataError", "Named curve mismatch");
  const about = { name: a.name };
  if (kind.key === "ec") about.namedCurve = found.curve;
  if (kind.key === "rsa") {
    const e = found.e.toString(16);
    Object.assign(about, { modulusLength: found.bits, publicExponent: Uint8Array.fromHex(e.padStart(e.length + (e.length % 2), "0")), hash: a.hash });
  }
  checkUsages(usages, found.private ? kind.priv : kind.pub, found.private);
  return new CryptoKey(fail, found, found.private ? "private" : "public", about, found.private ? extractable : true, usages);
}

// checkJWK checks that a JSON Web Key allows what has been requested for it.
function checkJWK(jwk, key, extractable) {
  const { alg, priv } = algorithms[key.algorithm.name];
  const mismatch = (name) => fail("DataError", `The "${name}" of the JSON Web Key does not allow the requested algorithm or usages`);
  if (jwk.ext === false && extractable) fail("DataError", 'The "ext" of the JSON Web Key does not allow an extractable key');
  if (jwk.use !== undefined && key.usages.length > 0 && jwk.use !== (priv.includes("sign") ? "sig" : "enc")) mismatch("use");
  if (jwk.alg !== undefined && alg && !alg(key.algorithm).includes(jwk.alg)) mismatch("alg");
  const allowed = jwk.key_ops ?? key.usages;
  if (!Array.isArray(allowed) || new Set(allowed).size !== allowed.length || key.usages.some((usage) => !allowed.includes(usage))) mismatch("key_ops");
  return key;
}

function fromJWK(jwk, a, extractable, usages) {
  if (jwk === null || typeof jwk !== "object") fail("DataError", "Invalid keyData");
  const kind = algorithms[a.name];
  if (kind.key === undefined) {
    if (jwk.kty !== "oct") fail("DataError", 'Invalid JWK "kty" Parameter');
    return secretKey(attempt(() => Uint8Array.fromBase64(jwk.k, { alphabet: "base64url" }), "DataError"), a, extractable, usages);
  }
  if (kind.key === "ec" && jwk.crv === undefined) fail("DataError", "Invalid keyData");
  if (kind.key === "ec" && jwk.crv !== a.namedCurve) fail("DataError", 'JWK "crv" does not match the requested algorithm');
  return asymmetricKey(attempt(() => run("import", { format: "jwk" }, host.encode(JSON.stringify(jwk), "utf8")), "DataError"), a, extractable, usages);
}

// imported takes the results of normal and usageList.
function imported(format, keyData, a, extractable, usages) {
  if (format === "jwk") return checkJWK(keyData, fromJWK(keyData, a, extractable, usages), extractable);
  const kind = algorithms[a.name];
  if (kind.key === undefined) {
    if (format !== "raw") fail("NotSupportedError", `Unable to import ${a.name} key using ${format} format`);
    return secretKey(bytes(keyData, "keyData").slice(), a, extractable, usages);
  }
  const found = attempt(() => run(format === "raw" ? "import" : "parse", { format, key: kind.key, curve: a.namedCurve }, bytes(keyData, "keyData")), "DataError");
  return asymmetricKey(found, a, extractable, usages);
}

const importKey = (format, keyData, algorithm, extractable, usages) => imported(format, keyData, normal(algorithm, "import"), extractable, usageList(usages));

function exportKey(format, key) {
  const data = dataOf(key);
  if (!key.extractable) fail("InvalidAccessError", "key is not extractable");
  if (format === "jwk") {
    const alg = algorithms[key.algorithm.name].alg?.(key.algorithm)[0];
    const about = { key_ops: [...key.usages], ext: true, ...(alg && { alg }) };
    if (key.type === "secret") return { ...about, kty: "oct", k: data.toBase64({ alphabet: "base64url", omitPadding: true }) };
    return { ...about, ...toJWK(data) };
  }
  if (key.type === "secret" && format === "raw") return data.slice().buffer;
  if (format === "raw" && key.type === "public") return attempt(() => run("export", { format }, der(data)).buffer);
  if (format === { private: "pkcs8", public: "spki" }[key.type]) return der(data).buffer;
  return fail("NotSupportedError", `Unable to export a ${key.type} ${key.algorithm.name} key using ${format} format`);
}

// secretBits returns the size of a new key, or null if the algorithm has none.
function secretBits(a) {
  const bits = a.name === "HMAC" ? a.length ?? hashes[a.hash.name] * 8 : a.length ?? null;
  const valid = a.name === "HMAC" ? bits > 0 && bits % 8 === 0 && bits <= 8 * 65536 : [128, 192, 256, null].includes(bits);
  return valid ? bits : fail("OperationError", `${a.name}: a key cannot have a "length" of ${bits} bits`);
}

async function generateKey(algorithm, extractable, given) {
  const [a, usages] = [normal(algorithm, "generate"), usageList(given)];
  const kind = algorithms[a.name];
  if (!kind.generate) fail("NotSupportedError", `Unable to generate a ${a.name} key`);
  if (kind.key === undefined) return secretKey(host.random(secretBits(a) / 8), a, extractable, usages);
  checkUsages(usages, [...kind.pub, ...kind.priv], false);
  const exponent = a.publicExponent && Number(`0x0${a.publicExponent.toHex()}`);
  if (exponent === 0 || exponent >= 2 ** 31) fail("OperationError", `${a.name}: "publicExponent" must be from 3 to 2147483647`);
  const made = await later("generate", { key: kind.key, curve: a.namedCurve, bits: a.modulusLength, exponent }).catch((e) => fail("OperationError", e.message));
  const privateKey = asymmetricKey(made, a, extractable, usages.filter((u) => kind.priv.includes(u)));
  const publicKey = asymmetricKey(run("public", {}, der(made)), a, true, usages.filter((u) => kind.pub.includes(u)));
  return { publicKey, privateKey };
}

const signing = (a, key) => ({ hash: (a.hash ?? key.algorithm.hash)?.name, pss: a.name === "RSA-PSS", salt: a.saltLength ?? -2 });

function hmac(key, data) {
  const hash = key.algorithm.hash.name;
  return run("digestHMAC", { hash }, run("update", { hash }, run("hmac", { hash }, dataOf(key)), data), dataOf(key));
}

function sign(algorithm, key, data) {
  const [a, found] = use(algorithm, key, "sign", ["secret", "private"]);
  if (a.name === "HMAC") return hmac(key, bytes(data)).buffer;
  return attempt(() => run("sign", signing(a, key), der(found), bytes(data)).buffer);
}

function verify(algorithm, key, signature, data) {
  const [a, found] = use(algorithm, key, "verify", ["secret", "public"]);
  if (a.name !== "HMAC") return attempt(() => run("verify", signing(a, key), der(found), bytes(data), bytes(signature, "signature")));
  const want = hmac(key, bytes(data));
  const got = bytes(signature, "signature");
  return want.length === got.length && want.reduce((differ, b, i) => differ | (b ^ got[i]), 0) === 0;
}

function digest(algorithm, data) {
  const hash = nameIn(hashes, algorithm, labelOf("crypto.subtle", "algorithm"));
  return run("digest", { hash }, run("update", { hash }, run("hash", { hash }), bytes(data))).buffer;
}

function cipher(operation, usage) {
  return (algorithm, key, data) => {
    const [a, found, kind] = use(algorithm, key, usage);
    const params = { cipher: kind.cipher ?? "oaep", hash: key.algorithm.hash?.name, tag: (a.tagLength ?? 128) / 8, bits: a.length };
    const nothing = new Uint8Array();
    const iv = a.iv ?? a.counter ?? a.label ?? nothing;
    const secret = key.type === "secret" ? found : der(found);
    return attempt(() => run(operation, params, secret, iv, a.additionalData ?? nothing, bytes(data)).buffer);
  };
}
const encrypt = cipher("encrypt", "encrypt");
const decrypt = cipher("decrypt", "decrypt");
const wrap = cipher("encrypt", "wrapKey");
const unwrap = cipher("decrypt", "unwrapKey");

async function bits(algorithm, key, length, usage) {
  const [a, found] = use(algorithm, key, usage, ["secret", "private"]);
  if (length !== null) length = number(length, labelOf(a.name, "length"));
  if (length % 8 !== 0 || length === null && !a.public) fail("OperationError", `${a.name}: "length" must be a multiple of 8`);
  const hash = a.hash?.name;
  if (a.name === "PBKDF2") {
    const params = { hash, iterations: a.iterations, length: length / 8 };
    return (await later("pbkdf2", params, found, a.salt).catch((e) => fail("OperationError", e.message))).buffer;
  }
  if (a.name === "HKDF") return attempt(() => run("hkdf", { hash, length: length / 8 }, found, a.salt, a.info).buffer);
  if (a.public.algorithm.name !== a.name || a.public.algorithm.namedCurve !== key.algorithm.namedCurve) fail("InvalidAccessError", "Keys must be of the same type");
  const shared = attempt(() => run("ecdh", {}, der(found), der(dataOf(a.public))));
  if (length > shared.length * 8) fail("OperationError", "derived bit length is too small");
  return shared.slice(0, length === null ? undefined : length / 8).buffer;
}

async function deriveKey(algorithm, key, derived, extractable, given) {
  const [a, usages] = [normal(derived, "generate"), usageList(given)];
  return imported("raw", await bits(algorithm, key, secretBits(a), "deriveKey"), a, extractable, usages);
}

function wrapKey(format, key, wrappingKey, algorithm) {
  const data = exportKey(format, key);
  if (format !== "jwk") return wrap(algorithm, wrappingKey, data);
  const text = JSON.stringify(data); // ASCII; AES-KW needs a multiple of 8 bytes
  return wrap(algorithm, wrappingKey, host.encode(wrappingKey?.algorithm?.name === "AES-KW" ? text.padEnd(Math.ceil(text.length / 8) * 8) : text, "utf8"));
}

function unwrapKey(format, wrapped, unwrappingKey, algorithm, keyAlgorithm, extractable, usages) {
  const data = unwrap(algorithm, unwrappingKey, wrapped);
  const key = format === "jwk" ? attempt(() => JSON.parse(new (core.part("encoding").TextDecoder)("utf-8", { fatal: true, ignoreBOM: true }).decode(data)), "DataError") : data;
  return importKey(format, key, keyAlgorithm, extractable, usages);
}

const deriveBits = (algorithm, key, length = null) => bits(algorithm, key, length, "deriveBits");

class SubtleCrypto {
  get [Symbol.toStringTag]() { return "SubtleCrypto"; }
}
// Each method has read all its arguments when it returns its promise.
const methods = { importKey, exportKey, generateKey, sign, verify, digest, encrypt, decrypt, deriveBits, deriveKey, wrapKey, unwrapKey };
for (const name in methods) SubtleCrypto.prototype[name] = async (...args) => methods[name](...args);

module.exports = { subtle: new SubtleCrypto(), CryptoKey, run, later, dataOf, toJWK };
