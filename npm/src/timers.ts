// The timers of this package. Test runners replace the global ones, those of node:timers and process.nextTick with fakes,
// which only the test advances. The node runs in real time, so these are the functions from before that.
import timers from "node:timers";
import promises from "node:timers/promises";
import { runInThisContext } from "node:vm";

// Jest can install its fakes before this file is loaded, but only in its sandbox.
const real: typeof globalThis = runInThisContext("globalThis");

export const { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } = timers;
export const { setImmediate: nextTurn, setTimeout: sleep } = promises;
export const { nextTick } = real.process;
export const { performance, queueMicrotask } = real;
