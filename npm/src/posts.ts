// A post is a message that the node does not answer. It needs credit, which is room that the node has reserved, and resolves
// when the kernel has its bytes. The node then sends it even if this program is killed.
import type { Outcome } from "./outbox.js";
import { performance, setImmediate } from "./timers.js";

/** What a post costs besides its bytes. */
const overhead = 128;

/** For how many milliseconds posts resolve without a turn of the event loop. A loop of awaited sends would block timers and calls. */
const maxTurn = 5;

/** How many topics a Credit remembers, which is as many as a node can have open. */
const maxTopics = 65_536;

const resolved = Promise.resolve();

/** The credit of an operation that takes messages. */
export class Credit {
  #room = 0;
  #max = 0; // the size of the largest post; 0 while the credit is withdrawn
  #unanswered = 0;
  /** The topics on which the node has accepted a message. On any other, a bad name or a missing permission must fail the call. */
  readonly #topics = new Set<string>();

  /** more is negative if the node takes room back. */
  grant(more: number, max: number): void {
    this.#room += more;
    this.#max = max;
    if (max === 0) this.#topics.clear(); // any of them may be the cause
  }

  /** Takes the room for a post, and reports whether there was enough. */
  spend(size: number, topic: string | undefined): boolean {
    if (this.#max === 0) return false;
    if (topic !== undefined && !this.#topics.has(topic)) return false;
    if (this.#unanswered > 0) return false; // those messages use up the room in the stream
    if (size > this.#max || size + overhead > this.#room) return false;
    this.#room -= size + overhead;
    return true;
  }

  /** Allows no post until the result has settled. */
  pausing(outcome: Outcome, topic: string | undefined): Outcome {
    this.#unanswered++;
    const resolve = () => {
      this.#unanswered--;
      if (topic !== undefined) this.#remember(topic);
      outcome.resolve();
    };
    const reject = (e: unknown) => {
      this.#unanswered--;
      outcome.reject(e);
    };
    return { resolve, reject };
  }

  #remember(topic: string): void {
    if (this.#max === 0 || this.#topics.has(topic)) return;
    if (this.#topics.size === maxTopics) this.#topics.clear();
    this.#topics.add(topic);
  }
}

/** The posts of a session that have not resolved. */
export class Posts {
  /** The number of all posts so far. */
  count = 0;
  /** All further messages wait for their answers. */
  stopped = false;
  readonly #pending: Outcome[] = []; // the latest posts
  #written = 0; // of count
  #turnEnd: number | undefined; // set until the event loop has continued
  #isBurst = false; // no microtask has run since addWritten

  /**
   * Reports whether the next message seems to come from a loop that awaits each. No other frame can then share its write, and
   * the outbox and the ticks before and after that write would cost more than the rest of the call.
   */
  continuesLoop(): boolean {
    return this.#turnEnd !== undefined && !this.#isBurst && performance.now() <= this.#turnEnd;
  }

  /** Counts a post that the kernel has taken at once. No earlier one may be pending. */
  addWritten(): void {
    this.#written = ++this.count;
    this.#isBurst = true;
    void resolved.then(this.#endBurst);
  }

  readonly #endBurst = (): void => {
    this.#isBurst = false;
  };

  add(outcome: Outcome): void {
    this.count++;
    this.#pending.push(outcome);
  }

  /** Records that the kernel has the first count posts. */
  written(count: number): void {
    this.#written = count;
    if (this.#turnEnd === undefined) {
      this.#turnEnd = performance.now() + maxTurn;
      setImmediate(this.#endTurn);
    } else if (performance.now() > this.#turnEnd) return;
    this.#resolve();
  }

  readonly #endTurn = (): void => {
    this.#turnEnd = undefined;
    this.#resolve();
  };

  #resolve(): void {
    const unwritten = this.count - this.#written;
    for (const outcome of this.#pending.splice(0, this.#pending.length - unwritten)) outcome.resolve();
  }

  /** Fails the posts that the kernel may lack, because the session has ended. */
  abandon(reason: Error): void {
    this.stopped = true;
    this.#resolve();
    for (const outcome of this.#pending.splice(0)) outcome.reject(reason);
  }
}
