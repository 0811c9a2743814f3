/** The codes of errors. Those that docs of Node.js list, such as ECONNRESET, mean the same here. */
export type ErrorCode =
  | "ETIMEDOUT"
  | "EBUSY"
  | "ENOPORT"
  | "EMODE"
  | "EHANDLER"
  | "ECLOSED"
  | "ENOMEMBER"
  | "ENOTALLOWED"
  | "EHOSTUNREACH"
  | "ECONNREFUSED"
  | "ESTALE"
  | "ESHUTDOWN"
  | "EMSGSIZE"
  | "EADDRINUSE"
  | "ECONNRESET"
  | "EGAP"
  | "EUNCONFIRMED"
  | "EINVAL"
  | "ECONFIG"
  | "ECERT"
  | "EINVITATION"
  | "ENONODE"
  | "EFAILED";

interface KithErrorOptions {
  notRun?: boolean;
  appCode?: number | undefined;
  handlerMessage?: string | undefined;
  unconfirmed?: number | undefined;
  cause?: unknown;
}

/** An error of the node or of another member. */
export class KithError extends Error {
  override readonly name = "KithError";
  /** For programs. It never changes, unlike the message. */
  readonly code: ErrorCode;
  /** True if the call has certainly not reached a handler, so that it can be repeated. */
  readonly notRun: boolean;
  /**
   * The code of an expected error, such as "no such user": a whole number from 0 to 4294967295. A handler that throws an
   * error with this property has not failed, and its caller receives the code.
   */
  declare readonly appCode?: number;
  /** If a handler has failed: its own text, without the member and the port that message names. */
  declare readonly handlerMessage?: string;
  /**
   * With the code EUNCONFIRMED: how many earlier one-way messages may be lost. A send that rejects with it has not sent its own
   * message. Errors about the present call, and those of topics, do not have it.
   */
  declare readonly unconfirmed?: number;

  constructor(code: ErrorCode, message: string, options: KithErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.notRun = options.notRun ?? false;
    if (options.appCode !== undefined) this.appCode = options.appCode;
    if (options.handlerMessage !== undefined) this.handlerMessage = options.handlerMessage;
    if (options.unconfirmed) this.unconfirmed = options.unconfirmed;
  }
}

/** Reports whether a handler has thrown an expected error. One with an invalid code is a failure. */
export function isExpected(e: unknown): e is { appCode: number; message?: unknown } {
  const { appCode } = Object(e);
  return Number.isInteger(appCode) && appCode >= 0 && appCode <= 0xffffffff;
}

/** Reports whether an error has one of the codes with which a node that stops fails an operation. */
export function isStop(e: unknown): boolean {
  return e instanceof KithError && (e.code === "ECLOSED" || e.code === "ESHUTDOWN");
}

/** The body of an error frame. */
export interface ErrorDocument {
  code: ErrorCode;
  message: string;
  not_run?: boolean;
  unhandled?: number;
  app_code?: number;
  handler_message?: string;
  unconfirmed?: number;
}

/**
 * The errors of this program's own calls. If a handler passes one on, its code is about that call: the handler itself has
 * run, and must not be repeated.
 */
export const errorsOfCalls = new WeakSet<object>();

/** The number of accepted one-way messages that a failed drain has left unhandled. */
export const unhandledOf = new WeakMap<object, number>();

/** Returns an error for a call of this program. */
export function callError({ code, message, not_run, app_code, handler_message, unconfirmed, unhandled }: ErrorDocument): KithError {
  const details = { notRun: not_run === true, appCode: app_code, handlerMessage: handler_message, unconfirmed };
  const e = new KithError(code, String(message), details);
  errorsOfCalls.add(e);
  if (unhandled !== undefined) unhandledOf.set(e, unhandled);
  return e;
}

/** Parses the body of an error frame. */
export function parseError(body: Buffer): KithError {
  try {
    return callError(JSON.parse(body.toString()));
  } catch {
    return new KithError("EFAILED", `the node has sent an invalid error: ${body}`);
  }
}

export function invalid(message: string): KithError {
  return new KithError("EINVAL", message, { notRun: true });
}

/** An error for the caller that is no failure of the handler, so it is not printed. */
export class Refusal extends KithError {
  constructor(message: string, appCode?: number) {
    super("EHANDLER", message, { appCode });
  }
}
