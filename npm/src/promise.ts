/** Reports whether a function of the program has returned a promise, perhaps one of another library. */
export function isPromise<T>(x: T | PromiseLike<T>): x is PromiseLike<T> {
  return typeof (x as PromiseLike<T> | null | undefined)?.then === "function";
}

/** Turns an error of work into a rejection. An async function would too, but costs 300 bytes and keeps the payload while it waits. */
export function attempt<T>(work: () => Promise<T>): Promise<T> {
  try {
    return work();
  } catch (e) {
    return Promise.reject(e);
  }
}
