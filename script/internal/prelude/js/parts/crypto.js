// The module crypto: hashes, HMAC, random numbers, signatures and keys. The host does the work; see
// package webcrypto.
const { subtle, CryptoKey, run, later, dataOf, toJWK } = core.part("subtle");
const { crypto } = core.part("random");
const { Buffer } = core.part("buffer");
const {
  read, ifObject, labelOf, wrongType, wrongValue, unavailable, hint, unsupported, required, string, callback, oneOf, integer, encoding, view, bytes, isBytes, encode, promisedAs,
} = core.part("options");

// The sizes of the digests in bytes.
const hashes = {
  md5: 16, sha1: 20, sha224: 28, sha256: 32, sha384: 48, sha512: 64, "sha512-224": 28, "sha512-256": 32, "sha3-224": 28, "sha3-256": 32, "sha3-384": 48, "sha3-512": 64,
};
const sizes = new Map(Object.entries(hashes));
const sizeOf = (hash) => sizes.get(hash.toLowerCase().replace(/^rsa-/, "").replace(/^sha-/, "sha"));

const digest = required((value, label) => {
  if (!sizeOf(string(value, label))) throw core.fail(TypeError, "ERR_CRYPTO_INVALID_DIGEST", `Invalid digest: ${value}`);
  return value;
});

// Only the SHAKE functions, which scripts do not have, allow another outputLength than their own.
const hashOptions = (hash) => ({ outputLength: oneOf(sizeOf(hash)) });

// doneOf returns the last argument of a function, which must be a callback.
const doneOf = (operation, done) => callback(done, labelOf(operation, "callback"));

// deliver returns the result of work or, if there is a callback, passes the result or the error to it.
function deliver(operation, done, work) {
  if (done === undefined) return work();
  doneOf(operation, done);
  settle(new Promise((resolve) => resolve([work()])), done);
}

// settle calls done with the error of a promise, or with the elements of its result.
const settle = (promise, done) => void promise.then((results) => done(null, ...results), (e) => done(e));

class Hash {
  #hash;
  #state;
  #key; // of an Hmac

  constructor(hash, state, key) {
    this.#hash = hash;
    this.#state = state;
    this.#key = key;
  }

  #current() {
    if (this.#state === undefined) throw core.fail(Error, "ERR_CRYPTO_HASH_FINALIZED", "Digest already called");
    return this.#state;
  }

  update(data, encoding) {
    this.#state = run("update", { hash: this.#hash }, this.#current(), bytes(data, 'hash.update: "data"', encoding));
    return this;
  }

  digest(encoding) {
    const hash = this.#hash;
    const out = this.#key ? run("digestHMAC", { hash }, this.#current(), this.#key) : run("digest", { hash }, this.#current());
    this.#state = undefined;
    return encode(out, encoding);
  }

  copy(options) {
    read("hash.copy", ifObject(options), hashOptions(this.#hash));
    return new this.constructor(this.#hash, this.#current(), this.#key);
  }
}

class Hmac extends Hash {}

function createHash(hash, options) {
  if (!sizeOf(string(hash, 'crypto.createHash: "algorithm"'))) throw new Error("Digest method not supported");
  if (options !== undefined) read("crypto.createHash", ifObject(options), hashOptions(hash));
  return new Hash(hash, run("hash", { hash }));
}

function createHmac(hash, key, options) {
  digest(hash, 'crypto.createHmac: "algorithm"');
  const secret = secretOf(key, 'crypto.createHmac: "key"', read("crypto.createHmac", ifObject(options), { encoding }).encoding).slice();
  return new Hmac(hash, run("hmac", { hash }, secret), secret);
}

function hash(algorithm, data, options) {
  const given = typeof options === "string" ? { outputEncoding: options } : options;
  const { outputEncoding = "hex" } = read("crypto.hash", given, { outputEncoding: encoding });
  return createHash(algorithm, given).update(data).digest(outputEncoding);
}

const curves = { "P-256": "prime256v1", "P-384": "secp384r1", "P-521": "secp521r1" };

const incompatible = (label, why) => core.fail(Error, "ERR_CRYPTO_INCOMPATIBLE_KEY_OPTIONS", `${label} ${why}`);

// cipher returns the size of the AES key in bits.
function cipher(value, label) {
  const found = /^aes(?:-(128|192|256)-cbc|(128|192|256))$/i.exec(string(value, label));
  if (!found) throw unavailable(`${label} with the value ${JSON.stringify(value)}`, "use aes-128-cbc, aes-192-cbc or aes-256-cbc");
  return Number(found[1] ?? found[2]);
}

// The host receives a passphrase in base64.
const passphraseIn = (encoding) => (value, label) => bytes(value, label, encoding).toBase64();

// exportOptions returns the parameters with which the host exports a public or private key.
function exportOptions(operation, given, visibility, keyType) {
  const types = visibility === "private" ? ["pkcs8", "pkcs1", "sec1"] : ["spki", "pkcs1"];
  const { format = "pem" } = read(operation, given, { format: oneOf("pem", "der", "jwk") });
  const { type = types[0] } = format === "jwk" ? {} : read(operation, given, { type: oneOf(...types) });
  const needed = { pkcs1: "rsa", sec1: "ec" }[type] ?? keyType;
  if (keyType !== needed) throw incompatible(labelOf(operation, "type"), `can be ${type} only for keys of the type ${needed}`);
  const params = { format: format === "jwk" ? format : type, pem: format === "pem" };
  if (visibility === "public") return params; // only private keys have a cipher
  const { encoding: from } = read(operation, given, { encoding });
  const { cipher: bits, passphrase } = read(operation, given, { cipher, passphrase: passphraseIn(from) });
  if (bits === undefined && passphrase === undefined) return params;
  if (format === "jwk" || format === "der" && type !== "pkcs8") throw incompatible(labelOf(operation, "passphrase"), "needs the format pem, or der with the type pkcs8");
  if (bits === undefined) throw wrongValue(labelOf(operation, "cipher"), 'set with "passphrase"', undefined);
  if (passphrase === undefined) throw wrongValue(labelOf(operation, "passphrase"), 'set with "cipher"', undefined);
  return { ...params, bits, passphrase };
}

const derOf = (key) => Uint8Array.fromBase64(inner(key).der);

// exported takes the result of exportOptions.
const exported = (key, params) => (params.format === "jwk" ? toJWK(inner(key)) : encode(run("export", params, derOf(key)), params.pem ? "utf8" : "buffer"));

let inner; // returns the data of a KeyObject, like dataOf for a CryptoKey

class KeyObject {
  #type;
  #data;

  constructor(type, data) {
    if (!["secret", "public", "private"].includes(type)) throw core.fail(TypeError, "ERR_INVALID_ARG_VALUE", `The argument 'type' is invalid. Received ${type}`);
    this.#data = data;
    this.#type = type;
  }

  static { inner = (key) => key.#data; }
  static from(key) { return new KeyObject(key.type, dataOf(key)); }
  get [Symbol.toStringTag]() { return "KeyObject"; }
  get type() { return this.#type; }
  get symmetricKeySize() { return this.type === "secret" ? this.#data.length : undefined; }
  get asymmetricKeyType() { return this.type === "secret" ? undefined : this.#data.type; }
  get asymmetricKeyDetails() {
    if (this.type === "secret") return undefined;
    const { type, bits, e, curve } = this.#data;
    if (type === "rsa") return { modulusLength: bits, publicExponent: BigInt(e) };
    return type === "ec" ? { namedCurve: curves[curve] } : {};
  }

  export(options) {
    if (this.type !== "secret") return exported(this, exportOptions("key.export", options, this.type, this.asymmetricKeyType));
    const { format } = read("key.export of a secret key", options, { format: oneOf("buffer", "jwk"), cipher: unsupported, passphrase: unsupported });
    return format === "jwk" ? { kty: "oct", k: this.#data.toBase64({ alphabet: "base64url", omitPadding: true }) } : Buffer.from(this.#data);
  }

  equals(other) {
    if (!(other instanceof KeyObject)) throw wrongType('key.equals: "otherKeyObject"', "a KeyObject", other);
    const raw = (key) => (key.type === "secret" ? inner(key) : derOf(key));
    return this.type === other.type && raw(this).length === raw(other).length && timingSafeEqual(raw(this), raw(other));
  }
}

const isKey = (key) => key instanceof KeyObject || key instanceof CryptoKey;
const keyObject = (key) => (key instanceof KeyObject ? key : KeyObject.from(key));
const wrongKey = (key, wanted) => core.fail(TypeError, "ERR_CRYPTO_INVALID_KEY_OBJECT_TYPE", `Invalid key object type ${key.type}, expected ${wanted}.`);

// secretOf returns the bytes of a secret key, a string or a buffer.
function secretOf(key, label, encoding) {
  if (!isKey(key)) return bytes(key, label, encoding);
  if (key.type !== "secret") throw wrongKey(key, "secret");
  return inner(keyObject(key));
}

const createSecretKey = (key, encoding) => new KeyObject("secret", bytes(key, 'crypto.createSecretKey: "key"', encoding).slice());
const described = (data) => new KeyObject(data.private ? "private" : "public", data);

// withOptions returns a key in the form { key, ...options }.
const withOptions = (key) => (typeof key !== "object" || key === null || isKey(key) || isBytes(key) ? { key } : key);

// parse returns the KeyObject for what Node.js accepts as a key.
function parse(operation, given, wantPrivate) {
  const options = withOptions(given);
  const { key } = options;
  if (isKey(key)) return keyObject(key);
  const { format = "pem", encoding: from } = read(operation, options, { format: oneOf("pem", "der", "jwk"), encoding });
  if (format === "jwk") return described(run("import", { format }, host.encode(JSON.stringify(key), "utf8")));
  const { type, passphrase } = read(operation, options, {
    type: format === "der" ? required(oneOf("pkcs8", "spki", "pkcs1", "sec1")) : hint, // PEM names its type
    passphrase: passphraseIn(from),
  });
  return described(run("parse", { format: type, passphrase, private: wantPrivate }, bytes(key, labelOf(operation, "key"), from)));
}

function privateKeyOf(operation, key) {
  const found = parse(operation, key, true);
  if (found.type !== "private") throw wrongKey(found, "private");
  return found;
}

function publicKeyOf(operation, key) {
  const found = parse(operation, key, false);
  if (found.type === "secret") throw wrongKey(found, "private or public");
  return found.type === "public" ? found : described(run("public", {}, derOf(found)));
}

// Paddings that scripts lack have a constant too, because undefined would select the default.
const constants = {
  RSA_PKCS1_PADDING: 1, RSA_NO_PADDING: 3, RSA_PKCS1_OAEP_PADDING: 4, RSA_X931_PADDING: 5, RSA_PKCS1_PSS_PADDING: 6,
  RSA_PSS_SALTLEN_DIGEST: -1, RSA_PSS_SALTLEN_AUTO: -2, RSA_PSS_SALTLEN_MAX_SIGN: -2,
};

// signing returns the parameters with which the host makes or verifies a signature.
function signing(operation, algorithm, key, options) {
  const type = key.asymmetricKeyType;
  const hash = digest(algorithm ?? "sha256", labelOf(operation, "algorithm"));
  if (type === "ed25519" && (algorithm ?? null) !== null) throw wrongValue(labelOf(operation, "algorithm"), "null for an Ed25519 key, which has its own hash", algorithm);
  const { padding, saltLength = constants.RSA_PSS_SALTLEN_AUTO, dsaEncoding } = read(operation, withOptions(options), {
    padding: type === "rsa" ? oneOf(constants.RSA_PKCS1_PADDING, constants.RSA_PKCS1_PSS_PADDING) : integer(0),
    saltLength: integer(-2, 2 ** 31 - 1), dsaEncoding: oneOf("der", "ieee-p1363"), context: unsupported,
  });
  return { hash, pss: padding === constants.RSA_PKCS1_PSS_PADDING, salt: saltLength, der: dsaEncoding !== "ieee-p1363" };
}

function sign(algorithm, data, key, done) {
  const found = privateKeyOf("crypto.sign", key);
  const args = [signing("crypto.sign", algorithm, found, key), derOf(found), bytes(data, 'crypto.sign: "data"')];
  return deliver("crypto.sign", done, () => encode(run("sign", ...args)));
}

function verify(algorithm, data, key, signature, done) {
  const found = publicKeyOf("crypto.verify", key);
  const args = [signing("crypto.verify", algorithm, found, key), derOf(found), bytes(data, 'crypto.verify: "data"'), bytes(signature, 'crypto.verify: "signature"')];
  return deliver("crypto.verify", done, () => run("verify", ...args));
}

// A Signer has the methods write and end of a stream, but no events.
class Signer {
  #hash;
  #encoding;
  #parts = [];

  constructor(hash, options) {
    const operation = `crypto.create${new.target.name}`;
    this.#hash = digest(hash, labelOf(operation, "algorithm"));
    this.#encoding = read(operation, ifObject(options), { defaultEncoding: encoding, highWaterMark: hint, signal: unsupported }).defaultEncoding;
  }
  update(data, encoding) {
    this.#parts.push(bytes(data, 'update: "data"', encoding).slice());
    return this;
  }
  write(data, encoding, done = encoding) {
    this.update(data, typeof encoding === "string" ? encoding : this.#encoding);
    if (typeof done === "function") queueMicrotask(done);
    return true;
  }
  end(...args) {
    if (typeof args.at(-1) === "function") queueMicrotask(args.pop());
    if ((args[0] ?? null) !== null) this.write(...args);
    return this;
  }
  all() { return [this.#hash, Buffer.concat(this.#parts)]; }
}
class Sign extends Signer {
  sign(key, encoding) { return encode(sign(...this.all(), key), encoding); }
}
class Verify extends Signer {
  verify(key, signature, encoding) { return verify(...this.all(), key, bytes(signature, 'verify: "signature"', encoding)); }
}

// The options of generateKeyPair for each type of key.
const keyOptions = {
  rsa: { modulusLength: required(integer(0, 2 ** 32 - 1)), publicExponent: integer(3, 2 ** 31 - 1) },
  ec: {
    namedCurve: required((value, label) => Object.keys(curves).find((name) => curves[name] === value) ?? string(value, label)),
    paramEncoding: oneOf("named"),
  },
  ed25519: {},
  x25519: {},
};

// pair returns the parameters for a new key, and the function that makes a pair of the host's result.
function pair(operation, type, options) {
  oneOf(...Object.keys(keyOptions))(type, labelOf(operation, "type"));
  const encodingOf = (visibility) => (value) => exportOptions(`${operation}: ${visibility}KeyEncoding`, value, visibility, type);
  const how = read(operation, options, { ...keyOptions[type], publicKeyEncoding: encodingOf("public"), privateKeyEncoding: encodingOf("private") });
  const encoded = (key, params) => (params ? exported(key, params) : key);
  const finish = (made) => ({
    publicKey: encoded(publicKeyOf(operation, described(made)), how.publicKeyEncoding),
    privateKey: encoded(described(made), how.privateKeyEncoding),
  });
  return [{ key: type, bits: how.modulusLength, exponent: how.publicExponent, curve: how.namedCurve }, finish];
}

function generateKeyPairSync(type, options) {
  const [params, finish] = pair("crypto.generateKeyPairSync", type, options);
  return finish(run("generate", params));
}

function generateKeyPair(type, ...rest) {
  const done = doneOf("crypto.generateKeyPair", rest.pop());
  const [params, finish] = pair("crypto.generateKeyPair", type, rest[0]);
  settle(later("generate", params).then((made) => Object.values(finish(made))), done);
}
promisedAs(generateKeyPair, "publicKey", "privateKey");

// Node.js truncates the sizes of random data.
const size = (max) => (value, label) => integer(0, max)(typeof value === "number" ? Math.trunc(value) : value, label);

function randomBytes(n, done) {
  const out = Buffer.alloc(size(2 ** 31 - 1)(n, 'crypto.randomBytes: "size"'));
  return deliver("crypto.randomBytes", done, () => fill(out));
}

function fill(part) {
  for (let i = 0; i < part.length; i += 65536) crypto.getRandomValues(part.subarray(i, i + 65536));
  return part;
}

// The offset and the size count elements, not bytes.
function randomFillSync(target, offset = 0, count = undefined) {
  const all = view(target, 'crypto.randomFill: "buffer"');
  const element = target.BYTES_PER_ELEMENT ?? 1;
  const start = size(all.length / element)(offset, 'crypto.randomFill: "offset"');
  const left = all.length / element - start;
  fill(all.subarray(start * element, (start + size(left)(count ?? left, 'crypto.randomFill: "size"')) * element));
  return target;
}

function randomFill(target, ...rest) {
  const done = doneOf("crypto.randomFill", rest.pop());
  randomFillSync(target, ...rest);
  deliver("crypto.randomFill", done, () => target);
}

// randomInt rejects the few numbers that would make the first results more likely.
function randomInt(min, max, done) {
  if (max === undefined || typeof max === "function") [min, max, done] = [0, min, max];
  integer(Number.MIN_SAFE_INTEGER)(min, 'crypto.randomInt: "min"');
  const range = integer(min + 1, Math.min(min + 2 ** 48 - 1, Number.MAX_SAFE_INTEGER))(max, 'crypto.randomInt: "max"') - min;
  const limit = 2 ** 48 - (2 ** 48 % range);
  let n;
  do n = randomBytes(6).readUIntBE(0, 6); while (n >= limit);
  return deliver("crypto.randomInt", done, () => min + (n % range));
}

function timingSafeEqual(a, b) {
  [a, b] = [bytes(a, 'crypto.timingSafeEqual: "buf1"'), bytes(b, 'crypto.timingSafeEqual: "buf2"')];
  if (a.length !== b.length) throw core.fail(RangeError, "ERR_CRYPTO_TIMING_SAFE_EQUAL_LENGTH", "Input buffers must have the same byte length");
  return host.timingSafeEqual(a, b);
}

const input = required(bytes);
const keylen = required(integer(0, 2 ** 31 - 1));

// pbkdf2Args and hkdfArgs return the arguments for the host.
function pbkdf2Args(password, salt, iterations, length, hash) {
  const a = read("crypto.pbkdf2", { password, salt, iterations, keylen: length, digest: hash }, {
    password: input, salt: input, iterations: required(integer(1, 2 ** 31 - 1)), keylen, digest,
  });
  return ["pbkdf2", { hash, iterations, length }, a.password, a.salt];
}

function hkdfArgs(hash, ikm, salt, info, length) {
  const a = read("crypto.hkdf", { digest: hash, ikm, salt, info, keylen: length }, { digest, ikm: required(secretOf), salt: input, info: input, keylen });
  return ["hkdf", { hash, length }, a.ikm, a.salt, a.info];
}

function pbkdf2(...args) {
  const done = doneOf("crypto.pbkdf2", args.pop());
  settle(later(...pbkdf2Args(...args)).then((key) => [encode(key)]), done);
}

function hkdf(...given) {
  const done = doneOf("crypto.hkdf", given.pop());
  const args = hkdfArgs(...given);
  deliver("crypto.hkdf", done, () => run(...args).buffer);
}

module.exports = {
  createHash, createHmac, Hash, Hmac, hash, getHashes: () => Object.keys(hashes), getCurves: () => Object.values(curves),
  KeyObject, createSecretKey, generateKeyPair, generateKeyPairSync,
  createPrivateKey: (key) => privateKeyOf("crypto.createPrivateKey", key), createPublicKey: (key) => publicKeyOf("crypto.createPublicKey", key),
  createSign: (hash, options) => new Sign(hash, options), createVerify: (hash, options) => new Verify(hash, options), Sign, Verify, sign, verify,
  pbkdf2, pbkdf2Sync: (...args) => encode(run(...pbkdf2Args(...args))), hkdf, hkdfSync: (...args) => run(...hkdfArgs(...args)).buffer,
  randomBytes, randomFill, randomFillSync, randomInt, timingSafeEqual, constants,
  randomUUID: crypto.randomUUID, getRandomValues: crypto.getRandomValues, webcrypto: globalThis.crypto, subtle,
};
