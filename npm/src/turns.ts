import { setImmediate } from "node:timers";
import type { Session } from "./session.js";

/** For how many milliseconds handlers are started in a row. */
const maxTurn = 5;

const resolved = Promise.resolve();

/** Calls next when no microtask is left, before the event loop continues. */
export function afterMicrotasks(next: () => void): void {
  void resolved.then(() => process.nextTick(next));
}

/**
 * Starts the handlers of requests in order, and returns to the event loop when they compute for long. One read can have 700
 * requests. Without a break, the first reply would wait for the last handler, and cancellations would be read too late.
 */
export class Turns {
  readonly #session: Session;
  readonly #waiting = new Map<number, () => void>(); // by the id of the message; the node limits their number
  #chunk: Buffer | undefined;
  #end = 0;
  #scheduled = false; // #continue will be called

  constructor(session: Session) {
    this.#session = session;
  }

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
    if (!this.#scheduled) this.#scheduleTurn();
  }

  cancel(id: number): void {
    this.#waiting.delete(id);
  }

  /**
   * Lets all microtasks run before the next handler starts. The result of an async handler can be copied only in a
   * microtask, and the next handler may write to the same buffer.
   */
  awaitMicrotasks(): void {
    this.#scheduled = true;
    this.#session.cork(); // otherwise each reply would need a system call
    afterMicrotasks(this.#continue);
  }

  #scheduleTurn(): void {
    this.#scheduled = true;
    setImmediate(() => {
      this.#end = performance.now() + maxTurn;
      this.#continue();
    });
  }

  readonly #continue = (): void => {
    this.#scheduled = false;
    try {
      for (const [id, start] of this.#waiting) {
        if (this.#scheduled || performance.now() > this.#end) break;
        this.#waiting.delete(id);
        start();
      }
    } finally {
      if (!this.#scheduled) this.#endTurn();
    }
  };

  #endTurn(): void {
    this.#session.uncork();
    if (this.#waiting.size > 0) this.#scheduleTurn();
  }
}
