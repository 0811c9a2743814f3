const crypto = require("crypto");
const keys = require("../node/keys.js");
const { signatures } = require("./lib/samples.js");
const { same, fails, rejected, kith } = require("./lib/cases.js");

const { subtle } = crypto.webcrypto;
const x = Buffer.from("x");
const bytes = (n, value = 1) => Buffer.alloc(n, value);
const jwkOf = (pem) => (pem.includes("PRIVATE") ? crypto.createPrivateKey(pem) : crypto.createPublicKey(pem)).export({ format: "jwk" });
const secret = (name, usages, n = 16) => subtle.importKey("raw", bytes(n), name, name.startsWith("AES"), usages);
const hmac = { name: "HMAC", hash: "SHA-256" };

// JSON Web Keys
const oct = { kty: "oct", k: bytes(16).toString("base64url") };
const okp = (crv) => ({ kty: "OKP", crv, x: bytes(32, 9).toString("base64url") });
for (const [algorithm, jwk, usage, use, alg, otherAlg] of [
  [hmac, oct, "sign", "sig", "HS256", "HS512"],
  [{ name: "AES-GCM" }, oct, "encrypt", "enc", "A128GCM", "A256GCM"],
  [{ name: "AES-KW" }, oct, "wrapKey", "enc", "A128KW", "A128GCM"],
  [{ name: "RSASSA-PKCS1-v1_5", hash: "SHA-256" }, jwkOf(keys.rsa), "sign", "sig", "RS256", "RS384"],
  [{ name: "RSA-PSS", hash: "SHA-384" }, jwkOf(keys.rsaPublic), "verify", "sig", "PS384", "PS256"],
  [{ name: "RSA-OAEP", hash: "SHA-1" }, jwkOf(keys.rsaPublic), "encrypt", "enc", "RSA-OAEP", "RSA-OAEP-256"],
  [{ name: "ECDSA", namedCurve: "P-256" }, jwkOf(keys.ec), "sign", "sig", "ES256", "ES384"],
  [{ name: "ECDH", namedCurve: "P-256" }, jwkOf(keys.ec), "deriveBits", "enc", "ECDH-ES", "any"],
  [{ name: "Ed25519" }, okp("Ed25519"), "verify", "sig", "EdDSA", "ES256"],
]) {
  for (const more of [{ use, alg, key_ops: [usage], ext: true }, { use: use === "sig" ? "enc" : "sig" }, { alg: otherAlg }, { key_ops: [] }, { key_ops: [usage, usage] }, { ext: false }]) {
    same(`${algorithm.name} ${JSON.stringify(more)}`, async () => (await subtle.importKey("jwk", { ...jwk, ...more }, algorithm, true, [usage])).usages);
  }
}
const ecdsa = { name: "ECDSA", namedCurve: "P-256" };
fails("a JWK with the public key of another one", '"x"', () => subtle.importKey("jwk", { ...jwkOf(keys.ec), d: bytes(32).toString("base64url") }, ecdsa, true, ["sign"]));
same("key_ops is a copy", async () => {
  const key = await secret("AES-GCM", ["encrypt"]);
  (await subtle.exportKey("jwk", key)).key_ops.length = 0;
  return (await subtle.exportKey("raw", key)).byteLength;
});

// Parameters of keys
for (const length of [128, 64, 256]) same(`HMAC import, length ${length}`, async () => (await subtle.importKey("raw", bytes(16), { ...hmac, length }, true, ["sign"])).algorithm.length);
for (const length of [undefined, 72]) same(`HMAC generate, length ${length}`, async () => (await subtle.exportKey("raw", await subtle.generateKey({ ...hmac, length }, true, ["sign"]))).byteLength);
for (const length of [192, 64]) same(`AES generate, length ${length}`, async () => (await subtle.generateKey({ name: "AES-CBC", length }, true, ["encrypt"])).algorithm.length);
fails("HMAC without a hash", '"hash"', () => subtle.importKey("raw", x, "HMAC", true, ["sign"]));
fails("RSA without a hash", '"hash"', () => subtle.importKey("jwk", jwkOf(keys.rsa), "RSA-PSS", true, ["sign"]));
same("an unknown curve", () => subtle.generateKey({ name: "ECDSA", namedCurve: "P-1" }, true, ["sign"]));
same("publicExponent", async () => {
  const { publicKey } = await subtle.generateKey({ name: "RSA-PSS", hash: "SHA-1", modulusLength: 1024, publicExponent: new Uint8Array([3]) }, true, ["sign"]);
  return [[...publicKey.algorithm.publicExponent], (await subtle.exportKey("jwk", publicKey)).e];
});

// Encryption
async function both(algorithm, data = bytes(40, 2)) {
  const key = await secret(algorithm.name, ["encrypt", "decrypt"]);
  const text = await subtle.encrypt(algorithm, key, data);
  const damaged = Buffer.from(text.slice(0));
  damaged[damaged.length - 1] ^= 1;
  return [text, await subtle.decrypt(algorithm, key, text), algorithm.name === "AES-GCM" && await subtle.decrypt(algorithm, key, damaged).catch((e) => e.name)];
}
for (const tagLength of [undefined, 32, 64, 96, 120, 128, 40]) {
  for (const n of [12, 16]) same(`AES-GCM, tagLength ${tagLength}, iv of ${n}`, () => both({ name: "AES-GCM", iv: bytes(n), tagLength, additionalData: x }));
}
for (const length of [1, 2, 8, 64, 70, 128, 0]) same(`AES-CTR, length ${length}, overflow`, () => both({ name: "AES-CTR", counter: bytes(16, 0xff), length }));
same("AES-CTR with an iv besides its counter", () => both({ name: "AES-CTR", counter: bytes(16), iv: bytes(16, 5), length: 64 }));
fails("AES-CBC without an iv", '"iv"', () => both({ name: "AES-CBC" }));
same("RSA-OAEP label", async () => {
  const name = "RSA-OAEP";
  const [pub, priv] = await Promise.all([[keys.rsaPublic, "encrypt"], [keys.rsa, "decrypt"]].map(([pem, usage]) => subtle.importKey("jwk", jwkOf(pem), { name, hash: "SHA-256" }, false, [usage])));
  const text = await subtle.encrypt({ name, label: x, iv: bytes(3) }, pub, x);
  return Promise.all([{ name, label: x }, { name }].map((algorithm) => subtle.decrypt(algorithm, priv, text).catch((e) => e.name)));
});
same("a JWK wrapped with AES-KW", async () => {
  const wrapping = await secret("AES-KW", ["wrapKey", "unwrapKey"]);
  const wrapped = await subtle.wrapKey("jwk", await secret("AES-GCM", ["encrypt"]), wrapping, "AES-KW");
  return [wrapped.byteLength, await subtle.exportKey("raw", await subtle.unwrapKey("jwk", wrapped, wrapping, "AES-KW", "AES-GCM", true, ["encrypt"]))];
});

// Signatures
const rsa = (name, pem, usage) => subtle.importKey("jwk", jwkOf(pem), { name, hash: "SHA-256" }, false, [usage]);
same("RSA uses the hash of its key", async () => subtle.sign({ name: "RSASSA-PKCS1-v1_5", hash: "SHA-512" }, await rsa("RSASSA-PKCS1-v1_5", keys.rsa, "sign"), x));
for (const saltLength of [0, 32]) {
  same(`RSA-PSS verify, saltLength ${saltLength}`, async () => {
    const key = await rsa("RSA-PSS", keys.rsaPublic, "verify");
    return Promise.all(Object.values(signatures).map((s) => subtle.verify({ name: "RSA-PSS", saltLength }, key, Buffer.from(s, "base64"), x)));
  });
}
rejected("RSA-PSS sign, saltLength 0", "saltLength", async () => subtle.sign({ name: "RSA-PSS", saltLength: 0 }, await rsa("RSA-PSS", keys.rsa, "sign"), x));
fails("ECDSA without a hash", '"hash"', async () => subtle.sign("ECDSA", await subtle.importKey("jwk", jwkOf(keys.ec), ecdsa, false, ["sign"]), x));

// Derived keys
const derivations = [{ name: "PBKDF2", hash: "SHA-256", iterations: 3 }, { name: "HKDF", hash: "SHA-256", info: x }];
for (const algorithm of derivations) {
  const base = () => secret(algorithm.name, ["deriveBits", "deriveKey"]);
  for (const length of [64, 12, null]) same(`${algorithm.name}, length ${length}`, async () => subtle.deriveBits({ ...algorithm, salt: x }, await base(), length));
  fails(`${algorithm.name} without a salt`, '"salt"', async () => subtle.deriveBits(algorithm, await base(), 64));
  for (const derived of [hmac, { ...hmac, length: 80 }, { name: "AES-CTR", length: 192 }, { name: "AES-CTR", length: 64 }]) {
    same(`${algorithm.name} for ${JSON.stringify(derived)}`, async () =>
      subtle.exportKey("raw", await subtle.deriveKey({ ...algorithm, salt: x }, await base(), derived, true, [derived.hash ? "sign" : "encrypt"])));
  }
  same(`${algorithm.name} copies its inputs`, async () => {
    const [key, salt, usages] = [await base(), bytes(8), ["encrypt"]];
    const all = [0, 1, 2, 3].map(() => subtle.deriveKey({ ...algorithm, salt }, key, { name: "AES-GCM", length: 128 }, true, usages));
    salt.fill(0);
    usages.push("decrypt");
    return Promise.all(all.map(async (derived) => [(await derived).usages, await subtle.exportKey("raw", await derived)]));
  });
}
const ecdh = (pem) => subtle.importKey("jwk", jwkOf(pem), { name: "ECDH", namedCurve: "P-256" }, false, pem === keys.ec ? ["deriveBits"] : []);
for (const length of [null, 64, 264]) same(`ECDH, length ${length}`, async () => subtle.deriveBits({ name: "ECDH", public: await ecdh(keys.ecPublic) }, await ecdh(keys.ec), length));
same("ECDH with two private keys", async () => subtle.deriveBits({ name: "ECDH", public: await ecdh(keys.ec) }, await ecdh(keys.ec), 64));

// The standard copies parameters at the call. Node.js reads some of them later.
kith("wrapKey copies its iv", "true", async () => {
  const [key, wrapping, iv] = [await secret("AES-CBC", ["encrypt"]), await secret("AES-GCM", ["wrapKey", "unwrapKey"]), bytes(12)];
  const wrapped = subtle.wrapKey("raw", key, wrapping, { name: "AES-GCM", iv });
  iv.fill(0);
  return (await subtle.unwrapKey("raw", await wrapped, wrapping, { name: "AES-GCM", iv: bytes(12) }, "AES-CBC", true, ["encrypt"])).extractable;
});
