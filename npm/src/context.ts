import { AsyncResource } from "node:async_hooks";

/**
 * Has no value of any AsyncLocalStorage. A resource takes the context in which it is created, and a program may load this
 * package on first use, while it works for a user. Node.js has no call that returns an empty context.
 */
const empty = new AsyncResource("Kith");
for (const key of Object.getOwnPropertySymbols(empty)) {
  if (key.description === "context_frame") Reflect.set(empty, key, undefined);
}

/**
 * Calls a function of the program in a new, empty async context. Otherwise it would see the values of the code that has opened
 * the node, and what earlier messages and events of the same read have stored with AsyncLocalStorage.enterWith.
 */
export function inOwnContext<A, R>(f: (argument: A) => R, argument: A): R {
  return empty.runInAsyncScope(inNewResource<A, R>, undefined, f, argument);
}

function inNewResource<A, R>(f: (argument: A) => R, argument: A): R {
  return new AsyncResource("KithCall").runInAsyncScope(f, undefined, argument);
}
