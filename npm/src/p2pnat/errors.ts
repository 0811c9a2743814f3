import { type ErrorCode, errorsOfCalls, KithError } from "../errors.js";
import { type Gap, GapError } from "../topics.js";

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
  /** For the code EGAP. */
  readonly gap?: Gap;
}

/** Returns the error of P2PNat for one of this package. Others stay as they are. */
export function natError(e: unknown): unknown {
  if (!(e instanceof KithError)) return e;
  const out: { code?: string; notRun?: true; appCode?: number; gap?: Gap } & Error = new Error(e.message);
  if (e.code !== "EFAILED") out.code = codes[e.code] ?? e.code;
  if (e.notRun && e.code !== "EINVAL") out.notRun = true;
  if (e.appCode !== undefined) out.appCode = e.appCode;
  if (e instanceof GapError) out.gap = e.gap;
  out.stack = String(e.stack).replace(/^KithError/, "Error");
  if (errorsOfCalls.has(e)) errorsOfCalls.add(out);
  return out;
}

/** Resolves like work, and rejects with the errors of P2PNat. */
export async function translated<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (e) {
    if (e instanceof KithError) Error.captureStackTrace(e);
    throw natError(e);
  }
}

/** Makes a promise that the caller may ignore: a failure then does not end the program. */
export function ignorable<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => {});
  return promise;
}
