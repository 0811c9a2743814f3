const assert = require("node:assert/strict");
const { test } = require("node:test");
const { Decoder, Encoder, Type } = require("../lib/frames.js");

/** Returns what a decoder receives of some chunks. */
function decode(chunks) {
  const frames = [];
  const decoder = new Decoder((type, id, chunk, begin, end) => frames.push([type, id, chunk.toString("latin1", begin, end)]));
  for (const chunk of chunks) decoder.push(chunk);
  return frames;
}

test("an encoder reuses its memory only after rewind, and never that of frames that wait", () => {
  const out = new Encoder();
  const frame = (/** @type {string} */ text) => out.add(Type.send, 1, [text, Buffer.from("!")]);
  frame("one");
  const first = out.take();
  frame("two");
  out.rewind();
  frame("six");
  assert.deepEqual(
    decode([...first, ...out.take()]).map(([, , text]) => text),
    ["one!", "two!", "six!"],
  );
  out.rewind();
  frame("ten");
  assert.deepEqual(out.take(), first);
});

test("frames arrive in chunks of any size", () => {
  const out = new Encoder();
  out.add(Type.request, 7, "hello", 1, 2, 0xffffffff);
  out.add(Type.cancel, 0xfffffffe, "");
  out.add(Type.result, 9, Buffer.alloc(70_000, "x"));
  out.add(Type.send, 10, "é€", 3);
  const all = Buffer.concat(out.take());
  const want = [
    [Type.request, 7, "\0\0\0\x01\0\0\0\x02\xff\xff\xff\xffhello"],
    [Type.cancel, 0xfffffffe, ""],
    [Type.result, 9, "x".repeat(70_000)],
    [Type.send, 10, `\0\0\0\x03${Buffer.from("é€").toString("latin1")}`],
  ];
  assert.deepEqual(decode([all]), want);
  for (const size of [1, 2, 3, 5, 8, 13, 1000, 65_536]) {
    const chunks = [];
    for (let at = 0; at < all.length; at += size) chunks.push(all.subarray(at, at + size));
    assert.deepEqual(decode(chunks), want, `chunks of ${size} bytes`);
  }
});

test("what was taken is not overwritten", () => {
  const out = new Encoder();
  out.add(Type.result, 1, "first");
  const [first] = out.take();
  const before = Buffer.from(first);
  out.add(Type.result, 2, "second");
  assert.deepEqual(first, before);
  assert.deepEqual(decode(out.take()), [[Type.result, 2, "second"]]);
  assert.deepEqual(out.take(), []);
});

test("invalid frames and too large messages are errors", () => {
  for (const length of [0, 4, 0x7fffffff]) {
    const chunk = Buffer.alloc(9);
    chunk.writeUInt32BE(length);
    assert.throws(() => decode([chunk]), /invalid frame/);
  }
  assert.throws(() => new Encoder().add(Type.result, 1, Buffer.alloc(17 << 20)), { code: "EMSGSIZE", notRun: true });
});
