import type { Outcome, Outgoing } from "./outbox.js";
import type { OpenOperation, Session } from "./session.js";
import type { Unconfirmed } from "./unconfirmed.js";

/** How many idle operations stay open, with their credit. The node grants credit to 256 operations of a session. */
const maxIdle = 64;

interface Outlet {
  readonly key: string;
  readonly operation: OpenOperation;
  /** The number of its messages that have not settled. */
  waiting: number;
  /** Why the node has not opened it, which explains the errors of its messages. */
  failure?: Error;
}

/** The operations that carry the messages of publish or sendAll, for which a program has no object to close. */
export class Outlets {
  readonly #session: Session;
  readonly #unconfirmed: Unconfirmed;
  readonly #outlets = new Map<string, Outlet>();

  constructor(session: Session, unconfirmed: Unconfirmed) {
    this.#session = session;
    this.#unconfirmed = unconfirmed;
  }

  /** Is a Transmit. Unless the key's operation is open, it starts the one that describe returns, and need not wait for it. */
  transmit(key: string, describe: (key: string) => object, message: Outgoing, outcome: Outcome): void {
    const outlet = this.#outlets.get(key) ?? this.#open(key, describe(key));
    outlet.waiting++;
    const resolve = () => {
      this.#settled(outlet);
      outcome.resolve();
    };
    const reject = (e: unknown) => {
      this.#settled(outlet);
      outcome.reject(outlet.failure ?? e);
    };
    this.#session.send(outlet.operation.id, message, { resolve, reject }, this.#unconfirmed);
  }

  /** Is Destination.postNow. */
  postNow(key: string, message: Outgoing, outcome: Outcome): boolean {
    const outlet = this.#outlets.get(key);
    return outlet !== undefined && this.#session.postNow(outlet.operation.id, message, outcome, this.#unconfirmed);
  }

  #open(key: string, operation: object): Outlet {
    const failed = (e: Error) => {
      outlet.failure = e;
      this.#forget(outlet);
    };
    const outlet: Outlet = { key, operation: this.#session.open({ ...operation, credit: true }, undefined, failed), waiting: 0 };
    outlet.operation.result.catch(failed);
    this.#outlets.set(key, outlet);
    return outlet;
  }

  /** Keeps the outlet, and closes the oldest one if that is idle. Otherwise this one has to go. */
  #settled(outlet: Outlet): void {
    outlet.waiting--;
    if (outlet.waiting > 0 || this.#outlets.size <= maxIdle) return;
    const [oldest] = this.#outlets.values();
    const closed = oldest.waiting === 0 ? oldest : outlet;
    this.#forget(closed);
    closed.operation.cancel();
  }

  #forget(outlet: Outlet): void {
    if (this.#outlets.get(outlet.key) === outlet) this.#outlets.delete(outlet.key);
  }
}
