import { setImmediate } from "node:timers";

/** For how many milliseconds handlers are started in a row. */
const maxTurn = 5;

/**
 * Starts the handlers of requests in order, and returns to the event loop when they compute for long. One read can have 700
 * requests. Without a break, the first reply would wait for the last handler, and cancellations would be read too late.
 */
export class Turns {
  readonly #waiting = new Map<number, () => void>(); // by the id of the message; the node limits their number
  #chunk: Buffer | undefined;
  #end = 0;
  #scheduled = false;

  /** Reports whether a request that has arrived in chunk has to wait. */
  isOver(chunk: Buffer): boolean {
    if (this.#scheduled) return true;
    if (chunk === this.#chunk) return performance.now() > this.#end;
    this.#chunk = chunk;
    this.#end = performance.now() + maxTurn;
    return false;
  }

  postpone(id: number, start: () => void): void {
    this.#waiting.set(id, start);
    if (!this.#scheduled) setImmediate(() => this.#next());
    this.#scheduled = true;
  }

  cancel(id: number): void {
    this.#waiting.delete(id);
  }

  #next(): void {
    const end = performance.now() + maxTurn;
    try {
      for (const [id, start] of this.#waiting) {
        this.#waiting.delete(id);
        start();
        if (performance.now() > end) break;
      }
    } finally {
      this.#scheduled = this.#waiting.size > 0;
      if (this.#scheduled) setImmediate(() => this.#next());
    }
  }
}
