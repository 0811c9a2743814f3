import { type ErrorCode, errorsOfCalls, KithError } from "../errors.js";
import type { Outcome } from "../outbox.js";
import { attempt } from "../promise.js";
import { report } from "../serve.js";
import { nextTick, setImmediate } from "../timers.js";
import { type Gap, GapError } from "../topics.js";
import { noteNotSent } from "../unsent.js";

/** The codes of P2PNat. Others are the same in both APIs, and EFAILED has none. */
const codes: { [code in ErrorCode]?: string } = {
  ETIMEDOUT: "ERR_TIMEOUT",
  EBUSY: "ERR_BUSY",
  ENOPORT: "ERR_NO_PORT",
  EMODE: "ERR_WRONG_MODE",
  EHANDLER: "ERR_HANDLER_FAILED",
  ECLOSED: "ERR_CLOSED",
  ENOMEMBER: "ERR_UNKNOWN_MEMBER",
  EHOSTUNREACH: "ERR_NOT_CONNECTED",
  ECONNREFUSED: "ERR_REFUSED",
  ESTALE: "ERR_RESTARTED",
  ESHUTDOWN: "ERR_LEAVING",
  EMSGSIZE: "ERR_TOO_LARGE",
  EADDRINUSE: "ERR_PORT_IN_USE",
  EINVAL: "ERR_INVALID_ARG_VALUE",
  ECONFIG: "ERR_INVALID_CONFIG",
  ECERT: "ERR_INVALID_CERTIFICATE",
};

/** An error as scripts of `kith run` receive it. */
export interface P2PError extends Error {
  readonly code?: string;
  /** True if the call has certainly not reached a handler, so that it can be repeated. */
  readonly notRun?: true;
  /** The code of an expected error, as in KithError. */
  readonly appCode?: number;
  /** If a handler has failed: its own text, without the member and the port that message names. */
  readonly handlerMessage?: string;
  /** For the code EUNCONFIRMED: how many earlier one-way messages may be lost, as in KithError. */
  readonly unconfirmed?: number;
  /** For the code EGAP. */
  readonly gap?: Gap;
}

/** Returns the error of P2PNat for one of this package. Others stay as they are. */
export function natError(e: unknown): unknown {
  if (!(e instanceof KithError)) return e;
  const out: { -readonly [key in keyof P2PError]: P2PError[key] } = new Error(e.message);
  if (e.code !== "EFAILED") out.code = codes[e.code] ?? e.code;
  if (e.notRun && e.code !== "EINVAL") out.notRun = true;
  if (e.appCode !== undefined) out.appCode = e.appCode;
  if (e.handlerMessage !== undefined) out.handlerMessage = e.handlerMessage;
  if (e.unconfirmed !== undefined) out.unconfirmed = e.unconfirmed;
  if (e instanceof GapError) out.gap = e.gap;
  out.stack = String(e.stack).replace(/^KithError/, "Error");
  if (errorsOfCalls.has(e)) errorsOfCalls.add(out);
  return out;
}

/** Resolves like work, and rejects with the errors of P2PNat. */
export function translated<T>(work: () => Promise<T>): Promise<T> {
  return attempt(work).catch(throwTranslated);
}

function throwTranslated(e: unknown): never {
  if (e instanceof KithError) Error.captureStackTrace(e);
  throw natError(e);
}

/** Is like translated, for work that does not wait. */
export function translatedNow<T>(work: () => T): T {
  try {
    return work();
  } catch (e) {
    throw natError(e);
  }
}

/** A promise that knows whether the program has asked for its result. For a subclass, await calls then too. */
class Receipt extends Promise<void> {
  #asked = false;

  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  // biome-ignore lint/suspicious/noThenProperty: it is a promise
  override then<A = void, B = never>(
    resolved?: ((value: undefined) => A | PromiseLike<A>) | null,
    rejected?: ((e: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.#asked = true;
    return super.then(resolved as () => A, rejected);
  }

  /** Prints the failure unless the program has asked for it after the microtasks, when Node.js would call it unhandled. */
  reportIfIgnored(ignored?: () => void): void {
    const check = (e: unknown) => {
      if (this.#asked) return;
      report("Not sent", e);
      noteNotSent();
      ignored?.();
    };
    super.then(undefined, (e) => this.#asked || nextTick(check, e)); // a loop of microtasks would collect the ticks
  }
}

/** Settles a receipt. */
export class Pending implements Outcome {
  readonly receipt: Receipt;
  resolve!: (this: unknown) => void;
  #reject!: (e: unknown) => void;

  constructor() {
    this.receipt = new Receipt((resolve, reject) => {
      this.resolve = resolve;
      this.#reject = reject;
    });
  }

  reject(e: unknown, ignored?: () => void): void {
    this.receipt.reportIfIgnored(ignored);
    this.#reject(sharedNatError(e));
  }
}

const translations = new WeakMap<KithError, unknown>();

/** Is like natError, but calls that share an error to save memory also share the result. */
function sharedNatError(e: unknown): unknown {
  if (!(e instanceof KithError)) return e;
  if (!translations.has(e)) translations.set(e, natError(e));
  return translations.get(e);
}

/** Returns a promise of the outcome of work, which the caller may ignore. A failure is then printed, and does not end the program. */
export function receiptOf(work: (outcome: Pending) => void): Promise<void> {
  const pending = new Pending();
  try {
    work(pending);
  } catch (e) {
    pending.reject(e);
  }
  return pending.receipt;
}

/** Is like receiptOf for work with a promise of its own, which costs 400 bytes more while it waits. */
export function ignorable(work: () => Promise<void>): Promise<void> {
  return receiptOf((outcome) => void work().then(outcome.resolve, outcome.reject.bind(outcome)));
}

/** Returns a rejected promise like those of ignorable. If the program ignores it, ignored is called in this turn of the event loop. */
export function rejected(e: unknown, ignored: () => void): Promise<void> {
  const reason = natError(e);
  if (watched.size === 0) watchRejections();
  watched.set(reason, ignored);
  const pending = new Pending();
  pending.reject(reason, ignored);
  return pending.receipt;
}

/** The callbacks of rejected in this turn, by their errors. */
const watched = new Map<unknown, () => void>();

/** Finds the errors that a program has asked for, with await or then, but has not caught. */
function watchRejections(): void {
  const unhandled = (e: unknown) => watched.get(e)?.();
  process.on("uncaughtExceptionMonitor", unhandled);
  // A first listener would keep Node.js from treating rejections as uncaught exceptions.
  if (process.listenerCount("unhandledRejection") > 0) process.on("unhandledRejection", unhandled);
  setImmediate(() => {
    process.off("uncaughtExceptionMonitor", unhandled);
    process.off("unhandledRejection", unhandled);
    watched.clear();
  });
}
