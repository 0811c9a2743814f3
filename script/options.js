// Implements the options signal and header of calls, and the properties of these names that a handler reads. A VM loads this
// file when a script first uses one, so that it takes none of the heap before.
(function (host, native) {
  "use strict";

  const { mistake, noteSendReason, optionsOf } = native;
  const optionsByCall = new Map(); // of the calls in progress, by their numbers; see options.go
  const callsBySignal = new Map(); // a listener for each call would take quadratic time

  // begin applies options to the call with a number, and returns its timeout.
  function begin(call, operation, options, keys, isSend) {
    const { timeout, signal, header } = optionsOf(operation, options, keys);
    if (signal?.aborted) throw reasonOf({ signal, isSend });
    host.beginOptions(call, operation, header === undefined ? undefined : encodeHeader(operation, header));
    optionsByCall.set(call, { signal, isSend });
    if (signal == null) return timeout;
    if (!callsBySignal.has(signal)) {
      callsBySignal.set(signal, new Set());
      signal.addEventListener("abort", cancelCalls);
    }
    callsBySignal.get(signal).add(call);
    return timeout;
  }

  // headerNow returns what options mean for a message that is sent at once: a header as JSON, or undefined. It returns null
  // if begin must fail the call.
  function headerNow(options) {
    for (const name in options) {
      if (name !== "timeout" && name !== "signal" && name !== "header") return null;
    }
    const { timeout = 0, signal, header } = options;
    if (Array.isArray(options) || typeof timeout !== "number" || !(timeout >= 0)) return null;
    if (signal != null && (typeof signal.throwIfAborted !== "function" || signal.aborted)) return null;
    try {
      return header === undefined ? undefined : encodeHeader("send", header);
    } catch {
      return null; // the call rejects instead of throwing
    }
  }

  function reasonOf({ signal, isSend }) {
    if (isSend) noteSendReason(signal.reason);
    return signal.reason;
  }

  // The latest call is cancelled first. Otherwise its message could take the turn of an earlier one, and follow a gap.
  function cancelCalls({ target }) {
    for (const call of [...callsBySignal.get(target)].reverse()) host.endOptions(call);
  }

  // end forgets the options of a call, if it has any. It returns { reason } if the reason of its signal replaces its error.
  function end(call, error) {
    const options = optionsByCall.get(call);
    if (!optionsByCall.delete(call)) return undefined;
    host.endOptions(call);
    const { signal } = options;
    const calls = callsBySignal.get(signal);
    if (calls?.delete(call) && calls.size === 0) {
      callsBySignal.delete(signal);
      signal.removeEventListener("abort", cancelCalls);
    }
    if (error === undefined || !signal?.aborted) return undefined;
    if (error.unconfirmed !== undefined) return undefined; // a loss is reported only once
    return { reason: reasonOf(options) };
  }

  // Go checks the entries. Errors show none, because they may be tokens.
  function encodeHeader(operation, header) {
    // A Map, or the Headers of fetch, would pass for an empty object.
    const entries = Object.prototype.toString.call(header) === "[object Object]" ? Object.entries(header) : undefined;
    if (!entries?.every(([, value]) => typeof value === "string")) {
      throw mistake(`${operation}: header: want a plain object with strings, such as { tenant: "t1" }`);
    }
    return JSON.stringify(Object.fromEntries(entries));
  }

  const noHeader = Object.freeze({});

  // headerOf parses the result of headerLines in reply.go.
  function headerOf(reply) {
    if (typeof reply._header === "string") {
      const lines = reply._header.split("\n").slice(0, -1).sort();
      reply._header = Object.fromEntries(lines.map((line) => [line.slice(0, line.indexOf(" ")), line.slice(line.indexOf(" ") + 1)]));
    }
    return reply._header ?? noHeader;
  }

  const controllers = new WeakMap(); // of the replies whose signals were read
  const watched = new Map(); // the same by the ids of their calls, until callEnded

  function signalOf(reply) {
    if (!controllers.has(reply)) controllers.set(reply, new AbortController());
    const controller = controllers.get(reply);
    if (!reply.replied && host.watchCall(reply._id)) watched.set(reply._id, controller);
    else controller.abort();
    return controller.signal;
  }

  function callEnded(id, isAbandoned) {
    if (isAbandoned) watched.get(id)?.abort();
    watched.delete(id);
  }

  return { begin, end, headerNow, headerOf, signalOf, callEnded };
});
