// Lets the minute in which a program waits for its node pass at once. It must be loaded before the package.
const timers = require("node:timers");

const { setTimeout } = timers;
timers.setTimeout = (callback, delay, ...rest) => setTimeout(callback, callback.name === "giveUp" ? 0 : delay, ...rest);
