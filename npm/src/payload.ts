import { invalid } from "./errors.js";

/** The content of a message. It is copied at once, so the buffer can be reused. A string is sent as UTF-8. */
export type Payload = string | ArrayBuffer | SharedArrayBuffer | ArrayBufferView;

/** Returns a string unchanged, and otherwise a view of the same memory. */
export function bytesOf(data: Payload, what: string): string | Uint8Array {
  if (typeof data === "string" || data instanceof Uint8Array) return data;
  if (ArrayBuffer.isView(data)) return new Uint8Array(data.buffer, data.byteOffset, data.byteLength);
  if (data instanceof ArrayBuffer || data instanceof SharedArrayBuffer) return new Uint8Array(data);
  throw invalid(`${what}: ${typeName(data)}: want an ArrayBuffer, a view of one or a string`);
}

/** Returns the number of bytes that are sent for data. */
export function sizeOf(data: string | Uint8Array): number {
  return typeof data === "string" ? Buffer.byteLength(data) : data.length;
}

/** Returns data that the program can no longer change. */
export function copyOf(data: string | Uint8Array): string | Uint8Array {
  return typeof data === "string" ? data : new Uint8Array(data);
}

/** Describes a value of the wrong type for an error message. */
export function typeName(x: unknown): string {
  if (x === null || x === undefined) return String(x);
  if (Array.isArray(x)) return "an array";
  return typeof x === "object" ? "an object" : `a ${typeof x}`;
}
