// The global crypto. Only crypto.subtle loads the part with the algorithms.
function getRandomValues(view) {
  if (!ArrayBuffer.isView(view) || view instanceof DataView || view[Symbol.toStringTag].startsWith("Float")) {
    throw new DOMException("The data argument must be an integer-type TypedArray", "TypeMismatchError");
  }
  if (view.byteLength > 65536) {
    throw new DOMException(`The requested length exceeds 65,536 bytes: ${view.byteLength}`, "QuotaExceededError");
  }
  new Uint8Array(view.buffer, view.byteOffset, view.byteLength).set(host.random(view.byteLength));
  return view;
}

function randomUUID(options) {
  if (options !== undefined) core.part("options").read("crypto.randomUUID", options, { disableEntropyCache: core.part("options").hint });
  const bytes = host.random(16);
  bytes[6] = (bytes[6] & 0x0f) | 0x40;
  bytes[8] = (bytes[8] & 0x3f) | 0x80;
  return bytes.toHex().replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

const crypto = { getRandomValues, randomUUID };
core.lazy(crypto, "subtle", () => core.part("subtle").subtle);
module.exports = { crypto };
