import { offAbort, onAbort } from "./abort.js";
import { callError, KithError } from "./errors.js";
import { absent, maxDelay } from "./outbox.js";
import { clearTimeout, performance, setTimeout } from "./timers.js";

/** How many calls may wait, and how many bytes they may have. A session takes as many. */
export const maxOperations = 16 << 10;
export const maxWaiting = 64 << 20;

/** A call that waits. */
interface Patience {
  /** In milliseconds; 0 for none. */
  readonly timeout?: number;
  readonly signal?: AbortSignal | undefined;
  /** Of its data. */
  readonly size?: number;
}

/** The time from the loss of a node until the program has its ports back. Calls wait here, and one-way messages in their outboxes. */
export class Absence {
  readonly #calls = new Set<(failure?: KithError) => void>();
  #bytes = 0;

  /** Resolves when the call may begin, to what is left of its timeout. */
  wait(what: string, { timeout = 0, signal, size = 0 }: Patience = {}): Promise<number> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      this.#checkRoom();
      const begin = performance.now();
      const fail = (reason: unknown) => {
        forget();
        reject(reason);
      };
      const end = (failure?: KithError) => {
        if (failure !== undefined) return fail(new KithError("ECLOSED", failure.message, { notRun: true }));
        forget();
        resolve(timeout && Math.max(1, Math.ceil(begin + timeout - performance.now())));
      };
      const abort = () => fail(signal?.reason);
      const timer = timeout === 0 ? undefined : setTimeout(() => fail(absent(what, timeout)), Math.min(timeout, maxDelay));
      const forget = () => {
        clearTimeout(timer);
        offAbort(signal, abort);
        this.#calls.delete(end);
        this.#bytes -= size;
      };
      onAbort(signal, abort);
      this.#calls.add(end);
      this.#bytes += size;
    });
  }

  #checkRoom(): void {
    if (this.#calls.size < maxOperations && this.#bytes <= maxWaiting) return;
    throw callError({ code: "EBUSY", message: `${this.#calls.size} calls of ${this.#bytes} bytes wait for the node`, not_run: true });
  }

  /** Lets the calls begin in their order, or fails them. */
  end(failure?: KithError): void {
    for (const end of this.#calls) end(failure);
  }
}
