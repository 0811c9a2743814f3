// The module fs. Standard output and standard error are always available, other files only in the
// directories that the operator allows. Each function exists in three forms, as in Node.js; the host does
// the same for all of them.
const { Buffer } = core.part("buffer");
const {
  read, ifObject, labelOf, wrongType, wrongValue, unavailable, hint, required, callback, integer, encoding, signal, view, bytes, encode, promisedAs,
} = core.part("options");

// The values are those of Linux on every system; the host translates them.
const constants = {
  F_OK: 0, R_OK: 4, W_OK: 2, X_OK: 1, COPYFILE_EXCL: 1, COPYFILE_FICLONE: 2, COPYFILE_FICLONE_FORCE: 4,
  O_RDONLY: 0, O_WRONLY: 1, O_RDWR: 2, O_CREAT: 0o100, O_EXCL: 0o200, O_NOCTTY: 0o400, O_TRUNC: 0o1000, O_APPEND: 0o2000, O_NONBLOCK: 0o4000,
  O_DSYNC: 0o10000, O_DIRECT: 0o40000, O_DIRECTORY: 0o200000, O_NOFOLLOW: 0o400000, O_NOATIME: 0o1000000, O_SYNC: 0o4010000,
  S_IFMT: 0o170000, S_IFIFO: 0o10000, S_IFCHR: 0o20000, S_IFDIR: 0o40000, S_IFBLK: 0o60000, S_IFREG: 0o100000, S_IFLNK: 0o120000, S_IFSOCK: 0o140000,
  S_IRWXU: 0o700, S_IRUSR: 0o400, S_IWUSR: 0o200, S_IXUSR: 0o100, S_IRWXG: 0o70, S_IRGRP: 0o40, S_IWGRP: 0o20, S_IXGRP: 0o10,
  S_IRWXO: 0o7, S_IROTH: 0o4, S_IWOTH: 0o2, S_IXOTH: 0o1,
};
const { O_RDONLY, O_WRONLY, O_RDWR, O_CREAT, O_EXCL, O_TRUNC, O_APPEND, O_SYNC } = constants;
const knownFlags = Object.keys(constants).filter((name) => name.startsWith("O_")).reduce((all, name) => all | constants[name], 0);

// path returns a string, or bytes for a name that need not be UTF-8.
const path = required((value, label) => {
  if (value instanceof Uint8Array) value = Buffer.from(value);
  else if (typeof value !== "string" && value instanceof URL) value = core.part("url").fileURLToPath(value);
  else if (typeof value !== "string") throw wrongType(label, "a string, Buffer or URL", value);
  if (value.includes("\0")) throw wrongValue(label, "free of null bytes", value);
  return value;
});
const descriptor = integer(0, 2 ** 31 - 1);
const file = required((value, label) => (typeof value === "number" ? descriptor : path)(value, label));

function flags(value, label) {
  if (typeof value === "number") {
    if (descriptor(value, label) & ~knownFlags) throw unavailable(`${label} with the bits 0o${(value & ~knownFlags).toString(8)}`);
    return value;
  }
  if (!/^(r|rs|sr|w|wx|xw|a|ax|xa|as|sa)\+?$/.test(value)) throw wrongValue(label, 'a number or a string such as "r", "w" or "ax+"', value);
  const letters = { r: 0, w: O_CREAT | O_TRUNC, a: O_CREAT | O_APPEND, x: O_EXCL, s: O_SYNC, "+": 0 };
  const access = value.includes("+") ? O_RDWR : value.includes("r") ? O_RDONLY : O_WRONLY;
  return [...value].reduce((all, letter) => all | letters[letter], access);
}

function mode(value, label) {
  if (typeof value !== "string") return integer(0, 2 ** 32 - 1)(value, label);
  if (!/^[0-7]+$/.test(value)) throw wrongValue(label, "an integer or an octal string", value);
  return mode(parseInt(value, 8), label);
}

function fileMode(value, label) {
  if (mode(value, label) & 0o7000) throw unavailable(`${label} with the setuid, setgid or sticky bit`);
  return mode(value, label);
}

// position returns undefined for the current position.
function position(value, label) {
  if (value === undefined || value === null || value === -1 || value === -1n) return undefined;
  return integer(0)(typeof value === "bigint" ? Number(value) : value, label);
}

// A string instead of the options is an encoding.
const withEncoding = (options) => (typeof options === "string" ? { encoding: options } : options);

// span returns the part of a buffer, and the position in the file, for fs.read and fs.write. They can
// also be in an object. Logs call this for each line, and `read` would make a write up to four times as slow.
function span(operation, buffer, offset, length, at) {
  if (typeof offset === "object" && offset !== null) ({ offset, length, position: at } = offset);
  let part = view(buffer, labelOf(operation, "buffer"));
  if ((offset ?? 0) !== 0) part = part.subarray(integer(0, part.length)(offset, labelOf(operation, "offset")));
  if ((length ?? part.length) !== part.length) part = part.subarray(0, integer(0, part.length)(length, labelOf(operation, "length")));
  return [part, position(at, labelOf(operation, "position"))];
}

const use = (operation, fd, ...args) => host.file(operation, "", fd, ...args);
const isOutput = (fd) => fd === 1 || fd === 2;

class Entry {
  #type;
  constructor(mode) { this.#type = mode & constants.S_IFMT; }
  isFile() { return this.#type === constants.S_IFREG; }
  isDirectory() { return this.#type === constants.S_IFDIR; }
  isSymbolicLink() { return this.#type === constants.S_IFLNK; }
  isFIFO() { return this.#type === constants.S_IFIFO; }
  isSocket() { return this.#type === constants.S_IFSOCK; }
  isBlockDevice() { return this.#type === constants.S_IFBLK; }
  isCharacterDevice() { return this.#type === constants.S_IFCHR; }
}

class Dirent extends Entry {
  constructor(name, mode, parentPath) {
    super(mode);
    Object.assign(this, { name, parentPath });
  }
}

class Stats extends Entry {
  constructor({ mode, size, seconds, nanoseconds }, bigint) {
    super(mode);
    const ms = seconds * 1e3 + nanoseconds / 1e6;
    const ns = BigInt(seconds) * 1_000_000_000n + BigInt(nanoseconds);
    Object.assign(this, bigint ? { mode: BigInt(mode), size: BigInt(size) } : { mode, size });
    for (const time of ["mtime", "atime", "ctime", "birthtime"]) {
      this[`${time}Ms`] = bigint ? ns / 1_000_000n : ms;
      if (bigint) this[`${time}Ns`] = ns;
      this[time] = new Date(ms);
    }
  }
}

function stat(operation, at, { bigint, throwIfNoEntry }) {
  try {
    return new Stats(host.file(operation, at), bigint);
  } catch (e) {
    if (throwIfNoEntry === false && (e.code === "ENOENT" || e.code === "ENOTDIR")) return undefined;
    throw e;
  }
}

// find returns the Stats of a path, or undefined if they cannot be read.
function find(at) {
  try {
    return stat("stat", path(at, ""), {});
  } catch {
    return undefined;
  }
}

const open = (at, flags, mode = 0o666) => host.file("open", at, flags, mode);

// withFile opens a file, or uses the number of an open one.
function withFile(file, flags, mode, work) {
  if (typeof file === "number") return work(file);
  const fd = open(file, flags, mode);
  try {
    return work(fd);
  } finally {
    use("close", fd);
  }
}

// write writes all data or throws.
function write(fd, data, at) {
  if (isOutput(fd) && at === undefined) host.print(fd, data, true);
  else use("write", fd, data, at);
  return data.length;
}

// noMode rejects a mode in the place of the options of a new file.
function noMode(operation, options) {
  if (typeof options === "number") throw wrongType(labelOf(operation, "options"), "an encoding or an object", options);
  return withEncoding(options);
}

const writeOptions = (operation, options) => read(operation, noMode(operation, options), { encoding, flag: flags, mode: fileMode, flush: Boolean, signal });

const writeFile = (operation, usual) => (at, data, options) => {
  const to = file(at, labelOf(operation, "path"));
  const { encoding, flag = usual, mode, flush, signal } = writeOptions(operation, options);
  const given = bytes(data, labelOf(operation, "data"), encoding);
  const all = signal ? given.slice() : given;
  const work = () => withFile(to, flag, mode, (fd) => {
    write(fd, all);
    if (flush) use("fsync", fd);
  });
  return Object.assign(work, { signal });
};

// writeChunks is fs.promises.writeFile for a stream or another iterable.
async function writeChunks(operation, usual, at, chunks, options) {
  const to = file(at, labelOf(operation, "path"));
  const { encoding, flag = usual, mode, flush, signal } = writeOptions(operation, options);
  checkAborted(signal);
  const fd = typeof to === "number" ? to : open(to, flag, mode);
  try {
    for await (const chunk of chunks) {
      checkAborted(signal);
      write(fd, bytes(chunk, labelOf(operation, "data"), encoding));
    }
    if (flush) use("fsync", fd);
  } finally {
    if (fd !== to) use("close", fd);
  }
}

function checkAborted(signal) {
  if (signal?.aborted) throw Object.assign(new Error("The operation was aborted", { cause: signal.reason }), { name: "AbortError", code: "ABORT_ERR" });
}

function join(parent, name) {
  if (parent === "") return name;
  if (typeof parent === "string" && typeof name === "string") return core.part("path").join(parent, name);
  return Buffer.concat([parent, "/", name].map((part) => Buffer.from(part)));
}

function readdir(top, { encoding = "utf8", withFileTypes, recursive }) {
  const encoded = (name) => (encoding === "utf8" ? String(name) : encode(Buffer.from(name), encoding));
  const found = [];
  const directories = [[top, ""]];
  for (const [directory, relative] of directories) {
    for (const { name: text, raw, mode } of host.file("scandir", directory)) {
      const name = raw === undefined ? text : Buffer.from(raw, "base64");
      const entry = new Dirent(encoded(name), mode, String(directory));
      found.push(withFileTypes ? entry : encoded(join(relative, name)));
      if (!recursive) continue;
      // Node.js follows symbolic links only if it returns names.
      const target = entry.isSymbolicLink() && !withFileTypes ? find(join(directory, name)) : entry;
      if (target?.isDirectory()) directories.push([join(directory, name), join(relative, name)]);
    }
  }
  return found;
}

function rm(at, { recursive, force }) {
  const found = stat("lstat", at, { throwIfNoEntry: !force });
  if (found?.isDirectory() && !recursive) throw core.fail(Error, "ERR_FS_EISDIR", `Path is a directory: rm returned EISDIR (is a directory) ${at}`);
  if (found) host.file("rm", at);
}

// A removal is attempted once. Its failure is reported, so retries are only a hint.
const removal = { recursive: Boolean, maxRetries: hint, retryDelay: hint };

const statOf = (operation) => (at, options) => {
  const found = path(at, labelOf(`fs.${operation}`, "path"));
  const how = read(`fs.${operation}`, ifObject(options), { bigint: Boolean, throwIfNoEntry: Boolean });
  return () => stat(operation, found, how);
};

// Each function checks its arguments and returns the work. So an invalid call changes no file, and
// throws even if it has a callback. If the work has the property signal, that can prevent it.
const functions = {
  open(at, how, permissions) {
    const a = read("fs.open", { path: at, flags: how, mode: permissions }, { path, flags, mode: fileMode });
    return () => open(a.path, a.flags ?? O_RDONLY, a.mode);
  },
  close(number) {
    descriptor(number, 'fs.close: "fd"');
    return () => void use("close", number);
  },
  fsync(number) {
    descriptor(number, 'fs.fsync: "fd"');
    return () => void use("fsync", number);
  },
  fstat(number, options) {
    descriptor(number, 'fs.fstat: "fd"');
    const { bigint } = read("fs.fstat", options, { bigint: Boolean });
    return () => new Stats(number > 2 ? use("fstat", number) : { mode: 0o620, size: 0, seconds: Math.floor(Date.now() / 1e3), nanoseconds: 0 }, bigint);
  },
  // write(fd, text, position, encoding), write(fd, buffer, offset, length, position) or write(fd, buffer, options)
  write(number, data, ...rest) {
    descriptor(number, 'fs.write: "fd"');
    if (typeof data !== "string") {
      const [part, at] = span("fs.write", data, ...rest);
      return () => write(number, part, at);
    }
    // An encoding in the place of the position is a common mistake, which Node.js ignores.
    if (rest[0] === "utf8" || rest[0] === "utf-8") rest[0] = undefined;
    const at = position(rest[0], 'fs.write: "position"');
    const text = bytes(data, "", rest[1] ? encoding(rest[1], 'fs.write: "encoding"') : undefined);
    return () => write(number, text, at);
  },
  read(number, buffer, ...rest) {
    descriptor(number, 'fs.read: "fd"');
    const [part, at] = span("fs.read", buffer, ...rest);
    return () => {
      const data = use("read", number, part.length, at);
      part.set(data);
      return data.length;
    };
  },
  readFile(at, options) {
    const from = file(at, labelOf("fs.readFile", "path"));
    const how = read("fs.readFile", withEncoding(options), { encoding, flag: flags, signal });
    const work = () => withFile(from, how.flag ?? O_RDONLY, undefined, (fd) => encode(use("read", fd), how.encoding));
    return Object.assign(work, { signal: how.signal });
  },
  writeFile: writeFile("fs.writeFile", flags("w")),
  appendFile: writeFile("fs.appendFile", flags("a")),
  copyFile(src, dest, how) {
    const a = read("fs.copyFile", { src, dest, mode: how }, { src: path, dest: path, mode: integer(0, 7) });
    if (a.mode & constants.COPYFILE_FICLONE_FORCE) throw unavailable(`${labelOf("fs.copyFile", "mode")} with COPYFILE_FICLONE_FORCE`, "use COPYFILE_FICLONE");
    return () => void host.file("copyfile", a.src, a.dest, Boolean(a.mode & constants.COPYFILE_EXCL));
  },
  stat: statOf("stat"),
  lstat: statOf("lstat"),
  access(at, how) {
    const a = read("fs.access", { path: at, mode: how }, { path, mode: integer(0, 7) });
    return () => void host.file("access", a.path, a.mode ?? constants.F_OK);
  },
  readdir(at, options) {
    const top = path(at, labelOf("fs.readdir", "path"));
    const how = read("fs.readdir", withEncoding(options), { encoding, withFileTypes: Boolean, recursive: Boolean });
    return () => readdir(top, how);
  },
  mkdir(at, options) {
    const to = path(at, labelOf("fs.mkdir", "path"));
    const how = read("fs.mkdir", typeof options === "object" ? options : { mode: options }, { recursive: Boolean, mode });
    return () => host.file("mkdir", to, how.mode ?? 0o777, how.recursive) ?? undefined;
  },
  rmdir(at, options) {
    const to = path(at, labelOf("fs.rmdir", "path"));
    if (options?.recursive !== undefined) throw wrongValue(labelOf("fs.rmdir", "recursive"), "absent; use fs.rm", options.recursive);
    read("fs.rmdir", options, {});
    return () => void host.file("rmdir", to);
  },
  unlink(at) {
    const to = path(at, labelOf("fs.unlink", "path"));
    return () => void host.file("unlink", to);
  },
  rm(at, options) {
    const to = path(at, labelOf("fs.rm", "path"));
    const how = read("fs.rm", options, { ...removal, force: Boolean });
    return () => rm(to, how);
  },
  rename(oldPath, newPath) {
    const a = read("fs.rename", { oldPath, newPath }, { oldPath: path, newPath: path });
    return () => void host.file("rename", a.oldPath, a.newPath);
  },
};

// start calls done with an error or null, and the result. Work that has a signal begins in a later
// turn, so that an abort directly after the call prevents it.
function start(work, done) {
  const run = () => {
    let result;
    try {
      checkAborted(work.signal);
      result = work();
    } catch (e) {
      return done(e);
    }
    done(null, result);
  };
  if (work.signal) core.timers.setImmediate(run);
  else run();
}

// withCallback returns the form of a function whose last argument is a callback, which deliver calls.
const withCallback = (name, deliver) => (...args) => {
  const done = callback(args.pop(), labelOf(`fs.${name}`, "callback"));
  const data = name === "read" || name === "write" ? [args[1]] : [];
  start(functions[name](...args), (err, result) => (err ? deliver(done, err) : deliver(done, null, result, ...data)));
};

const fs = { constants, promises: { constants }, Stats, Dirent, existsSync: (at) => find(at) !== undefined };
for (const name of ["F_OK", "R_OK", "W_OK", "X_OK"]) fs[name] = constants[name];
for (const name in functions) {
  fs[`${name}Sync`] = (...args) => functions[name](...args)();
  fs[name] = withCallback(name, core.timers.setImmediate);
  if (["open", "close", "fsync", "fstat", "write", "read"].includes(name)) continue;
  fs.promises[name] = (...args) => new Promise((resolve, reject) => start(functions[name](...args), (err, result) => (err ? reject(err) : resolve(result))));
}

for (const [name, usual] of [["writeFile", "w"], ["appendFile", "a"]]) {
  const whole = fs.promises[name];
  fs.promises[name] = (at, data, options) => {
    const iterable = typeof data === "object" && !ArrayBuffer.isView(data) && (data?.[Symbol.asyncIterator] ?? data?.[Symbol.iterator]);
    return iterable ? writeChunks(`fs.${name}`, flags(usual), at, data, options) : whole(at, data, options);
  };
}

const { read: readInto, close } = fs;
// Only with a callback, the buffer is optional or one of the options.
fs.read = (number, ...args) => {
  if (args.length > 2 || ArrayBuffer.isView(args[0])) return readInto(number, ...args);
  const options = args.length === 2 ? args[0] : undefined;
  readInto(number, options?.buffer ?? Buffer.alloc(16384), options, args.at(-1));
};
fs.close = (number, done = (err) => { if (err) throw err; }) => close(number, done);
fs.exists = (at, done) => void core.timers.setImmediate(callback(done, labelOf("fs.exists", "callback")), fs.existsSync(at));
Object.defineProperty(fs.exists, Symbol.for("nodejs.util.promisify.custom"), { value: async (at) => fs.existsSync(at) });
promisedAs(fs.read, "bytesRead", "buffer");
promisedAs(fs.write, "bytesWritten", "buffer");

// Streams use these functions unless the option fs replaces them. Their callbacks do not wait for
// another turn, so a log has all its lines even if the script exits directly after writing them.
const direct = { open: fs.open };
for (const name of ["read", "write", "fsync", "close"]) direct[name] = withCallback(name, (done, ...results) => done(...results));

// streamOptions reads the options that both kinds of streams have, and those in more.
function streamOptions(operation, at, options, usual, more) {
  const how = read(operation, noMode(operation, options), {
    flags: (value, label) => (flags(value, label), value), mode: fileMode, encoding, fd: descriptor, start: integer(0), fs: Object,
    autoClose: Boolean, emitClose: Boolean, highWaterMark: integer(0), signal, objectMode: Boolean, ...more,
  });
  if (how.fd === undefined) how.path = path(at, labelOf(operation, "path"));
  return { flags: usual, mode: 0o666, fs: direct, autoClose: true, ...how };
}

// fileStream returns a stream that opens and closes its file, and has the given methods.
function fileStream(Stream, how, methods) {
  const { emitClose, highWaterMark, objectMode, signal, autoClose: autoDestroy } = how;
  const stream = new Stream({
    emitClose, highWaterMark, objectMode, signal, autoDestroy, ...methods,
    construct(done) {
      if (how.fd !== undefined) return done();
      how.fs.open(how.path, how.flags, how.mode, (err, opened) => {
        if (err) return done(err);
        this.fd = opened;
        done();
        this.emit("open", opened);
        this.emit("ready");
      });
    },
    destroy(err, done) {
      const { fd } = this;
      if (fd === null || fd <= 2) return done(err);
      this.fd = null;
      const close = (failed) => how.fs.close(fd, (last) => done(err ?? failed ?? last));
      if (how.flush && !this.writableFinished) how.fs.fsync(fd, close);
      else close();
    },
  });
  return Object.assign(stream, {
    fd: how.fd ?? null, path: how.path,
    close(done) {
      if (done) core.part("stream").finished(this, done);
      if (!this.writable) this.destroy();
      else this.end(autoDestroy ? undefined : () => this.destroy());
    },
  });
}

fs.createReadStream = (at, options) => {
  const end = (value, label) => (value === Infinity ? value : integer(options.start ?? 0)(value, label));
  const how = { highWaterMark: 64 * 1024, ...streamOptions("fs.createReadStream", at, options, "r", { end }) };
  const size = (how.end ?? Infinity) - (how.start ?? 0) + 1;
  const stream = fileStream(core.part("stream").Readable, how, {
    encoding: how.encoding === "buffer" ? undefined : how.encoding,
    read(n) {
      const buffer = Buffer.alloc(Math.min(Math.max(n, 1), size - this.bytesRead));
      if (buffer.length === 0) return void this.push(null);
      how.fs.read(this.fd, buffer, 0, buffer.length, how.start === undefined ? null : how.start + this.bytesRead, (err, got) => {
        if (err) return void this.destroy(err);
        this.bytesRead += got;
        this.push(got === 0 ? null : got === buffer.length ? buffer : Buffer.from(buffer.subarray(0, got)));
      });
    },
  });
  return Object.assign(stream, { bytesRead: 0 });
};

fs.createWriteStream = (at, options) => {
  const how = streamOptions("fs.createWriteStream", at, options, "w", { flush: Boolean, defaultEncoding: encoding });
  const stream = fileStream(core.part("stream").Writable, how, {
    defaultEncoding: how.encoding ?? how.defaultEncoding,
    write(chunk, encoding, done) {
      const data = Buffer.isBuffer(chunk) ? chunk : Buffer.from(bytes(chunk, labelOf("fs.createWriteStream", "chunk"), encoding));
      how.fs.write(this.fd, data, 0, data.length, how.start === undefined ? null : how.start + this.bytesWritten, (err, written) => {
        if (err) return done(err);
        this.bytesWritten += written;
        if (written < data.length) this._write(data.subarray(written), "buffer", done);
        else done();
      });
    },
    final(done) {
      if (how.flush) how.fs.fsync(this.fd, (err) => done(err));
      else done();
    },
  });
  return Object.assign(stream, { bytesWritten: 0 });
};

module.exports = fs;
