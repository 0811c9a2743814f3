import type { MessageOptions } from "../client.js";
import { givenOptions, messageOptions, timeoutOrOptions } from "../options.js";
import type { Payload } from "../payload.js";
import type { MemberReply, Provider, Service } from "../service.js";
import type { P2PConnection } from "./connection.js";
import { ignorable, natError, type P2PError, translated } from "./errors.js";
import type { DialOptions } from "./nat.js";

/** The answer of one member to requestAll: either data or an error. */
export type P2PMemberReply = Provider &
  ({ readonly data: Uint8Array; readonly error?: undefined } | { readonly data?: undefined; readonly error: P2PError });

/** Distributes calls among the living members that offer a port with its name. */
export class P2PServiceNat {
  readonly name: string;
  readonly #service: Service;
  readonly #dial: (options: DialOptions) => Promise<P2PConnection>;

  /** @internal */
  constructor(name: string, service: Service, dial: (options: DialOptions) => Promise<P2PConnection>) {
    this.name = name;
    this.#service = service;
    this.#dial = dial;
  }

  /** Opens a connection to one of the ports of listen, in turn. */
  dial(options: DialOptions = {}): Promise<P2PConnection> {
    return this.#dial(options);
  }

  /** Sends a message to one of the ports of mode 1. The promise may be ignored. */
  send(payload: Payload, options?: MessageOptions): Promise<void> {
    return ignorable(() => this.#service.send(payload, givenOptions(options, "send", messageOptions)));
  }

  /** Sends a request to one of the ports of mode 2. The default timeout is 10000 ms. */
  async request(payload: Payload, options?: number | MessageOptions): Promise<Uint8Array> {
    return new Uint8Array(await translated(() => this.#service.request(payload, requestOptions(options, "request"))));
  }

  /** Calls all ports of mode 2 at once, and yields each reply as it arrives. The loop throws if no member can be called. */
  requestAll(payload: Payload, options?: number | MessageOptions): AsyncIterableIterator<P2PMemberReply> {
    try {
      return translateReplies(this.#service.requestAll(payload, requestOptions(options, "requestAll")));
    } catch (e) {
      throw natError(e);
    }
  }

  /** Sends a message to all ports of mode 1. The promise may be ignored. */
  sendAll(payload: Payload, options?: MessageOptions): Promise<void> {
    return ignorable(() => this.#service.sendAll(payload, givenOptions(options, "sendAll", messageOptions)));
  }

  /** Calls the first of owners, or the next if that is absent. The handler does not receive the key. */
  async requestKey(key: string, payload: Payload, options?: number | MessageOptions): Promise<Uint8Array> {
    return new Uint8Array(await translated(() => this.#service.requestKey(key, payload, requestOptions(options, "requestKey"))));
  }

  /** Calls one member, by its name or id. */
  async requestTo(peer: string, payload: Payload, options?: number | MessageOptions): Promise<Uint8Array> {
    return new Uint8Array(await translated(() => this.#service.requestTo(peer, payload, requestOptions(options, "requestTo"))));
  }

  /** The members in the order in which they own a key; none until the node has joined. It is not a lock. */
  owners(key: string): Promise<Provider[]> {
    return translated(() => this.#service.owners(key));
  }
}

function requestOptions(options: number | MessageOptions | undefined, what: string): MessageOptions {
  return timeoutOrOptions(options, what, messageOptions);
}

async function* translateReplies(replies: AsyncIterable<MemberReply>): AsyncIterableIterator<P2PMemberReply> {
  try {
    for await (const { data, error, ...provider } of replies) {
      yield data === undefined ? { ...provider, error: natError(error) as P2PError } : { ...provider, data: new Uint8Array(data) };
    }
  } catch (e) {
    throw natError(e);
  }
}
