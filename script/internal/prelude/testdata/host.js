// The host object for the tests. Time passes only for timers, and output is recorded.
(function (part) {
  let out = "";
  let now = 0;
  let begun = 0;
  let timers = [];

  const host = {
    print(stream, what) {
      const text = typeof what === "string" ? what : host.decode(what, "utf8");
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
