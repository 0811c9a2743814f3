const crypto = require("crypto");
const { promisify } = require("util");
const keys = require("../node/keys.js");
const { encrypted, signatures } = require("./lib/samples.js");
const { same, fails, rejected, kith } = require("./lib/cases.js");

const c = crypto.constants;
const hex = (data) => Buffer.from(data).toString("hex");
const x = Buffer.from("x");
const rsa = crypto.createPrivateKey(keys.rsa);
const ec = crypto.createPrivateKey(keys.ec);
const ed25519 = crypto.generateKeyPairSync("ed25519").privateKey;

// Hashes
same("createHash outputLength", () => crypto.createHash("sha256", { outputLength: 32 }).digest("hex"));
fails("createHash with another outputLength", '"outputLength"', () => crypto.createHash("sha256", { outputLength: 16 }));
fails("copy with another outputLength", '"outputLength"', () => crypto.createHash("sha256").copy({ outputLength: 16 }));
for (const encoding of [undefined, null, "buffer", "hex", "base64", "latin1", "utf16le"]) {
  same(`update and digest ${encoding}`, () => crypto.createHash("md5").update("6162", encoding).digest(encoding));
}
same("update with a number", () => crypto.createHash("md5").update(5));
same("hash", () => [crypto.hash("md5", "x"), crypto.hash("md5", x, "base64"), crypto.hash("md5", x, "buffer").length]);
same("hash outputEncoding", () => crypto.hash("md5", "x", { outputEncoding: "base64" }));
for (const encoding of [undefined, "hex", "base64"]) {
  same(`createHmac encoding ${encoding}`, () => crypto.createHmac("sha256", "00ff", { encoding }).update("61").digest("hex"));
  same(`createSecretKey encoding ${encoding}`, () => crypto.createSecretKey("00ff", encoding).export());
}
same("a string as the options", () => [crypto.createHash("md5", "utf8").digest("hex"), crypto.createHmac("md5", "00", "hex").digest("hex")]);
same("createHmac copies its key", () => {
  const key = Buffer.from("key");
  const mac = crypto.createHmac("sha1", key);
  key.fill(0);
  return mac.digest("hex");
});
kith("copy of an Hmac", "true", () => crypto.createHmac("sha1", "k").copy().digest("hex") === crypto.createHmac("sha1", "k").digest("hex"));

// Export
const shape = (out) => (typeof out === "string" ? out.split("\n").slice(0, 3).filter((line) => /^(---|Proc|DEK)/.test(line)).map((line) => line.split(",")[0]) : out.length);
for (const [key, type] of [[rsa, "pkcs8"], [rsa, "pkcs1"], [ec, "pkcs8"], [ec, "sec1"], [ed25519, "pkcs8"], [ec, "pkcs1"], [rsa, "sec1"], [rsa, "spki"]]) {
  for (const format of ["pem", "der"]) {
    const name = `export ${key.asymmetricKeyType} ${type} ${format}`;
    if (key !== ed25519) same(name, () => hex(key.export({ type, format })));
    for (const cipher of ["aes-128-cbc", "AES-192-CBC", "aes256"]) {
      same(`${name} ${cipher}`, () => {
        const out = key.export({ type, format, cipher, passphrase: "pass é" });
        const plain = key.export({ type, format: "der" }).subarray(-30);
        return [format === "pem" && shape(out), format === "der" && out.includes(plain), crypto.createPrivateKey({ key: out, type, format, passphrase: "pass é" }).equals(key)];
      });
    }
  }
}
const pem = { type: "pkcs8", format: "pem" };
for (const options of [{ ...pem, cipher: "aes-256-cbc" }, { ...pem, passphrase: "x" }, { format: "jwk", cipher: "aes-256-cbc", passphrase: "x" }, { ...pem, format: "text" },
  { ...pem, cipher: "aes-256-cbc", passphrase: "" }, { ...pem, cipher: "aes-256-cbc", passphrase: x }]) {
  same(`export ${JSON.stringify(options)}`, () => shape(ec.export(options)));
}
same("export with an encoding", () => crypto.createPrivateKey({ key: ec.export({ ...pem, cipher: "aes128", passphrase: "6162", encoding: "hex" }), passphrase: "ab" }).type);
rejected("export with 3DES", '"cipher"', () => ec.export({ ...pem, cipher: "des-ede3-cbc", passphrase: "x" }));
rejected("export of a secret key with a passphrase", '"passphrase"', () => crypto.createSecretKey(x).export({ passphrase: "x" }));
same("export of a secret key as PEM", () => crypto.createSecretKey(x).export({ format: "pem" }));
for (const type of ["spki", "pkcs1", "pkcs8"]) {
  same(`public ${type}`, () => {
    const key = crypto.createPublicKey(rsa).export({ type, format: "der" });
    return crypto.createPublicKey({ key, type, format: "der" }).export({ type, format: "pem" });
  });
}
kith("export without a type", "true", () => ec.export({ format: "pem" }) === keys.ec);

// Import
for (const [name, key] of Object.entries(encrypted)) {
  same(`import ${name}`, () => [crypto.createPrivateKey({ key, passphrase: "secret" }).equals(ec), crypto.createPublicKey({ key, passphrase: Buffer.from("secret") }).type]);
  fails(`import ${name} without its passphrase`, "passphrase", () => crypto.createPrivateKey(key));
  same(`import ${name} with a wrong passphrase`, () => crypto.createPrivateKey({ key, passphrase: "wrong" }));
}
same("DER without its passphrase", () => crypto.createPrivateKey({ key: ec.export({ ...pem, format: "der", cipher: "aes128", passphrase: "x" }), type: "pkcs8", format: "der" }));
same("import with an encoding", () => crypto.createPrivateKey({ key: hex(encrypted.pkcs8), passphrase: hex("secret"), encoding: "hex" }).equals(ec));
same("a plain key with a passphrase", () => crypto.createPrivateKey({ key: keys.ec, passphrase: "x" }).type);
same("a private key after a public one", () => crypto.createPrivateKey(keys.rsaPublic + keys.ec).equals(ec));
same("import of DER without a type", () => crypto.createPrivateKey({ key: x, format: "der" }));
same("import of an unknown format", () => crypto.createPrivateKey({ key: keys.ec, format: "text" }));
same("sign with a passphrase", () => crypto.verify("sha256", x, keys.ecPublic, crypto.sign("sha256", x, { key: encrypted.pkcs8, passphrase: "secret" })));

// New keys
const generate = promisify(crypto.generateKeyPair);
for (const [name, make] of [["generateKeyPairSync", crypto.generateKeyPairSync], ["generateKeyPair", generate]]) {
  same(`${name} encodings`, async () => {
    const options = { publicKeyEncoding: { format: "jwk" }, privateKeyEncoding: { ...pem, cipher: "aes-256-cbc", passphrase: Buffer.from("secret") } };
    const made = make("ed25519", options);
    options.privateKeyEncoding.passphrase.fill(0);
    const { publicKey, privateKey } = await made;
    return [shape(privateKey), crypto.createPublicKey({ key: privateKey, passphrase: "secret" }).export({ format: "jwk" }).x === publicKey.x];
  });
  for (const [modulusLength, publicExponent] of [[1024, undefined], [1024, 3], [1025, 17]]) {
    same(`${name} ${modulusLength} ${publicExponent}`, async () => {
      const { publicKey, privateKey } = await make("rsa", { modulusLength, publicExponent });
      return [publicKey.asymmetricKeyDetails, crypto.verify(null, x, publicKey, crypto.sign(null, x, privateKey))];
    });
  }
  fails(`${name} even publicExponent`, "publicExponent", () => make("rsa", { modulusLength: 1024, publicExponent: 4 }));
  same(`${name} without modulusLength`, () => make("rsa", {}));
  same(`${name} paramEncoding named`, async () => (await make("ec", { namedCurve: "P-256", paramEncoding: "named" })).publicKey.asymmetricKeyDetails);
  rejected(`${name} paramEncoding explicit`, '"paramEncoding"', () => make("ec", { namedCurve: "P-256", paramEncoding: "explicit" }));
  rejected(`${name} rsa-pss`, "rsa-pss", () => make("rsa-pss", { modulusLength: 1024, hashAlgorithm: "sha256" }));
  rejected(`${name} encrypted JWK`, '"passphrase"', () => make("ed25519", { privateKeyEncoding: { format: "jwk", cipher: "aes256", passphrase: "x" } }));
}
same("generateKeyPair checks its encodings at once", () => crypto.generateKeyPair("ed25519", { privateKeyEncoding: { ...pem, passphrase: "x" } }, () => {}));
same("generateKeyPair without options", () => new Promise((resolve) => crypto.generateKeyPair("x25519", (err, a, b) => resolve([err, a.type, b.type]))));

// Signatures
const pss = (saltLength) => ({ key: rsa, padding: c.RSA_PKCS1_PSS_PADDING, saltLength });
const salts = [undefined, c.RSA_PSS_SALTLEN_AUTO, c.RSA_PSS_SALTLEN_DIGEST, 0, 20, 32, 222];
const accepted = (signature) => salts.map((salt) => crypto.verify("sha256", x, pss(salt), signature));
for (const salt of salts.filter(Boolean)) same(`sign with saltLength ${salt}`, () => accepted(crypto.sign("sha256", x, pss(salt))));
for (const salt in signatures) same(`verify a salt of ${salt} bytes`, () => accepted(Buffer.from(signatures[salt], "base64")));
rejected("sign with saltLength 0", "saltLength", () => crypto.sign("sha256", x, pss(0)));
fails("sign with a saltLength that is no number", '"saltLength"', () => crypto.sign("sha256", x, pss("1")));
same("padding PKCS1", () => hex(crypto.sign("sha256", x, { key: rsa, padding: c.RSA_PKCS1_PADDING })));
for (const name of ["RSA_NO_PADDING", "RSA_X931_PADDING", "RSA_PKCS1_OAEP_PADDING"]) rejected(name, '"padding"', () => crypto.sign("sha256", x, { key: rsa, padding: c[name] }));
for (const dsaEncoding of ["der", "ieee-p1363", "raw"]) {
  same(`dsaEncoding ${dsaEncoding}`, () => {
    const signature = crypto.sign("sha256", x, { key: ec, dsaEncoding });
    return [signature.length === 64, crypto.verify("sha256", x, { key: keys.ecPublic, dsaEncoding }, signature), crypto.verify("sha256", x, ec, signature)];
  });
}
fails("Ed25519 with a hash", '"algorithm"', () => crypto.sign("sha256", x, ed25519));
rejected("sign with a context", '"context"', () => crypto.sign(null, x, { key: ed25519, context: x }));
same("sign with an unknown hash", () => crypto.sign("none", x, rsa));
same("sign and verify with callbacks", async () => promisify(crypto.verify)("sha256", x, ec, await promisify(crypto.sign)("sha256", x, ec)));
same("sign passes a failure to its callback", () => new Promise((resolve) => crypto.sign("sha256", x, pss(1000), (err) => resolve(err instanceof Error))));
same("Sign as a stream", async () => {
  const signer = crypto.createSign("sha256", { defaultEncoding: "hex" });
  await new Promise((resolve) => signer.write("61", resolve));
  await new Promise((resolve) => signer.end("Yg==", "base64", resolve));
  const signature = signer.sign(rsa, "base64");
  return [signature, crypto.createVerify("sha256").update("6162", "hex").verify(keys.rsaPublic, signature, "base64")];
});

// Random numbers. The chance that 8 random bytes are all zero is negligible.
const filled = (target) => [...new BigUint64Array(target.buffer ?? target)].map((n) => (n === 0n ? 0 : 1)).join("");
for (const [make, ...args] of [[() => new BigUint64Array(4), 2, 2], [() => new Uint32Array(8), 2], [() => new Float64Array(4), 1, 1], [() => new ArrayBuffer(32), 8, 16],
  [() => new DataView(new ArrayBuffer(32), 8), 8], [() => new Uint32Array(8), 9], [() => new Uint32Array(8), 4, 5], [() => new Uint8Array(8), -1], [() => "text"]]) {
  same(`randomFillSync ${make} ${args}`, () => filled(crypto.randomFillSync(make(), ...args)));
}
same("randomFill", async () => filled(await promisify(crypto.randomFill)(new Uint32Array(8), 2, 4)));
same("randomFill without a callback", () => crypto.randomFill(new Uint8Array(1), 0, 1));
for (const size of [1.5, -1, "1"]) same(`randomBytes ${JSON.stringify(size)}`, () => crypto.randomBytes(size).length);
for (const args of [[1], [-3, -2], [2, 2], [0, 2 ** 48], ["1"], [0, 1, "done"]]) same(`randomInt ${JSON.stringify(args)}`, () => crypto.randomInt(...args));
same("randomInt with a callback", () => promisify(crypto.randomInt)(4, 5));
same("randomUUID", () => crypto.randomUUID({ disableEntropyCache: true }).length);

// Derived keys
for (const [name, derive] of [["pbkdf2", (secret) => promisify(crypto.pbkdf2)(secret, secret, 10, 4, "sha256")], ["hkdf", (secret) => promisify(crypto.hkdf)("sha256", secret, secret, secret, 4)]]) {
  same(`${name} copies its inputs`, async () => {
    const secret = Buffer.from("password");
    const all = [0, 1, 2, 3].map(() => derive(secret));
    secret.fill(0);
    return (await Promise.all(all)).map(hex);
  });
}
for (const args of [[0, 4, "sha1"], [1.5, 4, "sha1"], [1, -1, "sha1"], [1, "4", "sha1"], [1, 4, "none"], [1, 4, undefined]]) {
  same(`pbkdf2 ${JSON.stringify(args)}`, () => crypto.pbkdf2("a", "b", ...args, () => {}));
}
same("hkdfSync without a length", () => crypto.hkdfSync("sha1", "a", "b", "c"));
same("hkdfSync with a key", () => crypto.hkdfSync("sha1", crypto.createSecretKey(x), "b", "c", 4));
