const { createHash } = require("crypto");
const { Readable } = require("stream");
const { same, fails, rejected, kith } = require("./lib/cases.js");

// answerOptions in nodejs_test.go explains the query.
const [, , , here, there] = process.argv;
const url = (query = [], origin = here) => `${origin}/?${new URLSearchParams(query)}`;
const moved = (status, to = url(), ...more) => url([["status", status], ["header", `Location: ${to}`], ...more]);
const coded = (encoding, body) => url([["header", `Content-Encoding: ${encoding}`], ["body", body]]);
const short = (text) => text?.replaceAll(here, "HERE").replaceAll(there, "THERE");

// seen returns what the server has received.
async function seen(names, ...args) {
  const about = await (await fetch(...args)).json();
  return names.split(" ").map((name) => short(about[name]));
}

// Node.js gives the errors of invalid options no code.
const invalid = (name, word, init) => fails(name, word, () => new Request(here, init));
const stream = (...chunks) => ({ method: "POST", duplex: "half", body: Readable.from(chunks.map((chunk) => Buffer.from(chunk))) });

// Redirects
for (const status of [301, 302, 303, 307, 308]) {
  for (const method of ["POST", "PUT", "PATCH", "DELETE"]) {
    same(`${method} and ${status}`, () => seen("method body content-type content-language referer", moved(status), { method, body: "data", headers: { "content-language": "en" } }));
  }
  same(`HEAD and ${status}`, async () => (await fetch(moved(status), { method: "HEAD" })).text());
  same(`a stream and ${status}`, () => seen("method body", moved(status), stream("data")));
  for (const redirect of ["follow", "manual", "error"]) {
    same(`${status} without a location, ${redirect}`, async () => (await fetch(url({ status }), { redirect })).status);
  }
}
const secrets = { headers: { authorization: "Bearer 1", cookie: "a=1", "proxy-authorization": "Basic 1", "x-other": "1" } };
const away = url([], there);
for (const [name, to] of [["the same origin", url()], ["another port", away], ["another port and back", `${there}${moved(302).slice(here.length)}`]]) {
  same(`secrets for ${name}`, () => seen("authorization cookie proxy-authorization x-other referer", moved(302, to), secrets));
}
for (const n of [20, 21]) {
  same(`${n} redirects`, async () => (await fetch(`${here}/${"a/".repeat(n)}?chain`)).status);
}
for (const to of ["/other?a=b c#part", "\\other", "ftp://127.0.0.1/", "http://[", here.replace("//", "//user:password@")]) {
  same(`a redirect to ${short(to.replace("user:password@", "")) === "HERE" ? "credentials" : to}`, async () => {
    const response = await fetch(moved(302, to));
    return [short(response.url), response.redirected];
  });
}
same("manual", async () => { const r = await fetch(moved(302, "/x", ["body", "61"]), { redirect: "manual" }); return [r.status, r.redirected, r.headers.get("location"), await r.text()]; });
same("a fragment is no redirect", async () => { const r = await fetch(`${here}#part`); return [short(r.url), r.redirected]; });
invalid("an unknown redirect", '"redirect"', { redirect: "none" });
kith("credentials in the URL", '[["Basic dXNlcjphIGI="],[null]]', () => Promise.all([url(), away].map((to) => seen("authorization", moved(302, to).replace("//", "//user:a%20b@")))));

// Content-Encoding, of "hello"
const gzip = "1f8b0800000000000003cb48cdc9c9070086a6103605000000";
for (const [encoding, body] of [["gzip", gzip], ["X-GZIP", gzip], ["deflate", "789ccb48cdc9c90700062c0215"], ["gzip", ""],
  ["identity", "68"], ["unknown", "68"], ["gzip", "68656c6c6f2068656c6c6f"]]) {
  for (const headers of [{}, { "accept-encoding": "gzip" }, { range: "bytes=0-" }]) {
    same(`${encoding} ${body.slice(0, 4)} ${JSON.stringify(headers)}`, async () => {
      const response = await fetch(coded(encoding, body), { headers });
      return [await response.text(), response.headers.get("content-encoding")];
    });
  }
}
same("deflate without a header", async () => (await fetch(coded("deflate", "cb48cdc9c90700"))).text());
same("two codings", async () => (await fetch(coded("gzip, deflate", "789c93efe6600003e6d31e674f9e6467685b2660c60ae4030047df05a6"))).text());
rejected("Brotli", "Content-Encoding br", async () => (await fetch(coded("br", "0b028068656c6c6f03"))).text());
rejected("truncated gzip", "Content-Encoding gzip", async () => (await fetch(coded("gzip", gzip.slice(0, 26)))).text());
same("Accept-Encoding", () => seen("accept accept-encoding", url()));
same("Accept-Encoding with a range", () => seen("accept-encoding", url(), { headers: { range: "bytes=0-" } }));

// Bodies
same("a stream", () => seen("body framing content-type", url(), stream("a", "b")));
same("an empty chunk", () => seen("body", url(), stream("a", "", "b")));
same("a long stream", async () => (await seen("body", url(), stream(...Array(20).fill("x".repeat(50000)))))[0].length);
same("a stream with its length", () => seen("body framing content-length", url(), { ...stream("a", "b"), headers: { "content-length": 2 } }));
same("a generator", () => seen("body", url(), { ...stream(), body: (async function* () { yield "é"; yield new Uint8Array([97]); })() }));
same("a stream that fails", () => fetch(url(), { ...stream(), body: (async function* () { yield "a"; throw new Error("broken"); })() }).catch((e) => [e.name, e.cause.message]));
invalid("a stream without duplex", '"duplex"', { ...stream("a"), duplex: undefined });
invalid("full duplex", '"duplex"', { ...stream("a"), duplex: "full" });
same("a stream is used once", async () => { const request = new Request(url(), stream("a")); await fetch(request); return [request.bodyUsed, await fetch(request).catch((e) => e.name)]; });
kith("a clone with a stream", '["ab",["ab"]]', async () => { const request = new Request(url(), stream("a", "b")); return [await request.clone().text(), await seen("body", request)]; });
same("a response as the body", async () => seen("body", url(), { ...stream(), body: (await fetch(url({ body: "6162" }))).body }));
same("a request as the options", () => seen("method body x-a", url(), new Request(away, { method: "PUT", body: "data", headers: { "x-a": "1" } })));
same("the reader of a body", async () => { const reader = (await fetch(url({ body: "61" }))).body.getReader(); return [[...(await reader.read()).value], (await reader.read()).done]; });
same("a body is copied", () => { const body = Buffer.from("data"); const request = new Request(url(), { method: "POST", body }); body.fill(0); return seen("body", request); });
same("a wrong Content-Length", () => fetch(url(), { method: "POST", body: "data", headers: { "content-length": 9 } }));
rejected("a Blob of a package", '"body"', () => fetch(url(), { method: "POST", body: { [Symbol.toStringTag]: "Blob" } }));

// integrity
const digest = (hash, text, encoding = "base64") => `${hash}-${createHash(hash).update(text).digest(encoding)}`;
for (const [name, integrity] of Object.entries({
  right: digest("sha256", "hello"), wrong: digest("sha256", "other"), empty: "", base64url: digest("sha512", "hello", "base64url"),
  "one of two": `${digest("sha384", "other")} ${digest("sha384", "hello")}`,
  "the strongest is wrong": `${digest("sha256", "hello")} ${digest("sha512", "other")}`,
  "the weakest is wrong": `${digest("sha256", "other")} ${digest("sha384", "hello")}`,
})) {
  same(`integrity ${name}`, async () => (await fetch(moved(302, coded("gzip", gzip)), { integrity })).text());
}
rejected("integrity with an unknown hash", '"integrity"', () => fetch(url(), { integrity: digest("md5", "") }));

// Other options
for (const cache of ["default", "no-store", "reload", "no-cache", "force-cache"]) same(`cache ${cache}`, () => seen("cache-control pragma", url(), { cache }));
same("a conditional request", () => seen("cache-control pragma", url(), { headers: { "if-none-match": "1" } }));
invalid("only-if-cached", '"mode"', { cache: "only-if-cached" });
for (const referrerPolicy of ["", "no-referrer", "origin", "same-origin", "strict-origin", "origin-when-cross-origin", "no-referrer-when-downgrade", "unsafe-url"]) {
  same(`referrerPolicy ${referrerPolicy}`, () => Promise.all([url(), away].map((to) => seen("referer", to, { referrer: `${here}/page?a#b`, referrerPolicy }))));
}
same("referrer", () => seen("referer", url(), { referrer: `${here}/page?a#b` }));
same("Referrer-Policy of a redirect", () => seen("referer", moved(302, url(), ["header", "Referrer-Policy: no-referrer"]), { referrer: here }));
for (const [name, to] of [["itself", url()], ["another origin", away]]) same(`same-origin and a redirect to ${name}`, () => seen("method", moved(302, to), { mode: "same-origin" }));
same("hints", () => seen("method", url(), { keepalive: true, priority: "high", credentials: "include", window: null, unknown: 1 }));
for (const [name, value] of Object.entries({ mode: "navigate", credentials: "all", cache: "none", referrerPolicy: "none", method: "TRACE", window: {}, signal: 1 })) {
  invalid(`${name} ${JSON.stringify(value)}`, `"${name}"`, { [name]: value });
}
invalid("no-cors with PUT", '"method"', { mode: "no-cors", method: "PUT" });
rejected("dispatcher", '"dispatcher"', () => fetch(url(), { dispatcher: {} }));
same("a copy of a request keeps its options", () => {
  const init = { method: "POST", redirect: "manual", integrity: "sha256-x", cache: "reload", credentials: "omit", mode: "same-origin", referrerPolicy: "origin", keepalive: true };
  return [new Request(new Request(here, init)), new Request(here, init).clone()].map((copy) => Object.keys(init).map((name) => copy[name]));
});
same("signal null", () => seen("method", new Request(url(), { signal: AbortSignal.abort() }), { signal: null }));
same("abort while others wait", async () => {
  const [others, mine] = [new AbortController(), new AbortController()];
  const all = Array.from({ length: 40 }, () => fetch(url({ never: 1 }), { signal: AbortSignal.any?.([others.signal]) ?? others.signal }).catch((e) => e.name));
  const one = fetch(url({ never: 1 }), { signal: mine.signal }).catch((e) => e);
  mine.abort("mine");
  const reason = await one;
  others.abort();
  return [reason, [...new Set(await Promise.all(all))], await seen("method", url())];
});

// Response and Headers
for (const init of [{ status: 201, statusText: "Made" }, { status: 199 }, { status: 600 }, { status: 204 }, { headers: [["a", "1", "2"]] }]) {
  same(`Response ${JSON.stringify(init)}`, () => [new Response("x", init), Response.json(1, init)].map((r) => [r.status, r.statusText]));
}
same("Response with a stream", () => new Response(stream("a", "b").body).text());
same("Response.json of nothing", () => Response.json(undefined));
same("no body", async () => [(await fetch(url({ status: 204 }))).body, new Response().body, new Request(here).body]);
same("clone", async () => { const r = await fetch(moved(302, url({ body: "61", status: 201 }))); const copy = r.clone(); return [copy.status, copy.redirected, await copy.text(), await r.text()]; });
