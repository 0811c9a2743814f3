// A send or a publication resolves when the node or its socket has it. If the node ends first, only this program can report the loss.
import { type ErrorDocument, KithError } from "./errors.js";
import type { Outcome } from "./outbox.js";

/** The last frame of a node that has stopped in order. */
export interface StopReport {
  sends?: ErrorDocument;
  publications?: ErrorDocument;
  /** The number of accepted one-way messages that were not handled. */
  unhandled?: number;
  /** How many posts the node has read. It knows nothing of the later ones. */
  posts?: number;
  /** The operations that have begun, and get no further answer. Any other without an answer has not begun. */
  abandoned?: number[];
}

/** Counts the messages of one kind that the node has taken, until the program knows their fate. */
export class Unconfirmed {
  readonly #kind: "sends" | "publications";
  #taken = 0;
  #known = 0; // of those
  #lastPost = 0;

  constructor(kind: "sends" | "publications") {
    this.#kind = kind;
  }

  /** Counts a message. For a post, it takes its number in the session. */
  count(post: number): void {
    this.#taken++;
    this.#lastPost = Math.max(this.#lastPost, post);
  }

  /** Returns an Outcome that also counts its message. */
  counting(outcome: Outcome, post = 0): Outcome {
    const resolve = () => {
      this.count(post);
      outcome.resolve();
    };
    return { resolve, reject: (e) => outcome.reject(e) };
  }

  /** Runs an operation that confirms the messages so far, or reports them as unconfirmed. */
  async ask(operation: () => Promise<unknown>): Promise<void> {
    const taken = this.#taken;
    const learn = () => {
      this.#known = Math.max(this.#known, taken);
    };
    await operation().then(learn, (e) => {
      if (e?.code === "EUNCONFIRMED") learn();
      throw e;
    });
  }

  /** Returns the error for the messages that may have ended with the node, or undefined if there are none, and forgets them. */
  takeLoss(why: KithError, report: StopReport | undefined): KithError | undefined {
    const open = this.#taken - this.#known;
    const lastPost = this.#lastPost;
    this.#known = this.#taken;
    this.#lastPost = 0;
    if (open === 0) return undefined;
    if (report === undefined) return this.#error(why.message, open);
    const reported = report[this.#kind];
    const message = reported === undefined ? why.message : `${why.message}: ${reported.message}`;
    const unread = Math.min(open, lastPost - (report.posts ?? 0));
    if (unread > 0) return this.#error(message, unread + (reported?.unconfirmed ?? 0));
    return reported && new KithError("EUNCONFIRMED", message, reported);
  }

  #error(why: string, count: number): KithError {
    if (this.#kind === "publications") return new KithError("EUNCONFIRMED", `${why}; up to ${count} publications are unconfirmed`);
    return new KithError("EUNCONFIRMED", `${why}; up to ${count} one-way messages are unconfirmed`, { unconfirmed: count });
  }
}
