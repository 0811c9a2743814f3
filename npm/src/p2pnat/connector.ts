import { type Client, checkTimeout, connectTimeout } from "../client.js";
import { timeLeft } from "../clients.js";
import type { Node } from "../node.js";

/**
 * How many streams to one member, and how many lookups, a thread has before it shares them. A member allows 1024 streams
 * for all threads together. It handles the one-way messages of a stream in turn, so a program may use several clients to
 * have them handled in parallel.
 */
const maxUnshared = 32;

/** A stream to a port, which stays open while a client uses it. */
interface Stream {
  /** The peer as the program has named it, because a name follows a restart and a generation does not. */
  readonly peer: string;
  readonly client: Client;
}

/** Opens any number of clients on a limited number of streams. Programs for P2PNat drop their clients without closing them. */
export class Connector {
  readonly #node: Node;
  readonly #streams = new Map<string, Set<Stream>>(); // by the id of the member; the one that was shared last is at the end
  readonly #lookups = new Map<string, Promise<Client>>(); // one in progress for each list of arguments
  #lookingUp = 0;

  constructor(node: Node) {
    this.#node = node;
  }

  /** Asks the member even if a stream is open, because the port may have been closed or replaced. */
  connect(peer: string, port: number, timeout?: number): Promise<Client> {
    const limit = checkTimeout(timeout, "connect") || connectTimeout;
    const key = `${String(peer)} ${String(port)} ${limit}`;
    const running = this.#lookups.get(key);
    if (running !== undefined && this.#lookingUp >= maxUnshared) {
      const begin = Date.now();
      return running.then(
        (client) => client.share(),
        () => this.#lookUp(key, peer, port, timeLeft(limit, begin)), // this call began later, and may still succeed
      );
    }
    const lookup = this.#lookUp(key, peer, port, limit);
    this.#lookups.set(key, lookup);
    return lookup;
  }

  async #lookUp(key: string, peer: string, port: number, timeout?: number): Promise<Client> {
    this.#lookingUp++;
    try {
      return this.#keepOrShare({ peer, client: await this.#node.connect(peer, port, timeout) });
    } finally {
      this.#lookingUp--;
      this.#lookups.delete(key);
    }
  }

  #keepOrShare(opened: Stream): Client {
    const streams = this.#streams.get(opened.client.peer) ?? new Set();
    const mayShare = opened.client.mode === "request" || streams.size >= maxUnshared;
    const shared = mayShare ? [...streams].find((other) => isSamePort(other, opened)) : undefined;
    if (shared === undefined) return this.#keep(opened, streams);
    opened.client.close();
    streams.delete(shared);
    streams.add(shared);
    return shared.client.share();
  }

  #keep(stream: Stream, streams: Set<Stream>): Client {
    const { client } = stream;
    this.#streams.set(client.peer, streams.add(stream));
    client.onRelease(() => {
      streams.delete(stream);
      if (streams.size === 0) this.#streams.delete(client.peer);
    });
    return client;
  }
}

function isSamePort(a: Stream, b: Stream): boolean {
  return a.peer === b.peer && a.client.port === b.client.port && a.client.name === b.client.name && a.client.mode === b.client.mode;
}
