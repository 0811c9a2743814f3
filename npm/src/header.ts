import { invalid } from "./errors.js";
import { typeName } from "./payload.js";

/** Text that travels with a request or a one-way message. Keys consist of a-z, 0-9, "-", "_" and ".", and values of printable ASCII. */
export type Header = Readonly<Record<string, string>>;

/** Limits the bytes of a header: its keys and values, and two for each entry. */
export const maxHeader = 8 << 10;

/** The header of a message that has none. */
export const noHeader: Header = Object.freeze({});

/** The entries of an outgoing call as JSON, or "" if there are none. The node leaves out those of the tracer that it cannot send. */
export interface Entries {
  readonly own: string;
  readonly traced: string;
}

/** Returns the bytes that entries add to the frames of a message. */
export function sizeOfEntries(entries: Entries | undefined): number {
  return entries === undefined ? 0 : entries.own.length + Buffer.byteLength(entries.traced);
}

/** Checks the header that a program has passed, and returns its JSON or "". Errors show no value, which may be a token. */
export function encodeHeader(header: unknown, what: string): string {
  if (header === undefined) return "";
  // A Map, or the Headers of fetch, would pass for an empty object.
  if (Object.prototype.toString.call(header) !== "[object Object]") {
    throw invalid(`${what}: header: ${typeName(header)}: want a plain object such as { tenant: "t1" }`);
  }
  const fields: string[] = [];
  let size = 0;
  for (const [key, value] of Object.entries(header as object)) {
    checkEntry(key, value, what);
    size += key.length + value.length + 2;
    fields.push(`"${key}":${JSON.stringify(value)}`);
  }
  if (size > maxHeader) throw invalid(`${what}: header: ${size} bytes; the limit is ${maxHeader}, so put the rest into the data`);
  return size === 0 ? "" : `{${fields.join(",")}}`;
}

function checkEntry(key: string, value: unknown, what: string): void {
  // An invalid key is not shown, because it may be a whole line with its value.
  if (!/^[a-z0-9_.-]+$/.test(key)) throw invalid(`${what}: header: a key must consist of a-z, 0-9, "-", "_" and "."`);
  if (typeof value !== "string") throw invalid(`${what}: header: ${key}: ${typeName(value)}: want a string`);
  if (!/^[ -~]*$/.test(value)) throw invalid(`${what}: header: ${key}: want printable ASCII; use encodeURIComponent for other text`);
}
