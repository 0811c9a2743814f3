// The module querystring.
function escape(text) {
  return encodeURIComponent(String(text).toWellFormed());
}

// Invalid escape sequences remain as they are, and invalid UTF-8 becomes U+FFFD.
function unescape(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return host.decode(host.encode(String(text), "percent"), "utf8");
  }
}

function value(v) {
  if (typeof v === "string" || typeof v === "bigint" || typeof v === "boolean") return String(v);
  return typeof v === "number" && Number.isFinite(v) ? String(v) : "";
}

function stringify(object, separator, equals, { encodeURIComponent = module.exports.escape } = {}) {
  if (object === null || typeof object !== "object") return "";
  const pair = (key, v) => encodeURIComponent(key) + (equals || "=") + encodeURIComponent(value(v));
  return Object.keys(object).flatMap((key) => [object[key]].flat(1).map((v) => pair(key, v))).join(separator || "&");
}

function parse(text, separator, equals, { maxKeys = 1000, decodeURIComponent = module.exports.unescape } = {}) {
  const out = Object.create(null);
  separator ||= "&";
  equals ||= "=";
  if (typeof text !== "string" || text === "") return out;
  const decode = (part) => decodeURIComponent(part.replaceAll("+", " "));
  for (const part of text.split(separator, maxKeys > 0 ? maxKeys : undefined)) {
    if (part === "") continue;
    const at = part.indexOf(equals);
    const key = decode(at < 0 ? part : part.slice(0, at));
    const v = at < 0 ? "" : decode(part.slice(at + equals.length));
    out[key] = key in out ? [out[key], v].flat() : v;
  }
  return out;
}

module.exports = { escape, unescape, stringify, encode: stringify, parse, decode: parse };
