// The percent-encoding that whatwg-url needs. Queries are always encoded in UTF-8.
exports.percentEncodeAfterEncoding = (encoding, text, set) => host.percentEncode(text, set);

// The format application/x-www-form-urlencoded escapes these characters, and writes a space as "+".
const formSet = "!\"#$%&'()+,/:;<=>?@[\\]^`{|}~";

/** @param {string} text */
const escape = (text) => host.percentEncode(text, formSet).replaceAll(" ", "+");

/** @param {string} text */
const unescape = (text) => host.decode(host.encode(text.replaceAll("+", " "), "percent"), "utf8");

/** @param {string} field */
function parseField(field) {
  const at = field.indexOf("=");
  return at < 0 ? [unescape(field), ""] : [unescape(field.slice(0, at)), unescape(field.slice(at + 1))];
}

/** @param {string} text */
exports.parseUrlencodedString = (text) => text.split("&").filter(Boolean).map(parseField);

/** @param {[string, string][]} fields */
exports.serializeUrlencoded = (fields) => fields.map((field) => field.map(escape).join("=")).join("&");
