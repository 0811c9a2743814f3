// Passes an exception from a thread of openPid to the program.
import { inspect, types } from "node:util";
import { runInThisContext } from "node:vm";

/** An exception as a thread sends it. */
export interface Failure {
  readonly code?: string;
  readonly message: string;
  readonly stack?: string;
}

export function describeFailure(e: unknown): Failure {
  const { code, message, stack } = Object(e);
  return {
    message: typeof message === "string" ? message : inspect(e),
    ...(["string", "number"].includes(typeof code) && { code }),
    ...(typeof stack === "string" && { stack: withPlace(e) ?? stack }),
  };
}

/**
 * Returns the stack of a syntax error in an ES module, preceded by its file and line. Node.js adds those only to errors that
 * end the program or leave a script of node:vm.
 */
function withPlace(e: unknown): string | undefined {
  if (!types.isNativeError(e) || e.name !== "SyntaxError") return undefined;
  const filename = "kith-p2p rethrow";
  const rethrow = Symbol.for(filename);
  Reflect.set(globalThis, rethrow, e);
  try {
    runInThisContext(`throw globalThis[Symbol.for("${filename}")]`, { filename, displayErrors: true });
  } catch {
    // It has changed e.
  }
  Reflect.deleteProperty(globalThis, rethrow);
  // The place of an error of JSON.parse is in its text, and would hide the file.
  return [filename, "<anonymous_script>"].some((name) => e.stack?.startsWith(name)) ? undefined : e.stack;
}

/** The stack has the frames of the thread, and then those of the caller. */
export function errorOf({ code, message, stack }: Failure): Error {
  const e = Object.assign(new Error(message), code && { code });
  if (stack !== undefined) e.stack = [stack, ...(String(e.stack).match(/^ +at .*/gm) ?? [])].join("\n");
  return e;
}
