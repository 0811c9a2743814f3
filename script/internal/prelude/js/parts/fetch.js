// fetch, Headers, Request and Response. The host receives a whole body before the promise resolves.
const { read, labelOf, wrongValue, unavailable, hint, unsupported, oneOf, signal, bytes, isBytes } = core.part("options");

class Headers {
  #all = new Map(); // lists of values by name in lower case

  constructor(init = []) {
    const pairs = init[Symbol.iterator] ? init : Object.entries(init);
    for (const pair of pairs) {
      const both = typeof pair === "object" ? [...pair] : [];
      if (both.length !== 2) throw new TypeError("Headers: each header must be a pair of a name and a value.");
      this.append(...both);
    }
  }

  append(name, value) {
    const key = check(name);
    this.#all.set(key, [...(this.#all.get(key) ?? []), String(value).trim()]);
  }
  set(name, value) { this.#all.set(check(name), [String(value).trim()]); }
  get(name) { return this.#all.get(check(name))?.join(", ") ?? null; }
  has(name) { return this.#all.has(check(name)); }
  delete(name) { this.#all.delete(check(name)); }
  getSetCookie() { return [...(this.#all.get("set-cookie") ?? [])]; }
  forEach(call, self) { for (const [name, value] of this) call.call(self, value, name, this); }
  *entries() {
    for (const name of [...this.#all.keys()].sort()) {
      if (name === "set-cookie") for (const value of this.#all.get(name)) yield [name, value];
      else yield [name, this.get(name)];
    }
  }
  *keys() { for (const [name] of this) yield name; }
  *values() { for (const [, value] of this) yield value; }
  [Symbol.iterator]() { return this.entries(); }
  get [Symbol.toStringTag]() { return "Headers"; }
}

const token = /^[!#$%&'*+\-.^_`|~0-9a-z]+$/i;

function check(name) {
  if (!token.test(name)) throw new TypeError(`Headers: ${name} is an invalid header name.`);
  return String(name).toLowerCase();
}

// The source of a body is null, a Uint8Array that nothing changes, or an async iterable.
const isStream = (source) => source !== null && !(source instanceof Uint8Array);

// extract returns the source of a body and its type.
function extract(body, label) {
  if (body === undefined || body === null) return [null];
  if (isBytes(body)) return [bytes(body, label).slice()];
  if (typeof body[Symbol.asyncIterator] === "function") return [body];
  if (["Blob", "File", "FormData"].includes(body[Symbol.toStringTag])) throw unavailable(`${label} of the type ${body[Symbol.toStringTag]}`, "pass its bytes");
  const type = body instanceof URLSearchParams ? "application/x-www-form-urlencoded" : "text/plain";
  return [host.encode(String(body), "utf8"), `${type};charset=UTF-8`];
}

const chunkOf = (chunk) => bytes(chunk, 'fetch: a chunk of "body"');

// collect returns a copy of all bytes of a source.
async function collect(source) {
  if (!isStream(source)) return new Uint8Array(source ?? []);
  const chunks = [];
  for await (const chunk of source) chunks.push(chunkOf(chunk).slice());
  return new Uint8Array(core.part("buffer").Buffer.concat(chunks).buffer);
}

// A BodyStream is the part of a ReadableStream that is needed to read a body or to send it again.
class BodyStream {
  #take;
  #chunks;

  constructor(take) { this.#take = take; }
  async *[Symbol.asyncIterator]() {
    const source = this.#take();
    if (isStream(source)) for await (const chunk of source) yield chunkOf(chunk);
    else if (source.length > 0) yield source.slice();
  }
  getReader(options) {
    read("body.getReader", options, { mode: unsupported });
    this.#chunks ??= this[Symbol.asyncIterator]();
    return { read: () => this.#chunks.next(), cancel: () => this.cancel(), releaseLock() {} };
  }
  async cancel() {
    if (this.#chunks) await this.#chunks.return();
    else this.#take();
  }
}

let sourceOf, copyOf;

class Body {
  #source;
  #stream;
  #used = false;

  constructor([source, type], headers) {
    this.#source = source;
    this.headers = new Headers(headers);
    if (type && !this.headers.has("content-type")) this.headers.set("content-type", type);
  }

  static {
    // sourceOf returns the source for another request. Only a stream is used up by that.
    sourceOf = (body) => (isStream(body.#source) ? body.#take() : body.#source);
    // copyOf returns the source for a clone. The first reader of a stream collects it for both.
    copyOf = (body) => {
      if (!isStream(body.#source)) return body.#source;
      const stream = body.#take();
      let all;
      body.#used = false;
      body.#source = { async *[Symbol.asyncIterator]() { yield (await (all ??= collect(stream))).slice(); } };
      return body.#source;
    };
  }

  #take() {
    if (this.#used) throw new TypeError("Body is unusable: Body has already been read");
    this.#used = this.#source !== null;
    return this.#source;
  }

  get body() { return this.#source === null ? null : (this.#stream ??= new BodyStream(() => this.#take())); }
  get bodyUsed() { return this.#used; }
  async bytes() { return collect(this.#take()); }
  async arrayBuffer() { return (await this.bytes()).buffer; }
  async text() { return new (core.part("encoding").TextDecoder)().decode(await this.bytes()); }
  async json() { return JSON.parse(await this.text()); }
}

function parse(url, base) {
  try {
    return new URL(url, base);
  } catch (cause) {
    throw new TypeError(`Failed to parse URL from ${url}`, { cause });
  }
}

function method(value, label) {
  if (!token.test(value) || /^(connect|trace|track)$/i.test(value)) throw wrongValue(label, "an HTTP method other than CONNECT, TRACE and TRACK", value);
  return String(value).replace(/^(delete|get|head|options|post|put)$/i, (name) => name.toUpperCase());
}

// What each policy sends of the referrer: to its own origin, to another one, and from HTTPS to HTTP. A script has no
// origin, so as in Node.js "same-origin" sends nothing, and "origin-when-cross-origin" only the origin.
const referrerPolicies = {
  "no-referrer": [], "no-referrer-when-downgrade": ["url", "url"], "same-origin": [], origin: ["origin", "origin", "origin"],
  "strict-origin": ["origin", "origin"], "origin-when-cross-origin": ["origin", "origin", "origin"],
  "strict-origin-when-cross-origin": ["url", "origin"], "": ["url", "origin"], "unsafe-url": ["url", "url", "url"],
};

// The options of a Request that become its properties, and their defaults. As in Node.js, there is no
// cache and no store for cookies, and "cache" only sets headers.
const requestOptions = {
  method, signal, redirect: oneOf("follow", "manual", "error"), integrity: String, keepalive: Boolean, duplex: oneOf("half"),
  mode: oneOf("cors", "no-cors", "same-origin"), credentials: oneOf("omit", "same-origin", "include"),
  cache: oneOf("default", "no-store", "reload", "no-cache", "force-cache", "only-if-cached"),
  referrer: (value) => (value === "" ? value : parse(value).href), referrerPolicy: oneOf(...Object.keys(referrerPolicies)),
};
const requestDefaults = {
  method: "GET", signal: undefined, redirect: "follow", integrity: "", keepalive: false, duplex: "half", mode: "cors", credentials: "same-origin",
  cache: "default", referrer: "about:client", referrerPolicy: "",
};

class Request extends Body {
  constructor(input, init) {
    const from = input instanceof Request ? input : undefined;
    const given = read("fetch", init, { ...requestOptions, priority: hint, window: unsupported, dispatcher: unsupported });
    const settings = Object.fromEntries(Object.keys(requestDefaults).map((name) => [name, given[name] ?? (from ?? requestDefaults)[name]]));
    const url = from?.url ?? parse(input).href;
    const body = init instanceof Body ? [sourceOf(init)] : extract(init?.body, labelOf("fetch", "body"));
    if (isStream(body[0]) && !given.duplex) throw wrongValue(labelOf("fetch", "duplex"), '"half" if the body is a stream', undefined);
    if ((body[0] ?? from?.body ?? null) !== null && /^(GET|HEAD)$/.test(settings.method)) throw new TypeError("Request with GET/HEAD method cannot have body.");
    if (settings.cache === "only-if-cached" && settings.mode !== "same-origin") throw wrongValue(labelOf("fetch", "mode"), '"same-origin" with "only-if-cached"', settings.mode);
    if (settings.mode === "no-cors" && !/^(GET|HEAD|POST)$/.test(settings.method)) throw wrongValue(labelOf("fetch", "method"), 'GET, HEAD or POST with "no-cors"', settings.method);
    super(body[0] === null && from ? [sourceOf(from)] : body, init?.headers ?? from?.headers);
    Object.assign(this, { url }, settings, init?.signal === null && { signal: undefined });
  }
  clone() { return new Request(this.url, { ...this, body: copyOf(this) }); }
}

const hasNoBody = (status) => [101, 103, 204, 205, 304].includes(status);

function status(value, label) {
  if (!(value >= 200 && value < 600)) throw new RangeError(`${label} must be from 200 to 599. Received ${value}`);
  return Math.trunc(value);
}

// The key of a source that fetch or clone passes to a Response. It is neither copied nor checked.
const own = Symbol();

class Response extends Body {
  constructor(body, init) {
    const given = body?.[own] ? init : read("Response", init, { status, statusText: String });
    super(body?.[own] ?? extract(body, labelOf("Response", "body")), init?.headers ?? undefined);
    const { url = "", redirected = false, type = "default" } = given;
    Object.assign(this, { status: given.status ?? 200, statusText: given.statusText ?? "", url, redirected, type });
    // Scripts pass "" for no body.
    if (body !== "" && hasNoBody(this.status) && this.body !== null) throw new TypeError(`Response: the status ${this.status} cannot have a body.`);
  }
  static json(data, init) {
    const text = JSON.stringify(data);
    if (text === undefined) throw new TypeError("Response.json: the value has no form in JSON.");
    const headers = new Headers(init?.headers);
    if (!headers.has("content-type")) headers.set("content-type", "application/json");
    return new Response(text, { status: init?.status, statusText: init?.statusText, headers });
  }
  get ok() { return this.status >= 200 && this.status <= 299; }
  clone() { return new Response({ [own]: [copyOf(this)] }, this); }
}

const failure = (cause) => new TypeError("fetch failed", { cause: cause instanceof Error ? cause : new Error(cause) });

// refererOf returns the header Referer, or undefined. A URL of more than 4096 characters is cut to its origin.
function refererOf(referrer, policy, url) {
  if (!/^https?:/.test(referrer)) return undefined;
  const from = Object.assign(new URL(referrer), { username: "", password: "", hash: "" });
  const secure = url.protocol === "https:" || /^(127\.[\d.]+|\[::1\]|(.*\.)?localhost)$/.test(url.hostname);
  const part = referrerPolicies[policy][from.origin === url.origin ? 0 : from.protocol === "https:" && !secure ? 2 : 1];
  return part && (part === "url" && from.href.length <= 4096 ? from.href : `${from.origin}/`);
}

// headersOf returns the headers of the script and those that its options imply.
function headersOf(request) {
  const headers = new Headers(request.headers);
  const conditional = ["if-modified-since", "if-none-match", "if-unmodified-since", "if-match", "if-range"].some((name) => headers.has(name));
  const uncached = request.cache === "no-store" || request.cache === "reload" || request.cache === "default" && conditional;
  const implied = {
    accept: "*/*", "accept-encoding": headers.has("range") ? "identity" : "gzip, deflate", referer: request.referrer,
    "cache-control": uncached ? "no-cache" : request.cache === "no-cache" && "max-age=0", pragma: uncached && "no-cache",
  };
  for (const name in implied) if (implied[name] && !headers.has(name)) headers.set(name, implied[name]);
  return [...headers];
}

// upload sends a stream as the body of a request, a chunk at a time. It stops without an error if the
// request has ended, because then the response or the error of the request says why.
async function upload(id, stream, signal) {
  const send = (chunk) => new Promise((resolve) => host.upload(id, chunk, (failed) => resolve(failed === undefined)));
  for await (const chunk of stream) if (!(await send(chunkOf(chunk)))) return;
  if (!signal?.aborted) await send(undefined); // the stream may have ended early because of the signal
}

// abortable returns a promise that work settles, unless the signal is aborted first.
async function abortable(signal, work) {
  const { promise, resolve, reject } = Promise.withResolvers();
  const abort = () => reject(signal.reason);
  if (signal?.aborted) throw signal.reason;
  signal?.addEventListener("abort", abort);
  try {
    work(resolve, reject);
    return await promise;
  } finally {
    signal?.removeEventListener("abort", abort);
  }
}

let last = 0;

// exchange sends one request and returns the answer of the host.
async function exchange(request) {
  const id = ++last;
  const { url, method, redirect, source } = request;
  const stream = isStream(source);
  const about = JSON.stringify({ id, url: url.href, method, redirect, stream, headers: headersOf(request) });
  let started = false;
  try {
    return await abortable(request.signal, (resolve, reject) => {
      host.fetch(about, stream ? undefined : source, (failed, answer) => (failed === undefined ? resolve(answer) : reject(failure(failed))));
      started = true;
      if (stream) upload(id, source, request.signal).catch((e) => reject(failure(e)));
    });
  } finally {
    if (started) host.fetch(id);
  }
}

// redirect changes a request as "HTTP-redirect fetch" in the Fetch Standard defines.
function redirect(request, status, headers) {
  const url = URL.parse(headers.get("location"), request.url.href);
  if (!/^https?:$/.test(url?.protocol)) throw failure("the Location of a redirect is not an HTTP URL");
  if (url.username !== "" || url.password !== "") throw failure("the Location of a redirect contains credentials");
  if (++request.redirects > 20) throw failure("redirect count exceeded");
  if (status !== 303 && isStream(request.source)) throw failure(`a redirect with the status ${status} cannot send a stream again`);
  const drop = (...names) => names.forEach((name) => request.headers.delete(name));
  if (status === 303 ? !/^(GET|HEAD)$/.test(request.method) : status <= 302 && request.method === "POST") {
    Object.assign(request, { method: "GET", source: null });
    drop("content-encoding", "content-language", "content-location", "content-type", "content-length");
  }
  if (url.origin !== request.url.origin) {
    if (request.mode === "same-origin") throw failure('a redirect to another origin with the mode "same-origin"');
    drop("authorization", "proxy-authorization", "cookie"); // the standard has only the first, because browsers set the others
  }
  const policies = (headers.get("referrer-policy") ?? "").split(",").map((name) => name.trim());
  request.referrerPolicy = policies.findLast((name) => name !== "" && Object.hasOwn(referrerPolicies, name)) ?? request.referrerPolicy;
  request.url = url;
}

// checkIntegrity compares a body with the strongest digests of Subresource Integrity. Unlike the
// standard, it fails if no algorithm is known, because the script would rely on a check that never ran.
function checkIntegrity(integrity, body) {
  const digests = integrity.split(/\s+/).map((one) => /^(sha256|sha384|sha512)-([^?]*)/i.exec(one)).filter(Boolean);
  const hash = digests.map(([, name]) => name.toLowerCase()).sort().at(-1);
  if (hash === undefined) throw failure('"integrity" has no digest of sha256, sha384 or sha512');
  const got = body && core.part("crypto").hash(hash, body, "base64url");
  const canonical = (text) => text.replaceAll("+", "-").replaceAll("/", "_").replace(/=+$/, "");
  if (!digests.some(([, name, want]) => name.toLowerCase() === hash && canonical(want) === got)) throw failure("integrity mismatch");
}

// takeCredentials moves the user and the password of a URL to a header, which a redirect can remove.
function takeCredentials({ url, headers }) {
  if (url.username === "" && url.password === "") return;
  const { unescape } = core.part("querystring");
  if (!headers.has("authorization")) headers.set("authorization", `Basic ${host.encode(`${unescape(url.username)}:${unescape(url.password)}`, "utf8").toBase64()}`);
  url.username = url.password = "";
}

// follow sends a request, and those that its redirects ask for.
async function follow(request) {
  takeCredentials(request);
  for (;;) {
    request.url.hash = "";
    request.referrer = refererOf(request.referrer, request.referrerPolicy, request.url);
    const answer = await exchange(request);
    const headers = new Headers(answer.headers ?? []);
    if (answer.follow) {
      redirect(request, answer.status, headers);
      continue;
    }
    const body = request.method === "HEAD" || hasNoBody(answer.status) ? null : Uint8Array.fromBase64(answer.body ?? "");
    if (request.integrity.trim() !== "") checkIntegrity(request.integrity, body);
    return new Response({ [own]: [body] }, { ...answer, headers, url: request.url.href, redirected: request.redirects > 0, type: "basic" });
  }
}

const most = 32; // requests at the same time; others wait
const running = new Set();
const waiting = new Map(); // the functions that start the others, by request

async function fetch(input, init) {
  const given = new Request(input, init);
  const request = { ...given, url: new URL(given.url), source: sourceOf(given), redirects: 0 };
  try {
    if (running.size < most) running.add(request);
    else await abortable(request.signal, (resolve) => waiting.set(request, resolve));
    return await follow(request);
  } finally {
    waiting.delete(request);
    if (running.delete(request) && waiting.size > 0) {
      const [[next, start]] = waiting;
      waiting.delete(next);
      running.add(next);
      start();
    }
  }
}

module.exports = { fetch, Headers, Request, Response };
