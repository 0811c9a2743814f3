import { addAbortSignal, type Duplex } from "node:stream";
import { finished } from "node:stream/promises";
import { inspect } from "node:util";
import type { Connection } from "../connection.js";
import { invalid, KithError } from "../errors.js";
import { checkRoom, type Outcome } from "../outbox.js";
import { bytesOf, type Payload } from "../payload.js";
import { nextTurn } from "../timers.js";
import { countUnsent } from "../unsent.js";
import { natError, Pending, receiptOf, rejected, translated } from "./errors.js";
import type { P2PNat } from "./nat.js";

const maxChunk = 64 << 10;

/** A connection that carries bytes in both directions, with the methods of `kith run`. */
export class P2PConnection implements AsyncIterable<Uint8Array> {
  readonly peer: string;
  readonly peerName: string;
  /** The SPIFFE ID in its certificate; empty if it has none. */
  readonly peerSpiffeId: string;
  readonly port: number;
  /** The node to which the connection belongs. */
  readonly p2p: P2PNat;
  readonly #connection: Connection;
  #reading = true;
  #closed = false;
  #writes = 0; // in progress
  #hasWritten = false;
  #hasReadEnd = false;
  #isStreamed = false;
  #isProbed = false; // see on

  /** @internal */
  constructor(connection: Connection, p2p: P2PNat, signal?: AbortSignal) {
    this.#connection = connection;
    this.p2p = p2p;
    this.peer = connection.peer;
    this.peerName = connection.peerName;
    this.peerSpiffeId = connection.peerSpiffeId;
    this.port = connection.port;
    connection.on("error", () => {}); // read and write return it
    if (signal) addAbortSignal(signal, connection);
  }

  /** Resolves to the next chunk, or to null at the end of the data. */
  async read(): Promise<Uint8Array | null> {
    const stream = this.#connection;
    while (this.#reading && !stream.readableEnded) {
      const chunk = stream.read(Math.min(stream.readableLength, maxChunk) || undefined);
      if (chunk !== null) return ownBytes(chunk);
      if (stream.errored) return translated(() => Promise.reject(stream.errored));
      if (stream.destroyed) break;
      await change(stream);
    }
    this.#hasReadEnd ||= this.#reading && stream.readableEnded;
    return null;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array, void, undefined> {
    try {
      for (let chunk = await this.read(); chunk !== null; chunk = await this.read()) yield chunk;
    } finally {
      if (!this.#connection.errored) this.#reading = false; // otherwise a later read would report a normal end
      this.#connection.resume(); // the rest of the data is lost
    }
  }

  /** Sends data. The promise resolves when it is on its way. */
  write(data: Payload): Promise<void> {
    return this.#transmit((outcome) => this.#write(data, outcome));
  }

  /** If send throws and the program ignores that, the data has a hole, so the peer must not receive a normal end. */
  #transmit(send: (outcome: Outcome) => void): Promise<void> {
    const stream = this.#connection;
    this.#hasWritten = true;
    if (!stream.writable) return receiptOf(send); // the data is complete, or the connection has failed
    try {
      const pending = new Pending();
      send(pending);
      return pending.receipt;
    } catch (e) {
      stream.delayEnd(nextTurn());
      return rejected(e, () => stream.destroy(new KithError("ECONNRESET", "the connection was reset, because a failed write was ignored")));
    }
  }

  /** Throws if the data is not accepted. */
  #write(data: Payload, outcome: Outcome): void {
    const stream = this.#connection;
    const given = bytesOf(data, "write: data");
    // The program may reuse its buffer as soon as write returns.
    const bytes = typeof given !== "string" && stream.copiesAtOnce(given.length) ? given : Buffer.from(given as Uint8Array);
    if (this.#closed) throw new KithError("ECLOSED", "the connection is closed");
    if (stream.errored) throw stream.errored;
    // The stream would fail, and drop the earlier writes.
    if (stream.writableEnded) throw Object.assign(new Error("write after end"), { code: "EPIPE" });
    checkRoom(this.#writes, stream.writableLength, bytes.length);
    this.#count(1);
    stream.write(bytes, (e) => {
      this.#count(-1);
      if (e) outcome.reject(e);
      else outcome.resolve();
    });
  }

  #count(change: number): void {
    this.#writes += change;
    countUnsent(change);
  }

  /** Sends the end of the data, after the data that is passed. If that is rejected, the data does not end. */
  end(data?: Payload): Promise<void> {
    return this.#transmit((outcome) => {
      const written = new Pending();
      if (data === undefined) written.resolve();
      else this.#write(data, written);
      Promise.all([written.receipt, finished(this.#connection.end(), { readable: false, cleanup: true })]).then(
        () => outcome.resolve(),
        (e) => outcome.reject(e),
      );
    });
  }

  /** Closes both directions. Data that was written before still arrives. */
  close(): void {
    this.#closed = true;
    this.#reading = false;
    this.#connection.end(() => this.#connection.destroy());
  }

  /** Closes both directions at once, and the peer receives ECONNRESET. Data that was written before may be dropped. */
  reset(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#reading = false;
    this.#connection.destroy(new KithError("ECONNRESET", "the program has reset the connection"));
  }

  /** Resets a connection that has written data and has not ended it, unless it has read the peer's end. Otherwise it closes it. */
  [Symbol.dispose](): void {
    const stream = this.#connection;
    const hasWritten = this.#hasWritten || stream.written.bytes > 0;
    const hasReadEnd = this.#hasReadEnd || (this.#isStreamed && this.#reading && stream.readableEnded);
    if (hasWritten && !stream.writableEnded && !hasReadEnd) this.reset();
    else this.close();
  }

  /** Returns the connection as a stream for pipeline, always the same one. If that is destroyed before its end, the peer receives ECONNRESET. */
  stream(): Duplex {
    if (!this.#isStreamed) this.#connection._read(); // only a read notices a reset while there is nothing to write
    this.#isStreamed = true;
    return this.#connection;
  }

  /** pipeline asks only its destinations for this. It would take the connection for a source, and wait forever. @internal */
  get getWriter(): never {
    return refusePiping();
  }

  /** pipe calls this. Node.js also looks for it, after _writableState, to recognize a stream, which a source must not pass for. @internal */
  get on(): (() => never) | undefined {
    const isProbed = this.#isProbed;
    this.#isProbed = false;
    return isProbed ? undefined : refusePiping;
  }

  /** @internal */
  get _writableState(): undefined {
    this.#isProbed = true;
    return undefined;
  }

  [inspect.custom](): string {
    return `P2PConnection { ${this.peerName || this.peer} port ${this.port} }`;
  }
}

function refusePiping(): never {
  throw natError(invalid("a connection is no stream; use connection.stream()"));
}

/** Returns the bytes of a chunk with a buffer of their own. A chunk that the stream has joined from several has one already. */
function ownBytes(chunk: Buffer): Uint8Array {
  return chunk.length === chunk.buffer.byteLength ? new Uint8Array(chunk.buffer) : new Uint8Array(chunk);
}

/** Resolves when a read may have another result. */
function change(stream: Connection): Promise<void> {
  const events = ["readable", "end", "close"];
  return new Promise((resolve) => {
    const changed = () => {
      for (const event of events) stream.off(event, changed);
      resolve();
    };
    for (const event of events) stream.on(event, changed);
  });
}
