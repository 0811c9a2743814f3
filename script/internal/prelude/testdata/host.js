// The host object for the tests. Time passes only for timers, and output is recorded.
(function (part) {
  let out = "";
  let now = 0;
  let begun = 0;
  let timers = [];

  function utf8Encode(text) {
    const bytes = [];
    for (const char of text.toWellFormed()) {
      const c = char.codePointAt(0);
      if (c < 0x80) bytes.push(c);
      else if (c < 0x800) bytes.push(0xc0 | (c >> 6), 0x80 | (c & 63));
      else if (c < 0x10000) bytes.push(0xe0 | (c >> 12), 0x80 | ((c >> 6) & 63), 0x80 | (c & 63));
      else bytes.push(0xf0 | (c >> 18), 0x80 | ((c >> 12) & 63), 0x80 | ((c >> 6) & 63), 0x80 | (c & 63));
    }
    return new Uint8Array(bytes);
  }

  // Each maximal incomplete sequence becomes one U+FFFD.
  function utf8Decode(view, fatal, ignoreBOM) {
    const bytes = new Uint8Array(view.buffer ?? view, view.byteOffset, view.byteLength);
    let text = "";
    for (let i = 0; i < bytes.length; ) {
      const c = bytes[i++];
      const more = c < 0x80 ? 0 : c < 0xc2 ? -1 : c < 0xe0 ? 1 : c < 0xf0 ? 2 : c < 0xf5 ? 3 : -1;
      let code = more <= 0 ? c : c & (63 >> more);
      let low = c === 0xe0 ? 0xa0 : c === 0xf0 ? 0x90 : 0x80;
      let high = c === 0xed ? 0x9f : c === 0xf4 ? 0x8f : 0xbf;
      let left = more;
      for (; left > 0 && bytes[i] >= low && bytes[i] <= high; left--) {
        code = (code << 6) | (bytes[i++] & 63);
        low = 0x80;
        high = 0xbf;
      }
      if (left !== 0 && fatal) throw Object.assign(new Error("The encoded data was not valid for encoding utf-8"), { code: "EILSEQ" });
      text += left === 0 ? String.fromCodePoint(code) : "\ufffd";
    }
    return !ignoreBOM && text[0] === "\ufeff" ? text.slice(1) : text;
  }

  const host = {
    print(stream, what) {
      const text = typeof what === "string" ? what : utf8Decode(what, false, true);
      out += stream === 2 ? text.replace(/^(?=.)/gm, "2> ") : text;
    },
    now: () => now,
    startTimer(id, ms) {
      host.stopTimer(id);
      timers.push({ id, at: now + ms, begun: begun++, live: true });
    },
    stopTimer(id) { timers = timers.filter((t) => t.id !== id); },
    refTimer(id, live) { timers.find((t) => t.id === id).live = live; },
    random: (n) => new Uint8Array(n).map((_, i) => i * 7 + 3),
    exit(code, last = () => code) { throw `exit ${last()}`; },
    env: () => ({ HOME: "/home/me", LANG: "C" }),
    argv: () => ["/bin/kith", "/work/main.js", "one", "two"],
    cwd: () => "/work",
    platform: "linux",
    arch: "x64",
    pid: 4242,
    versions: { quickjs: "1", node: "1.2.3" },
    os: () => ({ hostname: "h", homedir: "/home/me", tmpdir: "/tmp", cpus: 1, username: "me", uid: "1", gid: "1" }),
    part(name) {
      parts.push(name);
      return part(name);
    },
    bufferFrom: (_, from) => from,
    utf8Encode,
    utf8Decode,
    tty: (stream) => test.tty && stream === 1,
    columns: () => 80,
    signal(name, on) { out += `signal ${name} ${on}\n`; },
    hrtime: () => 5000000007n,
    memory: () => 123456,
    stack: (text) => text,
  };
  const parts = [];
  const test = {
    tty: false,
    host,
    parts,
    // next returns the id of the next timer, or 0 if no timer keeps the script alive.
    next() {
      if (!timers.some((t) => t.live)) return 0;
      timers.sort((a, b) => a.at - b.at || a.begun - b.begun);
      const { id, at } = timers.shift();
      now = Math.max(now, at);
      return id;
    },
    pass(ms) { now += ms; },
    output() {
      const text = out;
      out = "";
      return text;
    },
  };
  return test;
})
