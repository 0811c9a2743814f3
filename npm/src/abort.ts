// A program may pass one signal to thousands of calls. With a listener for each, Node.js would take quadratic time, and
// warn of a leak from the eleventh on.
const callbacks = new WeakMap<AbortSignal, Set<() => void>>();

/** Calls callback when the signal is aborted. */
export function onAbort(signal: AbortSignal | undefined, callback: () => void): void {
  if (!signal) return;
  const all = callbacks.get(signal) ?? new Set();
  if (all.size === 0) signal.addEventListener("abort", notify);
  callbacks.set(signal, all.add(callback));
}

/** Undoes onAbort. */
export function offAbort(signal: AbortSignal | undefined, callback: () => void): void {
  if (!signal) return;
  const all = callbacks.get(signal);
  all?.delete(callback);
  if (all?.size === 0) signal.removeEventListener("abort", notify);
}

function notify(event: Event): void {
  for (const callback of callbacks.get(event.target as AbortSignal) ?? []) callback();
}
