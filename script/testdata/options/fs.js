const fs = require("fs");
const { Readable } = require("stream");
const { finished } = require("stream/promises");
const { promisify } = require("util");
const { same, fails, rejected, kith } = require("./lib/cases.js");

const root = process.argv[2];
const c = fs.constants;
let count = 0;
const fresh = () => `${root}/${count++}`;
const text = (path) => fs.readFileSync(path, "latin1");
const modeOf = (path) => (fs.statSync(path).mode & 0o7777).toString(8);
const codeOf = (work) => Promise.resolve().then(work).then(() => "no error", (e) => e.code);

function file(data = "0123456789", mode = 0o644) {
  const path = fresh();
  fs.writeFileSync(path, data, { mode });
  return path;
}

function tree() {
  const path = fresh();
  fs.mkdirSync(`${path}/a/b`, { recursive: true });
  for (const name of ["é", "a/x", "a/b/y"]) fs.writeFileSync(`${path}/${name}`, "");
  return path;
}

// changed returns the result of work, or its error, and what the file contains afterwards.
async function changed(work, path = file()) {
  const result = await Promise.resolve().then(() => work(path)).catch((e) => e.code);
  return [result, fs.existsSync(path) && text(path)];
}

const opened = (flags, work) => changed(async (path) => {
  const fd = fs.openSync(path, flags);
  try {
    return await work(fd);
  } finally {
    fs.closeSync(fd);
  }
});

const forms = {
  sync: (name) => async (...args) => fs[`${name}Sync`](...args),
  callback: (name) => promisify(fs[name]),
  promises: (name) => fs.promises[name],
};

for (const [form, get] of Object.entries(forms)) {
  const [readFile, copyFile, stat, lstat, access, readdir, mkdir, rmdir, rm, rename, unlink] =
    ["readFile", "copyFile", "stat", "lstat", "access", "readdir", "mkdir", "rmdir", "rm", "rename", "unlink"].map(get);
  const t = (name, work) => same(`${form} ${name}`, work);

  for (const name of ["writeFile", "appendFile"]) {
    const write = get(name);
    for (const options of [undefined, null, "hex", { encoding: "base64" }, { encoding: "none" }, { flag: "ax" }, { flag: "r+" }, { flag: "w" }, { flag: "a" },
      { flag: "none" }, { flag: c.O_WRONLY | c.O_APPEND }, { flush: true }, { mode: "rw" }, { mode: -1 }, { unknown: 1 }, 5]) {
      t(`${name} ${JSON.stringify(options)}`, () => changed((path) => write(path, "6162", options)));
    }
    for (const mode of [0o600, "600", "0640", 0o100400]) {
      t(`${name} mode ${JSON.stringify(mode)}`, async () => { const path = fresh(); await write(path, "", { mode }); return modeOf(path); });
    }
    t(`${name} of a number`, () => changed((path) => write(path, 5)));
    t(`${name} of a view`, () => changed((path) => write(path, new DataView(new Uint8Array([65, 66, 67]).buffer, 1))));
    rejected(`${form} ${name} setuid`, '"mode"', () => write(fresh(), "", { mode: 0o4755 }));
    if (form === "sync") continue;
    t(`${name} aborted`, () => changed((path) => write(path, "x", { signal: AbortSignal.abort() })));
    t(`${name} with a signal`, () => changed((path) => write(path, "x", { signal: new AbortController().signal })));
    t(`${name} with no signal`, () => changed((path) => write(path, "x", { signal: 1 })));
    kith(`${form} ${name} copies its data`, '"ab"', async () => {
      const [path, data] = [fresh(), Buffer.from("ab")];
      const done = write(path, data, { signal: new AbortController().signal });
      data.fill(0);
      await done;
      return text(path);
    });
  }

  for (const options of [undefined, "hex", { encoding: "base64url" }, { encoding: null }, { encoding: "none" }, { flag: "w+" }, { flag: "a+" }]) {
    t(`readFile ${JSON.stringify(options)}`, () => changed((path) => readFile(path, options)));
  }
  t("readFile of a directory", () => readFile(root));
  t("readFile of a URL", () => readFile(new URL(`file://${file()}`), "utf8"));
  t("readFile with a null byte", () => readFile(`${file()}\0`));
  if (form !== "sync") {
    t("readFile aborted after the call", () => {
      const abort = new AbortController();
      const done = readFile(file(), { signal: abort.signal });
      abort.abort();
      return done;
    });
  }

  for (const mode of [undefined, 0, c.COPYFILE_EXCL, c.COPYFILE_FICLONE, c.COPYFILE_EXCL | c.COPYFILE_FICLONE, 8]) {
    t(`copyFile ${mode} over a file`, () => changed((path) => copyFile(file("new"), path, mode)));
    t(`copyFile ${mode} to a new file`, () => changed((path) => copyFile(file("new"), path, mode), fresh()));
  }
  rejected(`${form} copyFile FICLONE_FORCE`, "COPYFILE_FICLONE_FORCE", () => copyFile(file(), fresh(), c.COPYFILE_FICLONE_FORCE));
  for (const [name, target] of [["new", fresh], ["existing", file]]) {
    t(`copyFile keeps the mode, ${name}`, async () => { const to = target(); await copyFile(file("x", 0o600), to); return modeOf(to); });
  }
  t("copyFile to itself", () => changed((path) => copyFile(path, path)));
  t("copyFile to a link to itself", () => changed((path) => copyFile(path, `${root}/links/to-file`), `${root}/links/file`));
  t("copyFile of nothing", () => changed((path) => copyFile(fresh(), path)));

  for (const [name, call] of [["stat", stat], ["lstat", lstat]]) {
    t(`${name} bigint`, async () => {
      const s = await call(`${root}/links/to-file`, { bigint: true });
      return [s.size, s.mode, s.mtimeNs / 1_000_000n === s.mtimeMs, s.mtime instanceof Date, s.isFile(), s.isSymbolicLink()];
    });
    t(`${name} of nothing`, () => call(fresh(), { throwIfNoEntry: true }));
    t(`${name} of an empty path`, () => call(""));
  }

  for (const name of ["F_OK", "R_OK", "W_OK", "X_OK"]) {
    for (const mode of [0o400, 0o700]) t(`access ${name} ${mode.toString(8)}`, () => access(file("", mode), c[name]));
  }
  t("access 8", () => access(file(), 8));
  t("access of nothing", () => access(fresh(), c.R_OK));

  const sorted = (list) => list.map((entry) => JSON.stringify(entry)).sort();
  for (const options of [undefined, "hex", "buffer", { encoding: "latin1" }, { encoding: "none" }, { recursive: true }]) {
    t(`readdir ${JSON.stringify(options)}`, async () => sorted(await readdir(tree(), options)));
  }
  t("readdir types as bytes", async () => sorted((await readdir(tree(), { withFileTypes: true, encoding: "buffer" })).map((e) => [e.name, e.isFile()])));
  same(`${form} readdir recursive types`, async () => {
    const top = tree();
    const all = await readdir(top, { withFileTypes: true, recursive: true });
    return all.map((e) => `${(e.parentPath ?? e.path).slice(top.length)}/${e.name}~${e.isFile() ? "f" : "d"}`).sort().map((line) => line.replace("~", " "));
  });
  t("readdir recursive with links", async () => sorted(await readdir(`${root}/links`, { recursive: true })));
  t("a name that is not UTF-8", async () => {
    const dir = tree();
    await get("writeFile")(Buffer.from(`${dir}/a/b/\xff`, "latin1"), "");
    return sorted(await readdir(`${dir}/a/b`, "hex"));
  });

  for (const options of [undefined, 0o700, "750", { mode: 0o700 }, { mode: "700" }, { mode: 0o1700 }, { mode: 0o42700 }, { mode: "x" }]) {
    t(`mkdir ${JSON.stringify(options)}`, async () => { const path = fresh(); return [await mkdir(path, options), modeOf(path)]; });
  }
  t("mkdir recursive", async () => {
    const top = tree();
    const first = await mkdir(`${top}/a/c/d`, { recursive: true, mode: 0o700 });
    return [first.slice(top.length), ["a", "a/c", "a/c/d"].map((name) => modeOf(`${top}/${name}`)), await mkdir(`${top}/a`, { recursive: true })];
  });
  t("mkdir recursive over a file", () => mkdir(file(), { recursive: true }));
  t("mkdir recursive below a file", () => mkdir(`${file()}/a/b`, { recursive: true }));
  t("mkdir without its parent", () => mkdir(`${fresh()}/a`));

  const removed = (remove, path, options) => codeOf(() => remove(path, options)).then((code) => [code, fs.existsSync(path)]);
  for (const options of [undefined, { force: true }, { recursive: true }, { recursive: true, force: true, maxRetries: 2, retryDelay: 1 }]) {
    for (const make of [file, tree, fresh]) t(`rm ${make.name} ${JSON.stringify(options)}`, () => removed(rm, make(), options));
  }
  t("rm of an empty path", () => rm("", { recursive: true }));
  t("rmdir", () => removed(rmdir, tree()));
  for (const recursive of [true, false]) t(`rmdir recursive ${recursive}`, () => removed(rmdir, tree(), { recursive }));
  t("unlink", () => removed((path) => unlink(path), file()));
  t("rename of nothing", () => rename(`${root}/from`, `${root}/to`).catch((e) => [e.message, e.path, e.dest].map((s) => s.replaceAll(root, ""))));
}

same("statSync throwIfNoEntry", () => [fs.statSync(fresh(), { throwIfNoEntry: false }), fs.lstatSync(fresh(), { throwIfNoEntry: false })]);
same("statSync in map", () => [file(), file()].map(fs.statSync).map((s) => s.size));
same("fstatSync bigint", () => opened("r", (fd) => fs.fstatSync(fd, { bigint: true }).size));
same("an invalid option throws although there is a callback", () => fs.readFile(file(), "none", () => {}));
same("promisify(exists)", async () => [await promisify(fs.exists)(file()), await promisify(fs.exists)(fresh()), fs.existsSync(""), fs.existsSync(5)]);
same("constants", () => Object.keys(c).filter((name) => /^(S_I|COPYFILE_|._OK)/.test(name)).sort().map((name) => c[name]));
for (const make of [() => ["61", Buffer.from("b")], () => Readable.from(["61", "62"])]) {
  same("promises.writeFile of an iterable", () => changed((path) => fs.promises.writeFile(path, make(), "hex")));
}
same("promises.appendFile of a stream that fails", () => changed((path) => fs.promises.appendFile(path, (async function* () {
  yield "a";
  throw Object.assign(new Error(), { code: "BROKEN" });
})())));

// open
const flagsOf = (names) => names.split("|").reduce((all, name) => all | c[`O_${name}`], 0);
const tryBoth = (flags) => (path) => {
  const fd = fs.openSync(path, flags);
  return Promise.all([codeOf(() => fs.writeSync(fd, "ab")), codeOf(() => fs.readSync(fd, Buffer.alloc(1)))]).finally(() => fs.closeSync(fd));
};
for (const flags of ["r", "rs", "r+", "rs+", "w", "wx", "xw", "w+", "wx+", "a", "ax", "a+", "ax+", "as", "as+", "rw", undefined, null]) {
  same(`open ${flags}`, async () => [await changed(tryBoth(flags)), await changed(tryBoth(flags), fresh())]);
}
for (const names of ["RDONLY", "WRONLY", "RDWR|TRUNC", "WRONLY|CREAT", "WRONLY|CREAT|EXCL", "RDWR|APPEND|SYNC", "WRONLY|DSYNC|NONBLOCK|NOCTTY", "DIRECTORY",
  "NOFOLLOW", "WRONLY|NOFOLLOW|TRUNC|CREAT"]) {
  same(`open ${names}`, async () => [await changed(tryBoth(flagsOf(names))), await changed(tryBoth(flagsOf(names)), fresh())]);
}
for (const link of ["to-file", "to-nothing"]) {
  same(`open ${link} NOFOLLOW`, () => changed(tryBoth(flagsOf("WRONLY|CREAT|TRUNC|NOFOLLOW")), `${root}/links/${link}`));
  same(`open ${link} wx`, () => changed(tryBoth("wx"), `${root}/links/${link}`));
}
rejected("open with an unknown bit", '"flags"', () => fs.openSync(file(), 0o10000000));
same("open with a mode", async () => { const path = fresh(); fs.close(await promisify(fs.open)(path, "w", "600")); return modeOf(path); });
same("fsync of a directory", () => { const fd = fs.openSync(root, flagsOf("DIRECTORY")); fs.fsyncSync(fd); fs.closeSync(fd); });

// read and write
for (const args of [[], [1], [1, 2], [1, null], [1, 2, 5], [0, 4, null], [0, 4, -1], [{}], [null], [{ offset: 1 }], [{ length: 1 }],
  [{ offset: 1, length: 2, position: 7 }], [5], [1, 4], [-1], [0, -1]]) {
  const name = JSON.stringify(args);
  same(`writeSync ${name}`, () => opened("r+", (fd) => fs.writeSync(fd, Buffer.from("abcd"), ...args)));
  same(`write ${name}`, () => opened("r+", (fd) => promisify(fs.write)(fd, Buffer.from("abcd"), ...args)));
}
for (const args of [[], [3], [null, "hex"], [2, "base64"], ["utf8"]]) {
  same(`writeSync text ${JSON.stringify(args)}`, () => opened("r+", (fd) => fs.writeSync(fd, "6162", ...args)));
}
rejected("writeSync with an encoding as the position", '"position"', () => fs.writeSync(fs.openSync(file(), "w"), "6162", "hex"));
same("writeSync at a position, appending", () => opened("a", (fd) => fs.writeSync(fd, "ab", 0)));
same("writeSync at a position of a pipe", () => fs.writeSync(1, "x", 0));
for (const args of [[], [1, 2, null], [1, 2, 5], [1, 2, 5n], [0, 4, -1], [0, 4, 8], [0, 4, 20], [{}], [{ offset: 1 }], [{ length: 2, position: 3 }], [1, 4, 0], [5, 1, 0]]) {
  const name = JSON.stringify(args, (_, v) => (typeof v === "bigint" ? `${v}n` : v));
  same(`readSync ${name}`, () => opened("r", async (fd) => {
    const buffer = Buffer.from("....");
    return [await codeOf(() => fs.readSync(fd, buffer, ...args)), String(buffer), fs.readFileSync(fd, "utf8")];
  }));
}
same("readSync into 16-bit elements", () => opened("r", (fd) => fs.readSync(fd, new Uint16Array(2))));
for (const args of [() => [], () => [{ position: 8 }], () => [{ buffer: Buffer.alloc(3), offset: 1 }], () => [Buffer.alloc(3), { length: 2 }], () => [Buffer.alloc(3), 1, 1, 4]]) {
  same(`read ${args}`, () => opened("r", async (fd) => {
    const { bytesRead, buffer } = await promisify(fs.read)(fd, ...args());
    return [bytesRead, buffer.length, buffer.toString("latin1", 0, 3)];
  }));
}

// streams
async function follow(stream, use) {
  const events = [];
  for (const name of ["open", "ready", "finish", "end", "close"]) stream.on(name, () => events.push(name));
  const result = await use(stream);
  await finished(stream).catch((e) => events.push(e.code));
  return [result, events];
}
const written = (stream) => new Promise((resolve) => {
  stream.on("error", () => resolve()).write("61");
  stream.end("62", () => resolve(stream.bytesWritten));
});
const collected = (stream) => new Promise((resolve) => {
  const chunks = [];
  stream.on("data", (chunk) => chunks.push(chunk)).on("error", () => resolve()).on("end", () => resolve([chunks, stream.bytesRead]));
});

for (const options of [undefined, "hex", { encoding: "hex" }, { encoding: "none" }, { flags: "a" }, { flags: "wx" }, { flags: "r" }, { flags: "r+", start: 5 }, { start: 2 },
  { start: -1 }, { emitClose: false }, { flush: true }, { highWaterMark: 1 }]) {
  same(`createWriteStream ${JSON.stringify(options)}`, () => changed((path) => follow(fs.createWriteStream(path, options), written)));
}
for (const mode of [0o600, "600"]) {
  same(`createWriteStream mode ${mode}`, async () => { const path = fresh(); await written(fs.createWriteStream(path, { mode })); return modeOf(path); });
}
for (const options of [undefined, "hex", { encoding: "utf8", start: 2 }, { encoding: "utf8", end: 2 }, { encoding: "utf8", start: 2, end: 2 }, { start: 3, end: 2 },
  { start: 20 }, { end: Infinity }, { start: "1" }, { encoding: "utf8", highWaterMark: 4 }, { flags: "w+" }, { emitClose: false }]) {
  same(`createReadStream ${JSON.stringify(options)}`, () => changed((path) => follow(fs.createReadStream(path, options), collected)));
}
same("createReadStream mode", async () => { const path = fresh(); await collected(fs.createReadStream(path, { flags: "a+", mode: 0o600 })); return modeOf(path); });
same("createReadStream of nothing", () => follow(fs.createReadStream(fresh()), collected));
same("createReadStream of a directory", () => follow(fs.createReadStream(root), collected));

for (const [name, use] of [["createWriteStream", written], ["createReadStream", collected]]) {
  for (const autoClose of [true, false]) {
    same(`${name} fd, autoClose ${autoClose}`, () => changed(async (path) => {
      const fd = fs.openSync(path, "r+");
      fs.readSync(fd, Buffer.alloc(7));
      return [await follow(fs[name](null, { fd, autoClose }), use), await codeOf(() => fs.closeSync(fd))];
    }));
  }
  same(`${name} signal`, () => {
    const abort = new AbortController();
    return finished(fs[name](file(), { signal: abort.signal }).on("ready", () => abort.abort()));
  });
  same(`${name} fs`, async () => {
    const calls = new Set();
    const counted = (call) => [call, (...args) => (calls.add(call), fs[call](...args))];
    await follow(fs[name](file(), { fs: Object.fromEntries(["open", "read", "write", "close"].map(counted)) }), use);
    return [...calls];
  });
  same(`${name} reports a failed close`, () => {
    const close = (fd, done) => fs.close(fd, () => done(Object.assign(new Error(), { code: "EIO" })));
    const stream = fs[name](file(), { fs: { ...fs, close } });
    use(stream);
    return new Promise((resolve) => stream.on("error", (e) => resolve(e.code)).on("close", resolve));
  });
}
same("createWriteStream with short writes", () => changed((path) => {
  const write = (fd, data, offset, length, position, done) => fs.write(fd, data, offset, 1, position, done);
  return written(fs.createWriteStream(path, { flags: "r+", start: 1, fs: { open: fs.open, close: fs.close, write } }));
}));
same("createWriteStream reports a failed flush", () => {
  const stream = fs.createWriteStream(file(), { flush: true, fs: { ...fs, fsync: (fd, done) => done(Object.assign(new Error(), { code: "EIO" })) } });
  return finished(stream.end("x"));
});
same("close of a write stream", () => changed((path) => new Promise((resolve) => {
  const stream = fs.createWriteStream(path);
  stream.write("ab");
  stream.close(resolve);
})));
fails("createWriteStream with a handle", '"fd"', () => fs.createWriteStream(null, { fd: {} }));
same("process.stdout.write with an encoding", () => process.stdout.write("6f6b20", "hex"));
