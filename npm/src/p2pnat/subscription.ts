import type { Subscription, TopicMessage } from "../topics.js";
import { translated } from "./errors.js";

type Next = IteratorResult<TopicMessage<Uint8Array>, undefined>;

/** The messages of the topics that match a pattern. Leaving a loop over it closes it. */
export class P2PSubscription implements AsyncIterableIterator<TopicMessage<Uint8Array>> {
  readonly #subscription: Subscription;

  /** @internal */
  constructor(subscription: Subscription) {
    this.#subscription = subscription;
  }

  async next(): Promise<Next> {
    const next = await translated(() => this.#subscription.next());
    return next.done ? next : { done: false, value: { ...next.value, data: new Uint8Array(next.value.data) } };
  }

  return(): Promise<Next> {
    return this.#subscription.return();
  }

  /** Ends the subscription, and a loop over it. */
  close(): void {
    this.#subscription.close();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
