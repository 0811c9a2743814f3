// The options of both APIs. A call that ignored a misspelt timeout, or a number in its place, would wait for the default.
import { invalid } from "./errors.js";
import { typeName } from "./payload.js";

export const callOptions = ["timeout", "signal"] as const;
export const messageOptions = [...callOptions, "header"] as const;
export const requestOptions = [...messageOptions, "index"] as const;

/** Throws unless options is an object that has only these keys, or the key that this package passes itself. */
export function checkOptions(options: unknown, what: string, keys: readonly string[], internal?: string): void {
  if (typeof options !== "object" || options === null || Array.isArray(options)) {
    const example = typeof options === "number" && keys.includes("timeout") ? `timeout: ${options}` : keys.join(", ");
    throw invalid(`${what}: options: ${typeName(options)}: want an object such as { ${example} }`);
  }
  for (const key in options) {
    if (!keys.includes(key) && key !== internal) {
      throw invalid(`${what}: unknown option ${JSON.stringify(key)}: want { ${keys.join(", ")} }`);
    }
  }
  const { signal } = options as { signal?: AbortSignal | null };
  if (signal !== undefined && signal !== null && typeof signal.throwIfAborted !== "function") {
    throw invalid(`${what}: signal: ${typeName(signal)}: want an AbortSignal`);
  }
}

/** Checks and returns options that are an object. Other surplus arguments are harmless: forEach passes an index. */
export function givenOptions<T>(options: T | undefined, what: string, keys: readonly string[]): T | undefined {
  if (typeof options !== "object" || options === null) return undefined;
  checkOptions(options, what, keys);
  return options;
}

/** Returns the options of a call of P2PNat that also takes a timeout in their place. The call checks that timeout. */
export function timeoutOrOptions<T extends object>(
  options: T | number | undefined,
  what: string,
  keys: readonly string[],
): T | { timeout: number | undefined; signal?: undefined; header?: undefined } {
  return givenOptions(options as T, what, keys) ?? { timeout: options as number | undefined };
}

/** Throws if a call without options gets some. */
export function checkNoOptions(options: unknown, what: string): void {
  if (typeof options === "object" && options !== null) throw invalid(`${what}: this call has no options`);
}
