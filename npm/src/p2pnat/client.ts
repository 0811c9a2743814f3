import { inspect } from "node:util";
import type { Client, MessageOptions } from "../client.js";
import { KithError } from "../errors.js";
import type { Entries } from "../header.js";
import { givenOptions, messageOptions, timeoutOrOptions } from "../options.js";
import type { Payload } from "../payload.js";
import { traceOutgoing } from "../tracer.js";
import { natError, receiptOf, translated } from "./errors.js";
import { modeNumbers } from "./modes.js";

/** Closes clients that the program no longer references, so that an idle session with their member can be closed. */
const unreferenced = new FinalizationRegistry((client: Client) => client.close());

/** A connection to a port of a member. */
export class P2PClientNat {
  readonly #client: Client;

  /** @internal */
  constructor(client: Client) {
    this.#client = client;
    unreferenced.register(this, client, this);
  }

  get peer(): string {
    return this.#open().peer;
  }

  get port(): number {
    return this.#open().port;
  }

  get name(): string {
    return this.#open().name;
  }

  get mode(): number {
    return modeNumbers[this.#open().mode];
  }

  #open(): Client {
    if (this.#client.closed) throw natError(new KithError("ECLOSED", "the client is closed"));
    return this.#client;
  }

  /** Sends a message to a port of mode 1 or 3. The promise resolves when it is on its way, and may be ignored. */
  send(payload: Payload, options?: MessageOptions): Promise<void> {
    return receiptOf((outcome) => this.#client.send(payload, outcome, givenOptions(options, "send", messageOptions)));
  }

  /** Sends a request to a port of mode 2. The reply has the index as a property. The default timeout is 10000 ms. */
  async request(index: number, payload: Payload, options?: number | MessageOptions): Promise<Uint8Array & { index: number }> {
    const client = this.#client;
    const data = await translated(() => {
      const { timeout, signal, header } = timeoutOrOptions(options, "request", messageOptions);
      const start = (entries: Entries | undefined) => client.request(payload, { index, timeout, signal }, entries);
      return traceOutgoing("request", client.target, header, start);
    });
    const reply = Object.assign(new Uint8Array(data), { index });
    // The reply is printed, compared and encoded like any Uint8Array.
    return Object.defineProperty(reply, "index", { enumerable: false });
  }

  /** Closes the connection. Pending messages and requests are completed. */
  close(): void {
    unreferenced.unregister(this);
    this.#client.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  [inspect.custom](): string {
    const { closed, peer, port, name } = this.#client;
    return `P2PClientNat { ${closed ? "closed" : `${peer} port ${port} ${JSON.stringify(name)}`} }`;
  }
}
