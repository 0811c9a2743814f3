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

/** An error of the node or of another member. */
export class KithError extends Error {
  override readonly name = "KithError";
  /** For programs. It never changes, unlike the message. */
  readonly code: ErrorCode;
  /** True if the call has certainly not reached a handler, so that it can be repeated. */
  readonly notRun: boolean;

  constructor(code: ErrorCode, message: string, options: { notRun?: boolean; cause?: unknown } = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.notRun = options.notRun ?? false;
  }
}

/**
 * The errors of this program's own calls. If a handler passes one on, its code is about that call: the handler itself has
 * run, and must not be repeated.
 */
export const errorsOfCalls = new WeakSet<object>();

/** Returns an error for a call of this program. */
export function callError(code: ErrorCode, message: string, notRun: boolean): KithError {
  const e = new KithError(code, message, { notRun });
  errorsOfCalls.add(e);
  return e;
}

/** Parses the body of an error frame. */
export function parseError(body: Buffer): KithError {
  try {
    const { code, message, not_run } = JSON.parse(body.toString());
    return callError(code, String(message), not_run === true);
  } catch {
    return new KithError("EFAILED", `the node has sent an invalid error: ${body}`);
  }
}

export function invalid(message: string): KithError {
  return new KithError("EINVAL", message, { notRun: true });
}

/** An error for the caller that is no failure of the handler, so it is not printed. */
export class Refusal extends KithError {
  constructor(message: string) {
    super("EHANDLER", message);
  }
}
