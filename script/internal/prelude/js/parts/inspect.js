// util.inspect of Node.js, with the information that only the engine has.
const lib = require("node-inspect-extracted");

core.promise = (p, pending, rejected) => {
  const [state, result] = host.promise?.(p) ?? [0];
  return [state === 0 ? pending : state === 2 ? rejected : undefined, result];
};

// core.stack returns the stack of an error for people: translated to the source files, and with the
// current name and message unless the script has written the stack.
core.stack = (err, stack) => {
  const start = stack.search(/^ +at /m);
  const title = start < 0 ? stack : stack.slice(0, start).trimEnd();
  const current = title.endsWith(err.message) ? Error.prototype.toString.call(err) : title;
  if (start < 0) return current;
  const frames = (host.stack?.(stack.slice(start)) ?? stack.slice(start)).trimEnd().split("\n").filter((frame) => !frame.includes("(kith:"));
  return frames.length === 0 ? `[${current}]` : [current, ...frames].join("\n");
};

const shown = {};
function colours(stream) {
  return (shown[stream] ??= Boolean(host.tty(stream)) && !process.env.NO_COLOR && process.env.TERM !== "dumb");
}

// line formats the arguments of console.log. It never throws, even if a getter does.
function line(stream, args) {
  const options = { colors: colours(stream) };
  try {
    return lib.formatWithOptions(options, ...args);
  } catch {
    return args.map((value) => safely(() => (typeof value === "string" ? value : lib.inspect(value, options)))).join(" ");
  }
}

function safely(show) {
  try {
    return show();
  } catch {
    return "[cannot be shown]";
  }
}

// describe formats an uncaught exception. It never throws.
function describe(reason) {
  return safely(() => (reason instanceof Error ? lib.inspect(reason) : `Uncaught ${lib.inspect(reason)}`));
}

/** @param {object} value Returns its property descriptors, without one for each element of a typed array. */
core.descriptors = (value) => {
  if (!ArrayBuffer.isView(value)) return Object.getOwnPropertyDescriptors(value);
  const names = Object.getOwnPropertyNames(value).slice(value.length);
  return Object.fromEntries(names.map((name) => [name, Object.getOwnPropertyDescriptor(value, name)]));
};

module.exports = { ...lib, line, colours, describe };
